//! `reset-credentials-choose-user`: prompts for the username and emails the reset link.
//!
//! The response and its timing are the same whether or not the account exists. For that reason the email is sent after
//! the response, and every step that depends on the user runs only when the link is opened (`action_link.rs`).

use axum::response::{IntoResponse as _, Response};
use keyraft_core::{Error, eligibility, federation, flows::providers::Authenticator};
use keyraft_model::{EventType, FlowId};
use keyraft_web::{Fields, Page};

use crate::{
    auth_session::Door,
    flow::{Flows, Prompt, Refusal, tree::Tree},
    journey::Journey,
    mailing,
    pages::ResetPasswordPage,
    view::{self, Notice, StepForm},
};

pub(super) fn challenge(journey: &Journey, form: StepForm<'_>) -> Response {
    let page = ResetPasswordPage {
        t: form.t,
        frame: form.frame,
        action: form.action,
        username: &view::name_to_fill(journey),
        notice: form.notice,
        back: &journey.url("authenticate", None, false),
    };
    Page::new(&page, form.t).into_response()
}

pub(super) async fn verify(
    journey: &mut Journey,
    prompt: &Prompt,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    let name = form.get("username").unwrap_or_default().trim().to_owned();
    if name.is_empty() {
        journey.event(EventType::ResetPasswordError, Some("username_missing"), &[]);
        return journey.page(prompt, Notice::NoUsername).await.map(Some);
    }
    journey.prove(&prompt.execution, None, "").await?;
    let email_step = match journey.step().await? {
        Err(refusal @ (Refusal::NotBuilt(_) | Refusal::Broken(_))) => Err(refusal),
        _ => email_step(journey),
    };
    match email_step {
        Ok(execution) => send(journey, &name, &execution).await?,
        Err(refusal) => return Ok(Some(journey.refuse(&refusal).await)),
    }
    journey.enter_new_tab(Door::SignIn);
    journey.tab.attempted = name;
    journey.next_saying(Notice::MailSent).await.map(Some)
}

fn email_step(journey: &Journey) -> Result<FlowId, Refusal> {
    let realm = &journey.browser.realm;
    let tree = Tree::build(Flows::of(realm), &realm.realm.reset_credentials_flow)?;
    let step = tree.steps_of(Authenticator::ResetEmail).next();
    step.map(|step| step.id.clone()).ok_or(Refusal::NoWay)
}

/// Emails the link after the response, if the user exists and has an email address.
async fn send(journey: &mut Journey, name: &str, execution: &FlowId) -> Result<(), Error> {
    journey.tab.attempted.clear();
    if !journey.core().may_request_reset(&journey.browser.realm, journey.browser.origin.client_ip).await? {
        return Ok(());
    }
    let found = journey.find_user(name).await?;
    let found = found.filter(|user| eligibility::check_user(&journey.browser.realm, user).is_ok());
    let Some(user) = found.filter(|user| federation::may_reset_password(&user.user)) else {
        journey.event(EventType::ResetPasswordError, Some("user_not_found"), &[("username", name)]);
        return Ok(());
    };
    let Some(address) = user.user.email.clone().filter(|address| !address.is_empty()) else {
        journey.event(EventType::ResetPasswordError, Some("invalid_email"), &[("username", name)]);
        return Ok(());
    };
    mailing::send_reset_later(journey, &user, address, execution.as_str());
    Ok(())
}
