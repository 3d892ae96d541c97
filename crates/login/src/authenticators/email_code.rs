//! `keyraft-email-code`: checks a code that was emailed for this login. [`super::email_step`] sends it.

use std::sync::Arc;

use async_trait::async_trait;
use axum::response::Response;
use keyraft_core::Error;
use keyraft_web::Fields;

use super::{
    Authenticate, Form,
    email_step::{self, EmailStep},
};
use crate::{
    auth_context::AuthContext,
    flow::{Context, FlowFailure, Outcome, Prompt, tree::NodeId},
    view::Notice,
};

pub(super) struct EmailCode;

impl Authenticate for EmailCode {
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        email_step::authenticate(node, context)
    }
}

#[async_trait]
impl Form for EmailCode {
    async fn page(&self, cx: &mut AuthContext, prompt: &Prompt, notice: Notice) -> Result<Response, Error> {
        email_step::page(cx, prompt, notice).await
    }

    async fn verify(
        &self,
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
        let check = cx.core().check_sent_code(&challenge, code, ip, is_second_factor).await?;
        email_step::conclude(cx, prompt, check, wrong).await
    }
}
