//! The page of the required action `idp_link`.

use askama::Template;
use keyraft_web::{Frame, LoginPage, Messages, PageContext};
use serde_json::json;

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

impl LoginPage for LinkProviderPage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "link-idp-action.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, None);
        context.cancellable(true);
        context.add(json!({ "idpDisplayName": self.name }));
    }
}
