//! The page of the required action `UPDATE_EMAIL`.

use askama::Template;
use keyraft_web::{Frame, Messages, Notice};

use super::ProfileField;

/// Prompts for a new email address.
#[derive(Debug, Template)]
#[template(path = "login/update_email.html")]
pub struct UpdateEmailPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The message at the top of the page.
    pub notice: Option<Notice<'a>>,
    /// The email field.
    pub field: &'a ProfileField,
    /// Whether the user may give up a pending address.
    pub may_discard: bool,
    /// Whether the client requested the action, so that the user may cancel it.
    pub may_cancel: bool,
}

impl UpdateEmailPage<'_> {
    fn failed(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::is_error)
    }
}
