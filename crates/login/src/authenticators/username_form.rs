//! `auth-username-form`: identifies the user without verifying anything.

use axum::response::{IntoResponse as _, Response};
use keyraft_core::Error;
use keyraft_web::{Fields, Page};

use crate::{
    flow::{Context, Outcome, Prompt},
    journey::Journey,
    pages::UsernamePage,
    view::{self, Notice, StepForm},
};

pub(super) fn authenticate(context: &Context<'_>) -> Outcome {
    if context.is_user_known { Outcome::Success } else { Outcome::Challenge }
}

pub(super) fn challenge(journey: &Journey, form: StepForm<'_>) -> Response {
    let page = UsernamePage {
        t: form.t,
        frame: form.frame,
        action: form.action,
        username: &view::name_to_fill(journey),
        notice: form.notice,
        remember: view::remember(journey),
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
    let typed = take_username(journey, form);
    if typed.is_empty() {
        return journey.page(prompt, Notice::WrongUser).await.map(Some);
    }
    // An unknown username goes on to the next step like any other (CVE-2026-4633).
    let user = journey.find_user(&typed).await?;
    journey.prove(&prompt.execution, user.as_ref(), "").await?;
    Ok(None)
}

/// Notes the typed username and the "remember me" box, and returns the username.
pub(super) fn take_username(journey: &mut Journey, form: &Fields) -> String {
    let typed = form.get("username").unwrap_or_default().trim().to_owned();
    journey.tab.attempted.clone_from(&typed);
    journey.tab.remember_me = form.get("rememberMe").is_some_and(|value| value == "on" || value == "true");
    typed
}
