//! Decides whether a session, a token, an API key or a delegation still has the sources that it came from.
//!
//! A *source* is something without which the item would not have been issued. The user and the client are
//! sources that [`admission`](super::admission) checks by its own rules. This module checks the others: the
//! provider link that the user signed in through, the membership that a members-only client asked for, and
//! the impersonator.
//!
//! When a source is removed, nothing has to find the sessions that came from it, because the check is made
//! each time that an item is presented. Each session knows its sources and since when it has relied on them,
//! and each user knows since when they have their links and memberships (`SourceTimes`).
//!
//! A source has ended if it is missing, or is younger than the item that claims to come from it. So a new
//! link with the same alias revives nothing. A source that is only disabled *suspends* the items that came
//! from it: they work again when it is enabled.
//!
//! A *customer* is an organization's own administrator, as opposed to the realm's.

mod impersonator;
pub(super) mod membership;
pub mod not_before;

use keyraft_cluster::session::{SessionNotes, UserSession};
use keyraft_macros::boxed_future;
use keyraft_model::{ClientUuid, DurationMs, ListKey, UnixMs, user::AgentAccess};

pub use self::impersonator::is_impersonated;
pub(super) use self::impersonator::notes as impersonator_notes;
use self::{impersonator::Impersonator, membership::MembershipNeed};
use super::organization_rules;
use crate::{
    ClientView, Core, Error, RealmView, UserRecord,
    broker::{customer, links, sessions::PROVIDER_NOTE},
};

/// The note of a session that an exchange of a provider's token started, with the provider's alias.
pub const EXTERNAL_PROVIDER_NOTE: &str = "EXTERNAL_IDENTITY_PROVIDER";
/// The start of the note `provider-login <alias>-given`, which has the time of a session's latest login at
/// that provider, in Unix milliseconds.
const LOGIN_NOTE_START: &str = "provider-login ";
/// The end of that note's name. No mapper can write a note with this ending, so the time cannot be forged.
const LOGIN_NOTE_END: &str = "-given";
/// The note of an API key with the alias of each provider that its session had passed through, one on each
/// line.
pub(super) const KEY_LINKS_NOTE: &str = "provider-links-given";

