//! `auth-username-form`: identifies the user without verifying anything.

use axum::response::{IntoResponse as _, Response};
use keyraft_core::Error;
use keyraft_web::{Fields, Page};

use crate::{
    auth_context::AuthContext,
    flow::{Context, Outcome, Prompt},
    pages::UsernamePage,
    view::{self, Notice, StepForm},
};

pub(super) fn authenticate(context: &Context<'_>) -> Outcome {
    if context.is_user_known { Outcome::Success } else { Outcome::Challenge }
}

pub(super) fn challenge(cx: &AuthContext, form: StepForm<'_>) -> Response {
    let page = UsernamePage {
        t: form.t,
        frame: form.frame,
        action: form.action,
        username: &view::name_to_fill(cx),
        notice: form.notice,
        remember: view::remember(cx),
        register: form.register,
        has_other_way: form.has_other_way,
        passkey: super::webauthn::passkey::ceremony(cx),
        providers: &crate::broker::providers::buttons(cx, form.t),
    };
    Page::new(&page, form.t).into_response()
}

pub(super) async fn verify(
    cx: &mut AuthContext,
    prompt: &Prompt,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    let typed = take_username(cx, form);
    if typed.is_empty() {
        return cx.page(prompt, Notice::WrongUser).await.map(Some);
    }
    // An unknown username goes on to the next step like any other (CVE-2026-4633).
    let user = cx.find_user(&typed).await?;
    cx.record_success(&prompt.execution, user.as_ref(), "").await?;
    Ok(None)
}

/// Notes the typed username and the "remember me" box, and returns the username.
pub(super) fn take_username(cx: &mut AuthContext, form: &Fields) -> String {
    let typed = form.get("username").unwrap_or_default().trim().to_owned();
    cx.auth_session.attempted.clone_from(&typed);
    cx.auth_session.remember_me =
        form.get("rememberMe").is_some_and(|value| value == "on" || value == "true");
    typed
}
