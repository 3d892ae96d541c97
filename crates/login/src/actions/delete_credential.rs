//! A required action that is declared and refuses.

use axum::response::Response;
use http::StatusCode;
use keyraft_core::{Error, UserRecord, realm::required_actions::Action};
use keyraft_web::Fields;

use super::{ActionOutcome, Prepared};
use crate::{
    auth_context::AuthContext,
    view::{self, Notice},
};

pub(super) async fn prepare(
    _cx: &mut AuthContext,
    _action: Action,
    _user: &UserRecord,
) -> Result<Prepared, Error> {
    Ok(Prepared::Show)
}

pub(super) fn page(cx: &AuthContext, _action: Action, _user: &UserRecord, _notice: &Notice) -> Response {
    view::error(cx, StatusCode::NOT_IMPLEMENTED, "internalServerError")
}

pub(super) async fn submit(
    _cx: &mut AuthContext,
    _action: Action,
    _user: &UserRecord,
    _form: &Fields,
) -> Result<ActionOutcome, Error> {
    Ok(ActionOutcome::Retry(Notice::None))
}
