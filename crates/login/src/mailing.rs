//! Builds a login's action links and sends its emails, before or after the response.

use std::sync::Arc;

use keyraft_core::{
    Error, UserRecord,
    action_tokens::{ActionToken, Purpose},
    mail::{MailError, Message},
};
use keyraft_model::{DurationMs, Event, EventType};
use keyraft_web::{
    extract::query_value,
    mail::{Letter, MailedLink},
};

use crate::{journey::Journey, view};

/// Returns the URL of an action link for this login, and its lifespan.
pub(crate) async fn link(
    journey: &Journey,
    purpose: Purpose,
    user: &UserRecord,
    execution: Option<&str>,
) -> Result<(String, DurationMs), Error> {
    let (token, lifespan) = token(journey, purpose, user);
    Ok((address(journey, &token, execution).await?, lifespan))
}

fn token(journey: &Journey, purpose: Purpose, user: &UserRecord) -> (ActionToken, DurationMs) {
    let realm = &journey.browser.realm;
    let lifespan = purpose.lifespan(&realm.realm);
    let issuer = journey.browser.origin.issuer(&realm.realm);
    let client_id = &journey.request.client_id;
    let mut token = ActionToken::new(purpose, &issuer, &user.user, client_id, journey.now, lifespan);
    token.asid = Some(journey.asid());
    (token, lifespan)
}

/// Returns the URL of an action link, with the parameters that continue this login.
pub(crate) async fn address(
    journey: &Journey,
    token: &ActionToken,
    execution: Option<&str>,
) -> Result<String, Error> {
    let key = token.sign(journey.core(), &journey.browser.realm).await?;
    Ok(with_key(&journey.url("action-token", execution, false), &key))
}

fn with_key(url: &str, key: &str) -> String {
    url.replacen('?', &format!("?key={}&", query_value(key)), 1)
}

/// Sends an email and waits for the result.
pub(crate) async fn send(
    journey: &Journey,
    kind: EventType,
    user: &UserRecord,
    to: &str,
    letter: Letter,
) -> Result<(), MailError> {
    let message = message(to.to_owned(), letter);
    let realm = &journey.browser.realm;
    let sent =
        journey.core().send_mail(realm, journey.browser.origin.realm_base(&realm.realm), &message).await;
    journey.core().events.emit(&event(journey, kind, user, sent.is_ok()));
    sent
}

/// Counts, signs and sends a password reset link after the response, whose timing must not reveal the account.
pub(crate) fn send_reset_later(journey: &Journey, user: &UserRecord, to: String, execution: &str) {
    let kind = EventType::SendResetPassword;
    let (core, realm) = (journey.core().clone(), Arc::clone(&journey.browser.realm));
    let (sent_event, failed_event) = (event(journey, kind, user, true), event(journey, kind, user, false));
    let (token, lifespan) = token(journey, Purpose::ResetCredentials, user);
    let (url, t) = (journey.url("action-token", Some(execution), false), view::texts_for(journey, user));
    let (user, ip) = (user.user.id.clone(), journey.browser.origin.client_ip);
    let base = journey.browser.origin.realm_base(&realm.realm).to_owned();
    keyraft_core::spans::spawn(async move {
        let key = match core.may_send_reset_mail(&realm, &user, ip).await {
            Ok(true) => token.sign(&core, &realm).await,
            Ok(false) => return,
            Err(error) => Err(error),
        };
        let sent = match key {
            Ok(key) => {
                let link = MailedLink { href: &with_key(&url, &key), lifespan };
                let letter = Letter::reset_password(&t, realm.realm.title(), link);
                core.send_mail(&realm, &base, &message(to, letter)).await.map_err(|error| error.to_string())
            }
            Err(error) => Err(error.to_string()),
        };
        if let Err(error) = &sent {
            tracing::warn!(%error, realm = realm.realm.realm, "failed to send email");
        }
        core.events.emit(if sent.is_ok() { &sent_event } else { &failed_event });
    });
}

fn message(to: String, letter: Letter) -> Message {
    Message { to, subject: letter.subject, text: letter.text, html: letter.html }
}

fn event(journey: &Journey, kind: EventType, user: &UserRecord, is_sent: bool) -> Event {
    let kind = if is_sent { kind } else { kind.error() };
    let error = (!is_sent).then_some("email_send_failed");
    let told = [("username", user.user.username.as_str())];
    Event { time: journey.now, ..journey.made_event(Some(user), kind, error, &told) }
}
