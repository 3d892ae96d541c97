//! `auth-password-form`: checks the password of a user who is already identified.

use std::sync::Arc;

use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use keyraft_core::{Error, UserRecord, eligibility, proof::Proof};
use keyraft_crypto::Secret;
use keyraft_model::{EventType, credential_type};
use keyraft_web::{Fields, Page};

use crate::{
    flow::Prompt,
    journey::Journey,
    pages::PasswordPage,
    view::{self, Notice, StepForm},
};

pub(super) fn challenge(journey: &Journey, form: StepForm<'_>) -> Response {
    let page = PasswordPage {
        t: form.t,
        frame: form.frame,
        action: form.action,
        username: view::name_of(journey),
        restart: Some(form.restart),
        notice: form.notice,
        remember: None,
        reset: form.reset,
        has_other_way: form.has_other_way,
    };
    Page::new(&page, form.t).into_response()
}

pub(super) async fn verify(
    journey: &mut Journey,
    prompt: &Prompt,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    journey.tab.attempted = view::name_of(journey).to_owned();
    let user = journey.user.clone();
    check(journey, prompt, user, form, Notice::WrongPassword).await
}

/// Checks the posted password. An unknown user gets the same page after the same time as a wrong password.
pub(super) async fn check(
    journey: &mut Journey,
    prompt: &Prompt,
    user: Option<Arc<UserRecord>>,
    form: &Fields,
    wrong: Notice,
) -> Result<Option<Response>, Error> {
    let password = Secret::new(form.get("password").unwrap_or_default());
    let ip = journey.browser.origin.client_ip.to_string();
    let (realm, name) = (Arc::clone(&journey.browser.realm), &journey.tab.attempted);
    let proof = journey.core().check_password(&realm, user.as_deref(), name, password, &ip).await;
    let error = match proof {
        Ok(Proof::Valid(attempt)) => {
            journey.attempt = attempt;
            None
        }
        Ok(Proof::Invalid) if user.is_none() => Some("user_not_found"),
        Ok(Proof::Invalid) => Some("invalid_user_credentials"),
        Ok(Proof::Locked) => Some("user_temporarily_disabled"),
        Err(Error::Invalid { .. }) => {
            return Ok(Some(view::error(journey, StatusCode::BAD_REQUEST, "credentialNotSupported")));
        }
        Err(error) => return Err(error),
    };
    let (None, Some(user)) = (error, user.as_ref()) else {
        journey.event_about(
            user.as_deref(),
            EventType::LoginError,
            Some(error.unwrap_or("user_not_found")),
            &[],
        );
        return journey.page(prompt, wrong).await.map(Some);
    };
    if eligibility::check_user(&realm, user).is_err() {
        journey.event_about(Some(user), EventType::LoginError, Some("user_disabled"), &[]);
        return journey.page(prompt, Notice::Disabled).await.map(Some);
    }
    journey.prove(&prompt.execution, Some(user), credential_type::PASSWORD).await?;
    Ok(None)
}
