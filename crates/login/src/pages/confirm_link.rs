//! The confirmation page of an emailed link.

use askama::Template;
use keyraft_web::{Frame, Messages};

/// Asks for confirmation before a link takes effect, because mail scanners open links too.
#[derive(Debug, Template)]
#[template(path = "login/confirm_link.html")]
pub struct ConfirmLinkPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The heading.
    pub heading: &'a str,
    /// An additional sentence.
    pub detail: Option<&'a str>,
    /// The localized names of the required actions.
    pub actions: &'a [String],
    /// The link to continue.
    pub href: &'a str,
}
