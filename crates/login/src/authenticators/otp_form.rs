//! `auth-otp-form`: checks a one-time password.

use std::sync::Arc;

use axum::response::{IntoResponse as _, Response};
use keyraft_core::{Error, proof::Proof};
use keyraft_model::{EventType, credential_type};
use keyraft_web::{Fields, Page};

use crate::{
    flow::Prompt,
    journey::Journey,
    pages::{CodeCredential, CodePage},
    view::{self, Notice, StepForm},
};

pub(super) fn challenge(journey: &Journey, form: StepForm<'_>) -> Response {
    let stored = journey.credentials.as_deref().unwrap_or_default();
    let devices = stored.iter().filter(|credential| credential.kind == credential_type::OTP).enumerate();
    let mut credentials: Vec<_> = devices
        .map(|(index, credential)| CodeCredential {
            id: credential.id.as_str(),
            label: credential.user_label.as_deref().filter(|label| !label.is_empty()).unwrap_or("#"),
            chosen: index == 0,
        })
        .collect();
    // Prevents user enumeration: a device id would show that the typed username exists.
    if journey.is_unauthenticated() && credentials.len() <= 1 {
        credentials = vec![CodeCredential { id: "", label: "", chosen: true }];
    }
    let page = CodePage {
        t: form.t,
        frame: form.frame,
        action: form.action,
        username: view::name_of(journey),
        restart: Some(form.restart),
        notice: form.notice,
        credentials: &credentials,
        has_other_way: form.has_other_way,
    };
    Page::new(&page, form.t).into_response()
}

pub(super) async fn verify(
    journey: &mut Journey,
    prompt: &Prompt,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    let code = form.get("otp").or_else(|| form.get("totp")).unwrap_or_default();
    let Some(user) = journey.user.clone() else {
        return reject_unknown_user(journey, prompt, code).await.map(Some);
    };
    let chosen = form.filled("selectedCredentialId");
    let ip = journey.browser.origin.client_ip.to_string();
    let realm = Arc::clone(&journey.browser.realm);
    let before = std::mem::take(&mut journey.attempt);
    if let Proof::Valid(attempt) =
        journey.core().check_otp(&realm, &user, (chosen, code), &ip, before).await?
    {
        // The Raft log decides last whether the OTP was used before. If it was, no progress may reach the browser.
        let unproven = (journey.tab.clone(), journey.browser.cookies.clone());
        journey.attempt = attempt;
        let proven = journey.prove(&prompt.execution, Some(&user), credential_type::OTP).await;
        let error = match Box::pin(journey.conclude(proven.map(|()| None))).await {
            Ok(response) => return Ok(Some(response)),
            Err(error) => error,
        };
        (journey.tab, journey.browser.cookies) = unproven;
        if !matches!(error, Error::CodeUsed) {
            return Err(error);
        }
    }
    journey.event(EventType::LoginError, Some("invalid_user_credentials"), &[]);
    journey.page(prompt, Notice::WrongCode).await.map(Some)
}

/// Every OTP is wrong for an unknown username, and takes as long as counting a failure does.
async fn reject_unknown_user(journey: &mut Journey, prompt: &Prompt, code: &str) -> Result<Response, Error> {
    let ip = journey.browser.origin.client_ip.to_string();
    journey.core().reject_otp_of_unknown_user(&journey.browser.realm, code, &ip).await?;
    journey.event(EventType::LoginError, Some("user_not_found"), &[]);
    journey.page(prompt, Notice::WrongCode).await
}
