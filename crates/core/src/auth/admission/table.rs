//! The table that says, for each admission path and each rule, whether the rule is checked, and if not, why.
//!
//! *Admission* is the one check that a user passes before they get a session, a token, an assertion or a
//! protected page. The texts in `Exempt` and `Delegated` document the table, and decide nothing.
//!
//! Four rules are checked on every path. Each of the others has a method, named after the rule, that lists
//! all paths. No match has a wildcard, so a new path or rule does not compile until its cells are filled in.

#![deny(clippy::wildcard_enum_match_arm)]

use self::Treatment::{Checked, Delegated, Exempt};

/// The reason for the exemptions of [`AdmissionPath::SignInLink`].
///
/// An operator issues that link when a rule has locked every administrator out, so the rule must not refuse
/// the link too.
const WAY_BACK_IN: &str = "the operator's link is the way in while this rule keeps every administrator out";

/// A way to obtain a session, a token, an assertion or a protected page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdmissionPath {
    /// A browser login that has verified a credential, for any protocol.
    Login,
    /// A browser login through an identity provider.
    BrokeredLogin,
    /// A browser login by the identity cookie.
    SingleSignOn,
    /// The pages between the flow and the end of a browser login.
    RequiredAction,
    /// An administrator's impersonation of a user.
    Impersonation,
    /// The authorization code grant, and the resolution of a SAML artifact that stands for a login.
    CodeGrant,
    /// The device authorization grant.
    DeviceGrant,
    /// The password grant.
    PasswordGrant,
    /// The client credentials grant.
    ClientCredentials,
    /// A backchannel authentication request.
    CibaRequest,
    /// The CIBA grant.
    CibaGrant,
    /// The JWT authorization grant.
    JwtGrant,
    /// The refresh token grant, online or offline.
    Refresh,
    /// An exchange of one of the realm's tokens.
    TokenExchange,
    /// A token exchange with `requested_subject`.
    ImpersonationExchange,
    /// An exchange of an identity provider's token.
    ExternalExchange,
    /// An exchange in which an actor, which is another user or a client, gets a token to act for a user.
    Delegation,
    /// An exchange for an identity assertion grant, which another authorization server redeems.
    IdentityAssertion,
    /// The creation of a personal API key, and each use.
    ApiKey,
    /// The UMA grant.
    UmaGrant,
    /// A token that is presented to any endpoint of this server.
    AccessToken,
    /// Another client that a token or assertion is requested for, or that introspects it.
    Audience,
    /// A reverse proxy's check of a request.
    ForwardAuth,
    /// A page of the admin console.
    AdminConsole,
    /// An account page.
    AccountPages,
    /// A link to the admin console that an operator has issued on the server.
    SignInLink,
}

/// A condition for admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// The realm is enabled.
    Realm,
    /// The client is enabled.
    Client,
    /// The user is enabled.
    User,
    /// The user's federation provider is enabled and has their entry.
    Directory,
    /// The organization that manages the user is enabled.
    Organization,
    /// The identity provider may sign this user in.
    Provider,
    /// The user has signed in at the provider that their organization requires.
    RequiredProvider,
    /// Brute-force detection has not locked the user out.
    Lockout,
    /// No required action is due.
    RequiredActions,
    /// The user has one of the client's roles or groups.
    ClientAccess,
    /// The presented code, approval, token or cookie is newer than every not-before time.
    ///
    /// It also still has its [sources](crate::auth::sources): the provider link, membership or impersonator
    /// that it was issued through.
    NotBefore,
    /// The level of authentication is at least the required one.
    Level,
    /// A second factor was verified, if the realm, the client or an organization requires one.
    SecondFactor,
    /// The user is a member of an organization, if the flow requires it.
    Membership,
    /// The realm's login hook, an external service, has allowed the login. This rule comes last, so that the
    /// hook is asked only about users who pass all the others.
    LoginHook,
}

