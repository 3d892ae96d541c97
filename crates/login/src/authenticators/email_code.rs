//! `keyraft-email-code`: checks a code that was emailed for this login. [`super::email_step`] sends it.

use std::sync::Arc;

use axum::response::Response;
use keyraft_core::Error;
use keyraft_web::Fields;

use super::email_step::{self, EmailStep};
pub(super) use super::email_step::{authenticate, challenge};
use crate::{auth_context::AuthContext, flow::Prompt, view::Notice};

pub(super) async fn verify(
    cx: &mut AuthContext,
    prompt: &Prompt,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    if form.has("send") {
        return email_step::resend(cx, prompt).await.map(Some);
    }
    let (step, wrong) = (EmailStep::of(cx, prompt)?, Notice::Problem("emailCodeInvalid"));
    let (Some(sent_at), Some(code)) = (step.sent_at, form.filled("code")) else {
        return cx.page(prompt, wrong).await.map(Some);
    };
    let (realm, user) = (Arc::clone(&cx.browser.realm), cx.user.clone());
    let challenge = step.challenge(&realm, user.as_deref(), sent_at);
    let (ip, is_second_factor) = (cx.browser.origin.client_ip, !cx.is_unauthenticated());
    let check = cx.core().check_email_code(&challenge, code, ip, is_second_factor).await?;
    email_step::conclude(cx, prompt, check, wrong).await
}
