//! The page of the required action `idp_link`.

use askama::Template;
use keyraft_web::{Frame, Messages};

/// Asks for confirmation before the browser goes to an identity provider to link an account.
#[derive(Debug, Template)]
#[template(path = "login/link_provider.html")]
pub struct LinkProviderPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The provider's display name.
    pub name: &'a str,
}
