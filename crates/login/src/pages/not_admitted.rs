//! The page for a user whom the client does not admit.

use askama::Template;
use keyraft_web::{Frame, Messages};

/// Shown after authentication; offers to sign in as another user.
#[derive(Template)]
#[template(path = "login/not_admitted.html")]
pub struct NotAdmittedPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The refused user.
    pub username: &'a str,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The form's CSRF token.
    pub code: &'a str,
    /// Whether the browser has a session, which the form ends.
    pub is_signed_in: bool,
    /// The client's home URL.
    pub back: Option<&'a str>,
}
keyraft_model::redacted_debug!(NotAdmittedPage<'_>);
