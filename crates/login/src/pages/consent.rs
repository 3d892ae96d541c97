//! The consent page.

use askama::Template;
use keyraft_web::{Frame, Messages, Notice};

/// A scope that the client requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsentScope {
    /// The consent text, resolved with [`Messages::resolve`].
    pub text: String,
    /// The user data that the scope discloses.
    pub detail: Option<String>,
}

/// Asks the user to consent to the requested scopes.
#[derive(Template)]
#[template(path = "login/consent.html")]
pub struct ConsentPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout, which names the requesting client.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The value that binds the submitted form to this page.
    pub code: &'a str,
    /// A warning to show before the user decides.
    pub notice: Option<Notice<'a>>,
    /// The username.
    pub username: &'a str,
    /// The host that the user returns to. Unlike its name, a client cannot choose it freely.
    pub client_host: Option<&'a str>,
    /// The requested scopes.
    pub scopes: &'a [ConsentScope],
    /// The URL of the client's logo, which the response's content policy must allow.
    pub logo: Option<&'a str>,
    /// The URL of the client's privacy policy; http or https.
    pub policy: Option<&'a str>,
    /// The URL of the client's terms of service; http or https.
    pub terms: Option<&'a str>,
}
keyraft_model::redacted_debug!(ConsentPage<'_>);
