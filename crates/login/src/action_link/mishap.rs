//! The reasons why an emailed link cannot be used, and what its reader can do instead.
//!
//! The page has Keycloak's message, because scripts look for it. People read the true cause and the way on instead.

use keyraft_core::{
    RealmView,
    auth::action_tokens::{ActionToken, ActionTokenPurpose},
};
use keyraft_model::{EventError, PageError};
use keyraft_web::{Messages, extract::query_value};

/// The reason why a link is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mishap {
    /// It is incomplete, or is not from this realm.
    Damaged,
    Expired,
    /// It was used, or a later change to the account has voided it.
    Used,
    /// An invitation of a new user was accepted, revoked or replaced.
    Withdrawn,
    /// An invitation to an organization was accepted, deleted or replaced.
    StaleInvitation,
    /// The account no longer has the address that it was sent to.
    OtherAddress,
    /// The new address that it confirms is no longer the pending one.
    NotPending,
    NoAccount,
    AccountDisabled,
    NoClient,
    /// The account's password cannot be set by a link.
    ResetNotAllowed,
}

impl Mishap {
    /// Returns Keycloak's message.
    pub(crate) fn error(self, token: Option<&ActionToken>) -> PageError {
        let purpose = token.map(ActionToken::purpose);
        match self {
            Self::Damaged => PageError::InvalidCode,
            Self::Expired | Self::Withdrawn => PageError::ExpiredActionTokenNoSession,
            Self::Used => PageError::ExpiredAction,
            Self::OtherAddress if purpose == Some(ActionTokenPurpose::JoinOrganization) => {
                PageError::StaleInviteOrgLink
            }
            Self::StaleInvitation => PageError::StaleInviteOrgLink,
            Self::OtherAddress => PageError::InvalidEmail,
            Self::NotPending => PageError::StaleEmailVerificationLink,
            Self::NoAccount => PageError::InvalidUser,
            Self::AccountDisabled => PageError::AccountDisabled,
            Self::NoClient => PageError::ClientNotFound,
            Self::ResetNotAllowed => PageError::ResetCredentialNotAllowed,
        }
    }

    /// Returns the `error` of the event.
    pub(super) fn event_error(self, token: Option<&ActionToken>) -> EventError {
        match self.error(token) {
            PageError::ExpiredAction | PageError::ExpiredActionTokenNoSession => EventError::ExpiredCode,
            PageError::InvalidUser => EventError::UserNotFound,
            PageError::AccountDisabled => EventError::UserDisabled,
            PageError::InvalidEmail => EventError::InvalidEmail,
            PageError::ResetCredentialNotAllowed => EventError::NotAllowed,
            PageError::ClientNotFound => EventError::ClientNotFound,
            _ => EventError::InvalidCode,
        }
    }

    /// Returns the cause and the way on for the reader of a link of this realm.
    pub(crate) fn explain(self, t: &Messages, realm: &RealmView, token: Option<&ActionToken>) -> Explanation {
        let way_on = || token.map_or(("linkAskSender", None), |token| self.remedy(realm, token));
        let with_cause = |cause, (remedy, restart)| (Some(cause), Some(remedy), restart);
        let (cause, advice, restart) = match self {
            Self::Expired => with_cause("linkExpired", way_on()),
            Self::Used | Self::Withdrawn | Self::NotPending | Self::StaleInvitation => {
                with_cause("linkUsed", way_on())
            }
            Self::OtherAddress => with_cause("linkOtherAddress", way_on()),
            Self::Damaged => (Some("linkDamaged"), None, None),
            Self::NoAccount => (Some("linkNoAccount"), None, None),
            Self::NoClient => (None, Some("askAdministrator"), None),
            Self::ResetNotAllowed => (None, Some("askForPassword"), None),
            // Its message says whom to ask.
            Self::AccountDisabled => (None, None, None),
        };

        // A realm that has written its own message keeps it as the first line.
        if t.is_custom(self.error(token).as_str()) {
            let texts: Vec<_> = cause.into_iter().chain(advice).map(|key| t.get(key)).collect();
            return Explanation {
                cause: None,
                advice: (!texts.is_empty()).then(|| texts.join(" ")),
                restart,
            };
        }
        let text = |key: &str| t.get(key).into_owned();
        Explanation { cause: cause.map(text), advice: advice.map(text), restart }
    }

    /// Returns the message key of the way to a new link, and the URL at which it starts.
    fn remedy(self, realm: &RealmView, token: &ActionToken) -> (&'static str, Option<String>) {
        let issuer = &token.iss;
        let may_be_done = matches!(self, Self::Used | Self::Withdrawn | Self::StaleInvitation);
        match token.purpose() {
            ActionTokenPurpose::ResetCredentials if realm.reset_password_allowed => {
                let client_id = query_value(&token.azp);
                let url = format!("{issuer}/login-actions/reset-credentials?client_id={client_id}");
                ("linkStartAgain", Some(url))
            }
            ActionTokenPurpose::ResetCredentials => ("askForPassword", None),
            ActionTokenPurpose::UpdateEmail => ("linkStartAgain", Some(format!("{issuer}/account/"))),
            ActionTokenPurpose::VerifyEmail | ActionTokenPurpose::LinkIdentityProvider => {
                ("linkSignInAgain", None)
            }
            ActionTokenPurpose::ExecuteActions | ActionTokenPurpose::JoinOrganization => {
                (if may_be_done { "linkSignInOrAsk" } else { "linkAskSender" }, None)
            }
        }
    }
}

/// The texts of an error page, and the URL at which the reader can ask for a new link.
pub(crate) struct Explanation {
    pub(crate) cause: Option<String>,
    pub(crate) advice: Option<String>,
    pub(crate) restart: Option<String>,
}
