//! The page of `keyraft-trust-device`.

use askama::Template;
use keyraft_web::{Frame, LoginPage, Messages, PageContext};
use serde_json::json;

/// Asks whether this browser may skip the second factor.
#[derive(Debug, Template)]
#[template(path = "login/trust_device.html")]
pub struct TrustDevicePage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The number of days for which it would be trusted.
    pub days: &'a str,
}

impl LoginPage for TrustDevicePage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "keyraft-trust-device.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, None);
        context.add(json!({ "trustDevice": { "days": self.days } }));
    }
}
