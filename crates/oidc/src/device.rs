//! The device authorization grant (RFC 8628), for devices without a browser.
//!
//! The device gets its codes from an [`authorization`] request. The user enters the user code on a [`page`] that starts
//! an ordinary login, with two differences: consent is always required, because the device may be another
//! person's, and the result is stored for the device to poll ([`crate::grants::device_code`]).

pub(crate) mod authorization;
mod codes;
pub(crate) mod page;
pub(crate) mod receipt;

pub(crate) use codes::DeviceCode;
use keyraft_cluster::command::{DeviceDecision, HandleHash};
use keyraft_core::{Core, Error};
use keyraft_login::protocol::{AbortReason, BrowserContext};
use keyraft_model::{Client, HasSettings as _, Realm, client_attribute};

/// Whether the client may use the device grant.
pub(crate) fn is_allowed(client: &Client) -> bool {
    client.setting(client_attribute::OAUTH2_DEVICE_AUTHORIZATION_GRANT_ENABLED)
}

/// Returns the lifespan of a request's device code and user code. The client's setting overrides the realm's.
fn code_lifespan_secs(realm: &Realm, client: &Client) -> i64 {
    let setting = client_attribute::OAUTH2_DEVICE_CODE_LIFESPAN;
    authorization::secs_or(client, setting, realm.oauth2_device_code_lifespan)
}

/// Returns the URL of the status page after the user approved. If no device was waiting for the approval any
/// more, the page says that the code has expired.
pub(crate) fn approved(browser: &BrowserContext, has_device: bool) -> String {
    let error = if has_device { None } else { Some("expired_token") };
    page::status_url(&browser.origin.issuer(&browser.realm.settings), error)
}

/// Returns the URL of the status page after an aborted login. Only an explicit denial reaches the device; otherwise the
/// user may try again.
pub(crate) async fn refuse(
    core: &Core,
    browser: &BrowserContext,
    user_code: HandleHash,
    why: AbortReason,
) -> Result<String, Error> {
    let realm = &browser.realm.settings;
    let error = match why {
        AbortReason::AccessDenied | AbortReason::TermsDeclined => {
            core.sessions.decide_device(&realm.id, user_code, DeviceDecision::Deny).await?;
            "access_denied"
        }
        AbortReason::Expired => "expired_token",
        AbortReason::NotAllowed => "access_denied",
        AbortReason::LoginRequired | AbortReason::InteractionRequired => "login_required",
    };
    Ok(page::status_url(&browser.origin.issuer(realm), Some(error)))
}
