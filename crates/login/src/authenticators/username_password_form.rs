//! `auth-username-password-form`: identifies the user and checks the password.

use axum::response::{IntoResponse as _, Response};
use keyraft_core::Error;
use keyraft_web::{Fields, Page};

use super::{password_form, username_form};
use crate::{
    flow::Prompt,
    journey::Journey,
    pages::UsernamePasswordPage,
    view::{self, Notice, StepForm},
};

pub(super) fn challenge(journey: &Journey, form: StepForm<'_>) -> Response {
    if is_user_fixed(journey) {
        return password_form::challenge(journey, form);
    }
    let page = UsernamePasswordPage {
        t: form.t,
        frame: form.frame,
        action: form.action,
        username: &view::name_to_fill(journey),
        notice: form.notice,
        remember: view::remember(journey),
        reset: form.reset,
        register: form.register,
        has_other_way: form.has_other_way,
    };
    Page::new(&page, form.t).into_response()
}

pub(super) async fn verify(
    journey: &mut Journey,
    prompt: &Prompt,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    // As in Keycloak, a posted username is then ignored, so another user's password is simply wrong.
    if is_user_fixed(journey) {
        return password_form::verify(journey, prompt, form).await;
    }
    let name = username_form::take_username(journey, form);
    let user = journey.find_user(&name).await?;
    password_form::check(journey, prompt, user, form, Notice::WrongUserOrPassword).await
}

/// Whether the browser's session or an earlier step has already named the user.
fn is_user_fixed(journey: &Journey) -> bool {
    journey.continued().is_some() || !journey.tab.proven.is_empty()
}
