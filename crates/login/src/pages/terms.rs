//! The page of the required action `TERMS_AND_CONDITIONS`.

use askama::Template;
use keyraft_web::{Frame, Messages};

/// Asks the user to accept the terms, whose text a realm sets with `termsText`.
#[derive(Debug, Template)]
#[template(path = "login/terms.html")]
pub struct TermsPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
}