/// An item that was issued in an earlier request and is now presented.
#[derive(Clone, Copy, Debug)]
pub enum Presented<'a> {
    /// A browser's session, for no particular client.
    Cookie(&'a UserSession),
    /// A token or a client's cookie, with its time of issue.
    Token(&'a UserSession, UnixMs),
    /// A SAML artifact, with its time of issue. Unlike a token's, that time is exact to the millisecond.
    Artifact(&'a UserSession, UnixMs),
    /// An authorization code, or a session of which only the notes are known.
    Code {
        /// The notes of the session.
        session_notes: &'a SessionNotes,
        /// The code's own notes.
        code_notes: Option<&'a SessionNotes>,
        /// The start of the request that issued it.
        issued: UnixMs,
    },
    /// An API key or a delegation.
    AgentAccess(&'a AgentAccess),
}

/// The reason why something that was issued earlier does not work now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages document the variants")]
pub enum LostSource {
    #[error("the link to the identity provider that it came from was removed")]
    LinkRemoved,
    #[error("the customer's identity provider that it came from may not sign the user in")]
    ProviderUnusable,
    #[error("the user's last login at the required identity provider is too long ago")]
    ProviderLoginOverdue,
    #[error("the organization membership that it came from has ended")]
    MembershipEnded,
    #[error("the organization that it came from is disabled")]
    OrganizationDisabled,
    #[error("the impersonator was deleted, disabled or signed out")]
    ImpersonatorGone,
    #[error("the impersonator may not impersonate the user now")]
    ImpersonatorNotAllowed,
}

impl LostSource {
    /// Whether the source has ended for good. Otherwise it is suspended.
    pub const fn is_final(self) -> bool {
        match self {
            Self::LinkRemoved | Self::MembershipEnded | Self::ImpersonatorGone => true,
            Self::ProviderUnusable
            | Self::ProviderLoginOverdue
            | Self::OrganizationDisabled
            | Self::ImpersonatorNotAllowed => false,
        }
    }
}

/// The sources of one [`Presented`] item.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sources<'a> {
    /// The alias of the provider of the latest brokered login.
    provider: Option<&'a str>,
    /// The alias of the provider that an organization required. The login there may precede the latest one.
    required_provider: Option<&'a str>,
    /// The notes of the session, which name every provider that it has passed through.
    notes: Option<&'a SessionNotes>,
    /// The value of a key's [`KEY_LINKS_NOTE`].
    key_links: Option<&'a str>,
    /// A time at which the user had the links to these providers. It is used for each provider that has no
    /// login time of its own in the notes.
    pub(super) linked_at: UnixMs,
    pub(super) membership: Option<MembershipNeed>,
    impersonator: Option<Impersonator<'a>>,
}

impl<'a> Sources<'a> {
    pub(super) fn of(presented: Presented<'a>, client: Option<&ClientUuid>) -> Self {
        match presented {
            Presented::Cookie(session) => Self::of_notes(&session.notes, session.started),
            Presented::Token(session, issued) => {
                Self::of_client_session(session, client, end_of_second(issued))
            }
            Presented::Artifact(session, issued) => Self::of_client_session(session, client, issued),
            // The request that issued the code may also have created the provider link. That link is then
            // younger than `issued`, the start of the request, and would wrongly count as a new one. So links
            // are compared only with a login time that the session has noted. Without one, the latest
            // possible time stands in as `linked_at`, and no link is younger than that.
            Presented::Code { session_notes, code_notes, issued } => Self {
                membership: Some(MembershipNeed::of_code(code_notes, issued)),
                linked_at: UnixMs(i64::MAX),
                ..Self::of_notes(session_notes, issued)
            },
            Presented::AgentAccess(access) => Self::of_agent_access(access),
        }
    }

    /// Returns the sources of something that a client session issued no later than `issued`.
    fn of_client_session(session: &'a UserSession, client: Option<&ClientUuid>, issued: UnixMs) -> Self {
        Self {
            membership: client.map(|client| MembershipNeed::of_client_session(session, client, issued)),
            ..Self::of_notes(&session.notes, session.started)
        }
    }

    fn of_agent_access(access: &'a AgentAccess) -> Self {
        let key_note = |name: &str| access.key().and_then(|key| key.notes.get(name)).map(String::as_str);
        Self {
            provider: access.provider_link(),
            required_provider: key_note(organization_rules::NOTE),
            notes: None,
            key_links: key_note(KEY_LINKS_NOTE),
            linked_at: access.created,
            membership: Some(MembershipNeed::of_agent_access(access)),
            impersonator: None,
        }
    }

    fn of_notes(notes: &'a SessionNotes, started: UnixMs) -> Self {
        let impersonator = Impersonator::of(notes, started);

        // An impersonation is exempt from the provider that an organization requires. Admission then records
        // the requirement as met, so the session has the note about that provider although no login took
        // place there. The provider is no source of such a session, and the note is ignored.
        let required_provider = match impersonator {
            Some(_) => None,
            None => notes.get(organization_rules::NOTE).map(String::as_str),
        };

        Self {
            provider: provider_of_session(notes),
            required_provider,
            notes: Some(notes),
            key_links: None,
            linked_at: started,
            membership: None,
            impersonator,
        }
    }

    /// Returns each provider that the session has noted a login at, with its time.
    fn logins(&self) -> impl Iterator<Item = (&'a str, UnixMs)> {
        self.notes.into_iter().flat_map(SessionNotes::iter).filter_map(|(name, time)| {
            let alias = name.strip_prefix(LOGIN_NOTE_START)?.strip_suffix(LOGIN_NOTE_END)?;
            Some((alias, UnixMs(time.parse().ok()?)))
        })
    }

    /// Returns the noted time of the latest login at a provider.
    pub(super) fn login_at(&self, alias: &str) -> Option<UnixMs> {
        self.logins().find(|(noted, _)| *noted == alias).map(|(_, time)| time)
    }

    /// Returns the aliases of the providers that the user must still be linked to. An alias may be repeated.
    fn links(&self) -> impl Iterator<Item = &'a str> {
        let of_logins = self.logins().map(|(alias, _)| alias);
        let of_key = self.key_links.into_iter().flat_map(str::lines);
        self.provider.into_iter().chain(of_logins).chain(of_key)
    }

    /// Whether a browser's session has no source to check, like most, which come from a password alone.
    ///
    /// The noted logins need no test, because a session that has one also has a `provider`.
    fn is_empty(&self) -> bool {
        self.provider.is_none()
            && self.required_provider.is_none()
            && self.membership.is_none()
            && self.impersonator.is_none()
    }
}

/// Returns the alias of the provider link that a session came from, if any.
pub fn provider_of_session(notes: &SessionNotes) -> Option<&str> {
    notes.get(PROVIDER_NOTE).or_else(|| notes.get(EXTERNAL_PROVIDER_NOTE)).map(String::as_str)
}

/// Returns the [`KEY_LINKS_NOTE`] for a key that is made in a session.
///
/// Returns `None` if the session has passed through at most one provider, because the key has a field for
/// that one.
pub(super) fn key_links_note(session: &UserSession) -> Option<String> {
    let sources = Sources::of_notes(&session.notes, session.started);
    let aliases: Vec<&str> = sources.logins().map(|(alias, _)| alias).collect();
    (aliases.len() > 1).then(|| aliases.join("\n"))
}

/// Adds the time to the notes of a brokered login.
///
/// The session's start cannot serve as that time, because the login may continue a session that is older
/// than the user's link to the provider.
pub(super) fn note_provider_login(notes: &mut SessionNotes, now: UnixMs) {
    if let Some(alias) = notes.get(PROVIDER_NOTE) {
        notes.insert(format!("{LOGIN_NOTE_START}{alias}{LOGIN_NOTE_END}"), now.0.to_string());
    }
}

/// Returns the latest moment that a time in whole seconds, such as `iat`, can stand for.
pub fn end_of_second(time: UnixMs) -> UnixMs {
    UnixMs::from_secs(time.secs()).plus(DurationMs(999))
}

impl Core {
    /// Returns a source that a presented item has lost, if there is one.
    ///
    /// Provider links are checked first, then the membership and the impersonator, and last the conditions
    /// under which a provider only suspends the item.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    #[boxed_future]
    pub async fn lost_source(
        &self,
        realm: &RealmView,
        client: Option<&ClientView>,
        user: &UserRecord,
        presented: Presented<'_>,
    ) -> Result<Option<LostSource>, Error> {
        let client = client.map(|view| &view.settings);
        let sources = Sources::of(presented, client.map(|client| &client.id));

        if has_lost_link(realm, user, &sources) {
            return Ok(Some(LostSource::LinkRemoved));
        }
        if let Some(need) = sources.membership
            && let Some(client) = client
            && let Some(lost) = need.check(realm, client, &user.account)
        {
            return Ok(Some(lost));
        }
        if let Some(impersonator) = sources.impersonator
            && let Some(lost) = self.check_impersonator(realm, user, impersonator).await?
        {
            return Ok(Some(lost));
        }

        // A customer's provider must still be able to sign the user in, which it cannot if the user has
        // gained admin permissions, for example. Otherwise the customer, who controls that provider, could
        // use an earlier session from it to exercise those permissions. A provider of the realm's
        // administrators is trusted, so its sessions continue even when it is disabled, as in Keycloak.
        let customers_providers: Vec<_> =
            sources.links().filter_map(|alias| customer::provider_named(realm, alias)).collect();
        for provider in customers_providers {
            let could_sign_in =
                links::may_sign_in(realm, provider) && self.is_in_reach_of(realm, provider, user).await?;
            if !could_sign_in {
                return Ok(Some(LostSource::ProviderUnusable));
            }
        }

        let has_provider = sources.provider.is_some() || sources.required_provider.is_some();
        if has_provider
            && organization_rules::is_provider_login_overdue(realm, user, &sources, self.store.now())
        {
            return Ok(Some(LostSource::ProviderLoginOverdue));
        }
        Ok(None)
    }

    /// Whether a browser's session has all its sources. For most sessions it loads nothing.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn has_its_sources(&self, realm: &RealmView, session: &UserSession) -> Result<bool, Error> {
        let cookie = Presented::Cookie(session);
        if Sources::of(cookie, None).is_empty() {
            return Ok(true);
        }

        let Some(user) = self.user(realm, &session.user).await? else { return Ok(false) };
        Ok(self.lost_source(realm, None, &user, cookie).await?.is_none())
    }
}

/// Whether a provider link that the item came from is missing, or was removed and then created again.
fn has_lost_link(realm: &RealmView, record: &UserRecord, sources: &Sources<'_>) -> bool {
    let user = &record.account;
    for alias in sources.links() {
        let has_provider = realm.identity_providers.find(ListKey::Alias, alias).is_some();
        if !has_provider || !user.is_linked_to(alias) {
            return true;
        }
    }

    // A link that is younger than the login that relied on it is a new link with the same alias.
    sources.links().chain(sources.required_provider).any(|alias| {
        let relied_on_at = sources.login_at(alias).unwrap_or(sources.linked_at);
        user.source_times().is_linked_after(alias, relied_on_at)
    })
}