/// One cell of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    /// Admission checks the rule.
    Checked,
    /// An earlier step of the path enforces the rule. The text says how.
    Delegated(&'static str),
    /// The rule does not apply. The text says why.
    Exempt(&'static str),
}

impl Rule {
    /// Every rule, in the order of checking.
    pub const ALL: [Self; 15] = [
        Self::Realm,
        Self::Client,
        Self::User,
        Self::Directory,
        Self::Organization,
        Self::Provider,
        Self::RequiredProvider,
        Self::Lockout,
        Self::RequiredActions,
        Self::ClientAccess,
        Self::NotBefore,
        Self::Level,
        Self::SecondFactor,
        Self::Membership,
        Self::LoginHook,
    ];
}

impl AdmissionPath {
    /// Every path.
    pub const ALL: [Self; 26] = [
        Self::Login,
        Self::BrokeredLogin,
        Self::SingleSignOn,
        Self::RequiredAction,
        Self::Impersonation,
        Self::CodeGrant,
        Self::DeviceGrant,
        Self::PasswordGrant,
        Self::ClientCredentials,
        Self::CibaRequest,
        Self::CibaGrant,
        Self::JwtGrant,
        Self::Refresh,
        Self::TokenExchange,
        Self::ImpersonationExchange,
        Self::ExternalExchange,
        Self::Delegation,
        Self::IdentityAssertion,
        Self::ApiKey,
        Self::UmaGrant,
        Self::AccessToken,
        Self::Audience,
        Self::ForwardAuth,
        Self::AdminConsole,
        Self::AccountPages,
        Self::SignInLink,
    ];

    /// Returns the cell of this path and a rule.
    pub const fn treatment(self, rule: Rule) -> Treatment {
        match rule {
            Rule::Realm | Rule::User | Rule::Directory | Rule::Organization => Checked,
            Rule::Client => self.client(),
            Rule::Provider => self.provider(),
            Rule::RequiredProvider => self.required_provider(),
            Rule::Lockout => self.lockout(),
            Rule::RequiredActions => self.required_actions(),
            Rule::ClientAccess => self.client_access(),
            Rule::NotBefore => self.not_before(),
            Rule::Level => self.level(),
            Rule::SecondFactor => self.second_factor(),
            Rule::Membership => self.membership(),
            Rule::LoginHook => self.login_hook(),
        }
    }

    pub(super) const fn checks(self, rule: Rule) -> bool {
        matches!(self.treatment(rule), Checked)
    }

    /// The cells of [`Rule::Client`]. An impersonation starts a session without a client, and clients join it
    /// later by single sign-on.
    const fn client(self) -> Treatment {
        match self {
            Self::Impersonation => Exempt("the session has no client until single sign-on"),
            Self::Login
            | Self::BrokeredLogin
            | Self::SingleSignOn
            | Self::RequiredAction
            | Self::CodeGrant
            | Self::DeviceGrant
            | Self::PasswordGrant
            | Self::ClientCredentials
            | Self::CibaRequest
            | Self::CibaGrant
            | Self::JwtGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::ImpersonationExchange
            | Self::ExternalExchange
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages
            | Self::SignInLink => Checked,
        }
    }

    /// The cells of [`Rule::Provider`], which is checked only where an identity provider vouches for the user
    /// in this very request.
    ///
    /// On later requests, the provider that started the session is checked by [`Rule::NotBefore`].
    const fn provider(self) -> Treatment {
        match self {
            Self::BrokeredLogin | Self::JwtGrant | Self::ExternalExchange => Checked,
            Self::Login
            | Self::SingleSignOn
            | Self::RequiredAction
            | Self::Impersonation
            | Self::CodeGrant
            | Self::DeviceGrant
            | Self::PasswordGrant
            | Self::ClientCredentials
            | Self::CibaRequest
            | Self::CibaGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::ImpersonationExchange
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages
            | Self::SignInLink => {
                Exempt("no provider takes part; the one that started a session counts as its source")
            }
        }
    }

    const fn required_provider(self) -> Treatment {
        match self {
            Self::SignInLink => Exempt(WAY_BACK_IN),
            Self::Impersonation | Self::ImpersonationExchange | Self::ClientCredentials => {
                Exempt("none of the user's credentials is involved")
            }
            Self::Login
            | Self::BrokeredLogin
            | Self::SingleSignOn
            | Self::RequiredAction
            | Self::CodeGrant
            | Self::DeviceGrant
            | Self::PasswordGrant
            | Self::CibaRequest
            | Self::CibaGrant
            | Self::JwtGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::ExternalExchange
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages => Checked,
        }
    }

    /// The cells of [`Rule::Lockout`].
    ///
    /// Anyone can cause a lockout by entering wrong passwords for a user. It therefore blocks only new
    /// sign-ins, and never ends an existing session.
    const fn lockout(self) -> Treatment {
        match self {
            Self::SignInLink => Exempt(WAY_BACK_IN),
            Self::BrokeredLogin
            | Self::DeviceGrant
            | Self::CibaRequest
            | Self::CibaGrant
            | Self::JwtGrant
            | Self::ExternalExchange => Checked,
            Self::Login | Self::PasswordGrant => Delegated(
                "the check of each guessable credential refuses; a passkey or Kerberos ticket still works",
            ),
            Self::Impersonation | Self::ImpersonationExchange | Self::ClientCredentials => {
                Exempt("none of the user's credentials is involved")
            }
            Self::SingleSignOn
            | Self::RequiredAction
            | Self::CodeGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages => Exempt("a lockout ends no session, or anyone could sign any user out"),
        }
    }

    const fn required_actions(self) -> Treatment {
        match self {
            Self::SignInLink => Exempt(WAY_BACK_IN),
            Self::PasswordGrant | Self::CibaGrant | Self::JwtGrant | Self::ExternalExchange => Checked,
            Self::Login | Self::BrokeredLogin | Self::SingleSignOn => {
                Delegated("the login shows their pages before it ends")
            }
            Self::RequiredAction | Self::CibaRequest => Exempt("nothing is issued yet"),
            Self::Impersonation | Self::ImpersonationExchange | Self::ClientCredentials => {
                Exempt("no user is present to perform them")
            }
            Self::CodeGrant
            | Self::DeviceGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages => Exempt("they wait for the next login, as in Keycloak"),
        }
    }

    const fn client_access(self) -> Treatment {
        match self {
            Self::Impersonation => Exempt("the session has no client until single sign-on"),
            Self::ClientCredentials => Exempt("a client admits its own service account"),
            Self::AdminConsole | Self::AccountPages | Self::SignInLink => {
                Exempt("their clients cannot be restricted")
            }
            Self::Login
            | Self::BrokeredLogin
            | Self::SingleSignOn
            | Self::RequiredAction
            | Self::CodeGrant
            | Self::DeviceGrant
            | Self::PasswordGrant
            | Self::CibaRequest
            | Self::CibaGrant
            | Self::JwtGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::ImpersonationExchange
            | Self::ExternalExchange
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth => Checked,
        }
    }

    /// The cells of [`Rule::NotBefore`].
    ///
    /// For single sign-on and the account pages, the check of the identity cookie enforces the rule.
    const fn not_before(self) -> Treatment {
        match self {
            Self::CodeGrant
            | Self::DeviceGrant
            | Self::CibaGrant
            | Self::Refresh
            | Self::ApiKey
            | Self::AccessToken
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::SignInLink => Checked,
            Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::UmaGrant
            | Self::Audience => Delegated("the presented token is admitted first"),
            Self::SingleSignOn | Self::AccountPages => {
                Delegated("the identity cookie is void; signing a user out ends its session")
            }
            Self::Login
            | Self::BrokeredLogin
            | Self::RequiredAction
            | Self::Impersonation
            | Self::PasswordGrant
            | Self::ClientCredentials
            | Self::CibaRequest
            | Self::JwtGrant
            | Self::ImpersonationExchange
            | Self::ExternalExchange => Exempt("nothing that this server issued earlier is presented"),
        }
    }

    const fn level(self) -> Treatment {
        match self {
            Self::SignInLink => Exempt(WAY_BACK_IN),
            Self::Login | Self::BrokeredLogin | Self::SingleSignOn | Self::CibaGrant => Checked,
            Self::RequiredAction | Self::CibaRequest | Self::Impersonation => {
                Exempt("no client gets anything yet")
            }
            Self::PasswordGrant
            | Self::ClientCredentials
            | Self::JwtGrant
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::ImpersonationExchange
            | Self::ExternalExchange
            | Self::UmaGrant
            | Self::Audience => {
                Exempt("`acr` states the level, as in Keycloak; a direct grant flow with levels enforces it")
            }
            Self::CodeGrant
            | Self::DeviceGrant
            | Self::Refresh
            | Self::AccessToken
            | Self::ForwardAuth
            | Self::AdminConsole => Exempt("it was checked when the client session started"),
            Self::ApiKey => {
                Exempt("a key for a client with a minimum level is created only after a login to it")
            }
            Self::AccountPages => {
                Delegated("a client with a minimum level or a flow of its own needs a login to it")
            }
        }
    }

    const fn membership(self) -> Treatment {
        match self {
            Self::SignInLink => Exempt(WAY_BACK_IN),
            Self::Login
            | Self::BrokeredLogin
            | Self::SingleSignOn
            | Self::RequiredAction
            | Self::PasswordGrant => Checked,
            Self::Impersonation
            | Self::ClientCredentials
            | Self::CibaRequest
            | Self::CibaGrant
            | Self::JwtGrant
            | Self::ImpersonationExchange
            | Self::ExternalExchange => Exempt("it is a setting of a flow, and no flow applies"),
            Self::CodeGrant
            | Self::DeviceGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages => Exempt("it was checked at the login"),
        }
    }

    /// The cells of [`Rule::LoginHook`].
    ///
    /// The hook is asked at a login, and not for what continues one. Service accounts are exempt, so that
    /// they can still get tokens while the hook's service is down.
    const fn login_hook(self) -> Treatment {
        match self {
            Self::SignInLink => Exempt(WAY_BACK_IN),
            Self::Login
            | Self::BrokeredLogin
            | Self::SingleSignOn
            | Self::PasswordGrant
            | Self::CibaGrant
            | Self::JwtGrant
            | Self::ImpersonationExchange
            | Self::ExternalExchange => Checked,
            Self::RequiredAction => Delegated("the login asks the hook before each of these pages"),
            Self::CibaRequest | Self::Impersonation => Exempt("no client gets anything yet"),
            Self::ClientCredentials => Exempt("a service account is the way in while the hook is down"),
            Self::CodeGrant
            | Self::DeviceGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages => Exempt("it continues an earlier login"),
        }
    }

    const fn second_factor(self) -> Treatment {
        match self {
            Self::SignInLink => Exempt(WAY_BACK_IN),
            Self::RequiredAction => Delegated("the login asks for a factor first, or enrols one"),
            Self::CibaRequest | Self::Impersonation => Exempt("no client gets anything yet"),
            Self::ClientCredentials => Exempt("a service account has no factors"),
            Self::Login
            | Self::BrokeredLogin
            | Self::SingleSignOn
            | Self::CodeGrant
            | Self::DeviceGrant
            | Self::PasswordGrant
            | Self::CibaGrant
            | Self::JwtGrant
            | Self::Refresh
            | Self::TokenExchange
            | Self::Delegation
            | Self::IdentityAssertion
            | Self::ImpersonationExchange
            | Self::ExternalExchange
            | Self::UmaGrant
            | Self::ApiKey
            | Self::AccessToken
            | Self::Audience
            | Self::ForwardAuth
            | Self::AdminConsole
            | Self::AccountPages => Checked,
        }
    }
}
