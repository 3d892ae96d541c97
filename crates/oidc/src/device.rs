//! Devices without a browser (RFC 8628): a television asks for codes, and its person enters one of them elsewhere.
//!
//! The device gets its codes by an [`authorization`] request. The short one is entered at a [`page`] that leads into a
//! login like any other, but for two things: consent is always asked for, because whoever holds the device need not be
//! who entered its code; and the outcome is noted for the device, which asks for it ([`crate::grants::device_code`]).

pub(crate) mod authorization;
mod codes;
pub(crate) mod page;

use keyraft_cluster::command::{DeviceDecision, Hash};
use keyraft_core::{Core, Error};
use keyraft_login::protocol::{Browser, Refused};
use keyraft_model::{Client, client_attribute};

pub(crate) use codes::DeviceCode;

/// Whether a client's devices may ask.
pub(crate) fn is_allowed(client: &Client) -> bool {
    client.is_attribute(client_attribute::OAUTH2_DEVICE_AUTHORIZATION_GRANT_ENABLED)
}

/// The address where a person who said yes reads how it ended.
pub(crate) fn approved(browser: &Browser, waited: bool) -> String {
    page::ended_at(&browser.origin.issuer(&browser.realm.realm), (!waited).then_some("expired_token"))
}

/// The same for a login that came to no good end. Only of a person's own no the device is told: he may begin anew.
pub(crate) async fn refuse(
    core: &Core,
    browser: &Browser,
    user_code: Hash,
    why: Refused,
) -> Result<String, Error> {
    let realm = &browser.realm.realm;
    let error = match why {
        Refused::AccessDenied | Refused::TermsDeclined => {
            core.sessions.decide_device(&realm.id, user_code, DeviceDecision::Deny).await?;
            "access_denied"
        }
        Refused::Expired => "expired_token",
        Refused::NotAllowed => "access_denied",
        Refused::LoginRequired | Refused::InteractionRequired => "login_required",
    };
    Ok(page::ended_at(&browser.origin.issuer(realm), Some(error)))
}
