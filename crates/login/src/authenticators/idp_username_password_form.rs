//! `idp-username-password-form`: the username and password form, with the existing account's username filled in.
//!
//! As in Keycloak, the username can be changed, and the user who signs in is the one who is linked.

use axum::response::Response;
use keyraft_web::{Notice, Tone};

use super::username_password_form;
use crate::{auth_context::AuthContext, view::StepForm};

pub(super) fn prepare(cx: &mut AuthContext) {
    if let Some(user) = cx.user.as_ref().filter(|_| cx.auth_session.attempted.is_empty()) {
        cx.auth_session.attempted.clone_from(&user.user.username);
    }
}

pub(super) fn challenge(cx: &AuthContext, form: StepForm<'_>) -> Response {
    let (provider, _) = cx.brokered_names(form.t);
    let why = form.t.with("federatedIdentityConfirmReauthenticateMessage", &[&provider]).into_owned();
    let notice = form.notice.or_else(|| Some(Notice::new(Tone::Warning, why)));
    username_password_form::challenge(cx, StepForm { notice, ..form })
}
