//! The page of `auth-spnego`.

use askama::Template;
use keyraft_web::{Frame, LoginPage, Messages, PageContext};

/// Shown only by a browser without a Kerberos ticket. It submits itself, or has a button without JavaScript.
#[derive(Debug, Template)]
#[template(path = "login/negotiate.html")]
pub struct NegotiatePage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
}

impl LoginPage for NegotiatePage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "keyraft-negotiate.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, None);
    }
}
