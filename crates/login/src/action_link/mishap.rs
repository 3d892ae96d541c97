//! The reasons why an emailed link cannot be used, and what its reader can do instead.
//!
//! The error message is Keycloak's, because scripts look for it. The advice below it names the cause and the way on.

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
        let only = |key: &str| Explanation { advice: Some(t.get(key).into_owned()), restart: None };
        let cause = match self {
            Self::Expired => "linkExpired",
            Self::Used | Self::Withdrawn | Self::NotPending => "linkUsed",
            Self::OtherAddress => "linkOtherAddress",
            Self::Damaged => return only("linkDamaged"),
            Self::NoAccount => return only("linkNoAccount"),
            Self::NoClient => return only("askAdministrator"),
            Self::ResetNotAllowed => return only("askForPassword"),
            // Its message says whom to ask.
            Self::AccountDisabled => return Explanation { advice: None, restart: None },
        };

        let (remedy, restart) = token.map_or(("linkAskSender", None), |token| remedy(realm, token));
        Explanation { advice: Some(format!("{} {}", t.get(cause), t.get(remedy))), restart }
    }
}

/// The advice of an error page, and the URL at which the reader can ask for a new link.
pub(crate) struct Explanation {
    pub(crate) advice: Option<String>,
    pub(crate) restart: Option<String>,
}

/// Returns the message key of the way to a new link, and the URL at which it starts.
fn remedy(realm: &RealmView, token: &ActionToken) -> (&'static str, Option<String>) {
    let issuer = &token.iss;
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
        ActionTokenPurpose::ExecuteActions | ActionTokenPurpose::JoinOrganization => ("linkAskSender", None),
    }
}
