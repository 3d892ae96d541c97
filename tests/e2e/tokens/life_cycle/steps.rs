//! The parties of a realm, and the steps of a sequence. A step's `Debug` form is the expression that builds it.

use std::fmt::Debug;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum User {
    /// An unmanaged member of the organization, with a password and a link to each provider.
    Uma,
    /// Like Uma, but managed by the organization.
    Max,
    /// A user of a read-only LDAP directory.
    Dora,
    /// An administrator of the realm, who only impersonates.
    Ivy,
    /// An administrator of `master`, who only impersonates.
    Rex,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    /// An application for everybody.
    Shop,
    /// An application with a consent screen, at which users can therefore delegate.
    Portal,
    /// Like `Portal`, with a flow that requires a membership.
    Club,
    /// The actor of every delegation.
    Bot,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Provider {
    /// The provider that the realm's administrator has added.
    Social,
    /// The customer's own provider.
    Corporate,
}

/// Something that credentials come from, or whose removal removes such a thing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Realm,
    User(User),
    Client(Client),
    Provider(Provider),
    Link(User, Provider),
    Organization,
    Membership(User),
}

/// The proof with which a credential is obtained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Login {
    Password,
    Via(Provider),
    ImpersonatedBy(User),
    /// Access to the user's mailbox, which yields only emailed links.
    Email,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Credential {
    /// The cookies of a browser.
    Session,
    AccessToken(Client),
    RefreshToken(Client),
    OfflineToken(Client),
    Key(Client),
    /// The access token for which a key was exchanged.
    KeyToken(Client),
    /// The token with which [`Client::Bot`] acts for a user who delegated at this client.
    Delegation(Client),
    /// The link of "Forgot password", requested at [`Client::Shop`].
    ResetLink,
    /// An administrator's link to set a password.
    ActionsLink,
}

/// A user's attempt to get a credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Grant {
    pub(super) user: User,
    pub(super) login: Login,
    pub(super) credential: Credential,
}

/// One action. The administrator of `master` takes it, unless it says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The user tries to get a credential in a new browser.
    Get(User, Login, Credential),
    /// Sets `enabled: false`.
    Disable(Source),
    Enable(Source),
    /// Deletes, unlinks, or removes a member.
    Remove(Source),
    /// Brings a removed source back under the same name, and the same id where the API allows it. The customer connects
    /// their own provider.
    Restore(Source),
    /// A partial import replaces a user or a client by their first state, without links and memberships.
    Overwrite(Source),
    RaiseNotBefore(Source),
    LowerNotBefore(Source),
    /// "Disable and end all sessions".
    Offboard(User),
    /// "Sign out everywhere".
    SignOut(User),
    /// Signs out all users of the realm.
    SignOutAll,
    /// The user removes their link to [`Provider::Social`] in the account API.
    UnlinkSelf(User),
    /// The customer removes a member.
    Expel(User),
    /// The customer's SCIM client sets `active: false`.
    Deactivate(User),
    /// The customer invites the user, who accepts.
    Invite(User),
    /// The customer removes their provider.
    Disconnect,
    /// The customer activates a provider with another issuer.
    ReplaceProvider,
    /// Dora's entry leaves the directory's branch, and an administrator lists the users.
    Vanish,
    /// The same entry is back.
    Reappear,
    /// Runs `keyraft apply` with the first state of the realm's local users, its clients and [`Provider::Social`].
    Apply,
    /// No credential is used after the next step. A server that ends a credential only when it sees it refused would
    /// otherwise pass.
    LookAway,
}

impl Credential {
    pub(super) fn client(self) -> Option<Client> {
        match self {
            Self::Session | Self::ActionsLink => None,
            Self::ResetLink => Some(Client::Shop),
            Self::AccessToken(client)
            | Self::RefreshToken(client)
            | Self::OfflineToken(client)
            | Self::Key(client)
            | Self::KeyToken(client)
            | Self::Delegation(client) => Some(client),
        }
    }

    /// Whether a script or an agent holds it.
    pub(super) fn is_for_agent(self) -> bool {
        matches!(self, Self::Key(_) | Self::KeyToken(_) | Self::Delegation(_))
    }

    pub(super) fn is_emailed(self) -> bool {
        matches!(self, Self::ResetLink | Self::ActionsLink)
    }

    pub(super) fn name(self) -> String {
        variant(self)
    }
}

impl Source {
    /// What the source is to a credential that comes from it.
    pub(super) fn role(self) -> &'static str {
        match self {
            Self::Realm => "realm",
            Self::User(User::Uma | User::Max) => "user",
            Self::User(User::Dora) => "directory user",
            Self::User(User::Ivy) => "impersonator",
            Self::User(User::Rex) => "impersonator in master",
            Self::Client(Client::Bot) => "actor",
            Self::Client(_) => "client",
            Self::Provider(_) => "provider",
            Self::Link(_, Provider::Social) => "link to an administrator's provider",
            Self::Link(_, Provider::Corporate) => "link to a customer's provider",
            Self::Organization => "organization",
            Self::Membership(_) => "membership",
        }
    }
}

impl Step {
    pub(super) fn grant(self) -> Option<Grant> {
        let Self::Get(user, login, credential) = self else { return None };
        Some(Grant { user, login, credential })
    }

    /// The kind of the step, without the party that it concerns, such as `Remove(Link)`.
    pub(super) fn name(self) -> String {
        match self {
            Self::Disable(source)
            | Self::Enable(source)
            | Self::Remove(source)
            | Self::Restore(source)
            | Self::Overwrite(source)
            | Self::RaiseNotBefore(source)
            | Self::LowerNotBefore(source) => format!("{}({})", variant(self), variant(source)),
            _ => variant(self),
        }
    }
}

/// The name of an enum's variant, without its fields.
pub(super) fn variant(value: impl Debug) -> String {
    format!("{value:?}").chars().take_while(char::is_ascii_alphabetic).collect()
}
