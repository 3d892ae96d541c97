//! The page behind "try another way".

use std::borrow::Cow;

use askama::Template;
use keyraft_web::{Frame, Messages};

/// One step that the user can pick.
#[derive(Clone, Debug)]
pub struct Alternative<'a> {
    /// The execution's id.
    pub id: &'a str,
    /// Its name.
    pub name: Cow<'a, str>,
    /// One sentence about it.
    pub help: Cow<'a, str>,
}

/// Lists the alternatives of the current step.
#[derive(Debug, Template)]
#[template(path = "login/select_authenticator.html")]
pub struct SelectAuthenticatorPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The layout around the page.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The alternatives, the preferred one first.
    pub alternatives: &'a [Alternative<'a>],
}
