//! The page of `auth-x509-client-username-form`.

use askama::Template;
use keyraft_web::{Frame, Messages, Notice};

/// Asks whether to sign in as the user of a client certificate.
#[derive(Debug, Template)]
#[template(path = "login/x509.html")]
pub struct X509Page<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The message above the form.
    pub notice: Option<Notice<'a>>,
    /// The certificate's subject.
    pub subject: &'a str,
    /// The user that the certificate maps to.
    pub username: &'a str,
}
