//! An authenticator that is declared and refuses.

use axum::response::Response;
use http::StatusCode;
use keyraft_core::Error;
use keyraft_web::Fields;

use crate::{
    auth_context::AuthContext,
    flow::{Context, FlowFailure, Outcome, Prompt, tree::NodeId},
    view::{self, Notice},
};

pub(super) fn authenticate(_node: NodeId, _context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
    Ok(Outcome::Challenge)
}

pub(super) fn challenge(cx: &AuthContext, _prompt: &Prompt, _notice: &Notice) -> Response {
    view::error(cx, StatusCode::NOT_IMPLEMENTED, "internalServerError")
}

pub(super) async fn verify(
    cx: &mut AuthContext,
    prompt: &Prompt,
    _form: &Fields,
) -> Result<Option<Response>, Error> {
    cx.page(prompt, Notice::None).await.map(Some)
}
