//! The choice among a user's organizations.

use askama::Template;
use keyraft_model::Organization;
use keyraft_web::{Frame, Messages};

/// Lists the organizations that the user can continue with.
#[derive(Debug, Template)]
#[template(path = "login/select_organization.html")]
pub struct SelectOrganizationPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The organizations, by name.
    pub organizations: &'a [&'a Organization],
}
