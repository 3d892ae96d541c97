//! The page that shows an authorization code to the user of an installed application.

use askama::Template;
use keyraft_web::{Frame, LoginPage, Messages, PageContext};
use serde_json::json;

/// Shows a code to copy.
#[derive(Template)]
#[template(path = "login/out_of_band.html")]
pub struct OutOfBandPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The authorization code.
    pub code: &'a str,
}
keyraft_model::redacted_debug!(OutOfBandPage<'_>);

impl LoginPage for OutOfBandPage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "code.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.add(json!({ "code": { "success": true, "code": self.code } }));
    }
}
