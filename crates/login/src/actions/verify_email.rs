//! `VERIFY_EMAIL`: emails a verification link.
//!
//! The email is sent when the page is first shown, not on reloads. It can be resent after a cooldown.

use axum::response::Response;
use http::StatusCode;
use keyraft_core::{Error, UserRecord, action_tokens::Purpose, required_actions::resend_cooldown};
use keyraft_model::EventType;
use keyraft_web::mail::{Letter, MailedLink};

use super::Done;
use crate::{
    auth_session::Mailed,
    journey::Journey,
    mailing,
    view::{self, Notice},
};

/// Sends the email unless it was already sent. The inner error is the response to send instead of the page.
pub(super) async fn prepare(
    journey: &mut Journey,
    user: &UserRecord,
) -> Result<Result<(), Box<Response>>, Error> {
    let address = user.user.email.clone().unwrap_or_default();
    if address.is_empty() {
        // There is no email address. If the profile requires one, an earlier action has asked for it.
        let page = view::error(journey, StatusCode::BAD_REQUEST, "invalidEmailMessage");
        return Ok(Err(Box::new(page)));
    }
    // For an application-initiated action, the user confirms before the email is sent.
    let is_sent = journey.tab.mailed.as_ref().is_some_and(|mailed| mailed.to == address);
    if is_sent || super::is_cancellable(journey, super::Action::VerifyEmail, user) {
        return Ok(Ok(()));
    }
    send(journey, user, address).await
}

/// Handles the form, which sends or resends the email.
pub(super) async fn submit(journey: &mut Journey, user: &UserRecord) -> Result<Done, Error> {
    let address = user.user.email.clone().unwrap_or_default();
    if let Some(mailed) = journey.tab.mailed.as_ref().filter(|mailed| mailed.to == address) {
        let cooldown = resend_cooldown(&journey.browser.realm.required_actions);
        let left = cooldown.secs() - journey.now.since(mailed.at).secs();
        if left > 0 {
            return Ok(Done::Again(Notice::Wait(left)));
        }
    }
    match send(journey, user, address).await? {
        Ok(()) => Ok(Done::Again(Notice::Due)),
        Err(response) => Ok(Done::Answered(response)),
    }
}

async fn send(
    journey: &mut Journey,
    user: &UserRecord,
    address: String,
) -> Result<Result<(), Box<Response>>, Error> {
    let browser = &journey.browser;
    journey.core().admit_verification_mail(&browser.realm, &user.user.id, browser.origin.client_ip).await?;
    let (link, lifespan) = mailing::link(journey, Purpose::VerifyEmail, user, None).await?;
    let t = view::texts_for(journey, user);
    let letter =
        Letter::verify_email(&t, journey.browser.realm.realm.title(), MailedLink { href: &link, lifespan });
    if mailing::send(journey, EventType::SendVerifyEmail, user, &address, letter).await.is_err() {
        let page = view::error(journey, StatusCode::INTERNAL_SERVER_ERROR, "emailSendErrorMessage");
        return Ok(Err(Box::new(page)));
    }
    journey.tab.mailed = Some(Mailed { to: address, at: journey.now });
    Ok(Ok(()))
}
