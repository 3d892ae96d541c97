//! `auth-username-password-form`: identifies the user and checks the password.

use axum::response::{IntoResponse as _, Response};
use keyraft_core::Error;
use keyraft_web::{Fields, Page};

use super::{password_form, username_form};
use crate::{
    auth_context::AuthContext,
    flow::Prompt,
    pages::UsernamePasswordPage,
    view::{self, Notice, StepForm},
};

pub(super) fn challenge(cx: &AuthContext, form: StepForm<'_>) -> Response {
    if is_user_fixed(cx) {
        return password_form::challenge(cx, form);
    }
    let page = UsernamePasswordPage {
        t: form.t,
        frame: form.frame,
        action: form.action,
        username: &view::name_to_fill(cx),
        notice: form.notice,
        remember: view::remember(cx),
        reset: form.reset,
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
    // As in Keycloak, a posted username is then ignored, so another user's password is simply wrong.
    if is_user_fixed(cx) {
        return password_form::verify(cx, prompt, form).await;
    }
    let name = username_form::take_username(cx, form);
    let user = cx.find_user(&name).await?;
    password_form::check(cx, prompt, user, form, Notice::WrongUserOrPassword).await
}

/// Whether the browser's session or an earlier step has already named the user.
fn is_user_fixed(cx: &AuthContext) -> bool {
    cx.continued().is_some() || !cx.auth_session.passed.is_empty()
}
