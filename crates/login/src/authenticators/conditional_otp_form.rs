//! `auth-conditional-otp-form`: the OTP form, unless a rule about the user or the request skips it.

use async_trait::async_trait;
use axum::response::Response;
use keyraft_core::{
    Error,
    auth::conditional_otp::{self, Decision},
};
use keyraft_web::Fields;

use super::{Authenticate, Form, Property, otp_form};
use crate::{
    auth_context::AuthContext,
    flow::{Context, FlowFailure, Outcome, Prompt, tree::NodeId},
    view::Notice,
};

pub(super) struct ConditionalOtpForm;

impl Authenticate for ConditionalOtpForm {
    /// A skipped step verifies nothing, so it counts neither as a credential nor for a level of authentication.
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        // An OTP that was entered still counts if a later request has other headers.
        let asks = decide(node, context)?.asks || context.has_answer(&context.tree.nodes[node]);
        Ok(if asks { Outcome::Challenge } else { Outcome::Success })
    }

    fn enrols(&self, node: NodeId, context: &Context<'_>) -> Result<bool, FlowFailure> {
        Ok(decide(node, context)?.enrols)
    }

    fn properties(&self) -> &'static [Property] {
        &[Property::HasSkipRules]
    }
}

#[async_trait]
impl Form for ConditionalOtpForm {
    async fn page(&self, cx: &mut AuthContext, prompt: &Prompt, notice: Notice) -> Result<Response, Error> {
        otp_form::OtpForm.page(cx, prompt, notice).await
    }

    async fn verify(
        &self,
        cx: &mut AuthContext,
        prompt: &Prompt,
        form: &Fields,
    ) -> Result<Option<Response>, Error> {
        otp_form::OtpForm.verify(cx, prompt, form).await
    }
}

/// Applies the step's rules. A pattern that cannot be compiled fails the login, because it may be one that forces.
fn decide(node: NodeId, context: &Context<'_>) -> Result<Decision, FlowFailure> {
    let facts = context.facts;
    let user = facts.user.map(|user| &user.user);
    conditional_otp::decide(context.config(node), user, facts.roles, facts.headers)
        .ok_or_else(|| FlowFailure::Broken(context.tree.nodes[node].name.to_owned()))
}
