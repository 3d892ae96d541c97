//! An extension's `email-conditional-authenticator`: an emailed code, under the rules of the conditional OTP form.

use async_trait::async_trait;
use axum::response::Response;
use keyraft_core::Error;
use keyraft_web::Fields;

use super::{Authenticate, Form, Property, conditional_otp_form::ConditionalOtpForm, email_code::EmailCode};
use crate::{
    auth_context::AuthContext,
    flow::{Context, FlowFailure, Outcome, Prompt, tree::NodeId},
    view::Notice,
};

pub(super) struct ConditionalEmailCode;

impl Authenticate for ConditionalEmailCode {
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        match ConditionalOtpForm.authenticate(node, context)? {
            Outcome::Challenge => EmailCode.authenticate(node, context),
            skipped => Ok(skipped),
        }
    }

    fn properties(&self) -> &'static [Property] {
        &[Property::HasSkipRules]
    }
}

#[async_trait]
impl Form for ConditionalEmailCode {
    async fn page(&self, cx: &mut AuthContext, prompt: &Prompt, notice: Notice) -> Result<Response, Error> {
        EmailCode.page(cx, prompt, notice).await
    }

    async fn verify(
        &self,
        cx: &mut AuthContext,
        prompt: &Prompt,
        form: &Fields,
    ) -> Result<Option<Response>, Error> {
        EmailCode.verify(cx, prompt, form).await
    }
}
