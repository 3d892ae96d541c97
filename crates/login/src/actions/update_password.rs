//! `UPDATE_PASSWORD`: sets a new password under the realm's policy.

use keyraft_cluster::command::{OnceKey, OnceKind};
use keyraft_core::{Error, UserRecord};
use keyraft_crypto::{Secret, digest};
use keyraft_model::{DurationMs, EventType, action_id, credential_type};
use keyraft_web::Fields;

use super::{Done, end_others};
use crate::{journey::Journey, view::Notice};

/// The time for which a form is remembered, so that replaying it changes nothing.
const REMEMBERED: DurationMs = DurationMs::from_secs(43_200);

/// The details of its events.
const TOLD: [(&str, &str); 2] =
    [("credential_type", credential_type::PASSWORD), ("custom_required_action", action_id::UPDATE_PASSWORD)];

pub(super) async fn submit(journey: &mut Journey, user: &UserRecord, form: &Fields) -> Result<Done, Error> {
    let new = form.get("password-new").unwrap_or_default();
    if new.trim().is_empty() {
        journey.credential_event(EventType::UpdatePassword, Some("password_missing"), &TOLD);
        return Ok(Done::Again(Notice::Field("password-new", "missingPasswordMessage".into(), Vec::new())));
    }
    // Our page has no confirmation field, but if a script posts Keycloak's, it must match.
    if form.get("password-confirm").is_some_and(|again| again != new) {
        journey.credential_event(EventType::UpdatePassword, Some("password_confirm_error"), &TOLD);
        return Ok(Done::Again(Notice::Field(
            "password-confirm",
            "notMatchPasswordMessage".into(),
            Vec::new(),
        )));
    }
    let realm = journey.browser.realm.clone();
    let ip = journey.browser.origin.client_ip.to_string();
    let key = OnceKey {
        kind: OnceKind::CredentialAction,
        realm: realm.realm.id.clone(),
        owner: user.user.id.to_string(),
        id: digest::sha256(format!("{}|{}", journey.login_id(), journey.session_code()).as_bytes()),
    };
    let password = Secret::new(new);
    if let Err(violation) = journey.core().may_be_password(&realm, user, &password, &ip).await? {
        let arguments = violation.argument.map(|number| number.to_string()).into_iter().collect();
        journey.credential_event(EventType::UpdatePassword, Some("password_rejected"), &TOLD);
        return Ok(Done::Again(Notice::Field("password-new", violation.key.into(), arguments)));
    }
    if !journey.take_link().await? {
        return Ok(Done::Stale);
    }
    if !journey.core().sessions.take_once(key, REMEMBERED).await? {
        return Ok(Done::Yes);
    }
    journey.core().set_password(&realm, &user.user.id, password, false, &ip).await?;
    journey.credential_event(EventType::UpdatePassword, None, &TOLD);
    if form.has("logout-sessions") {
        end_others(journey, user).await?;
    }
    Ok(Done::Yes)
}
