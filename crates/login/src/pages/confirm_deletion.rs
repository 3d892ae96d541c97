//! The page of the required actions `delete_credential` and `delete_account`.

use askama::Template;
use keyraft_web::{Frame, Messages};

/// Asks for confirmation before something is deleted.
#[derive(Debug, Template)]
#[template(path = "login/confirm_deletion.html")]
pub struct ConfirmDeletionPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The heading.
    pub heading: &'a str,
    /// The message key of the sentence that names the object.
    pub detail: &'a str,
    /// The name of the credential or account.
    pub name: &'a str,
    /// Whether the user may cancel.
    pub may_cancel: bool,
}
