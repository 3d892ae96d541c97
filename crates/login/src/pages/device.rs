//! The page for entering a device's user code (RFC 8628 section 3.3).

use askama::Template;
use keyraft_web::{Frame, LoginPage, Messages, Notice, PageContext};
use serde_json::json;

/// Prompts for the user code that a device shows.
#[derive(Template)]
#[template(path = "login/device.html")]
pub struct DevicePage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The user code from the device's link. It is never accepted without confirmation.
    pub code: &'a str,
    /// The message at the top of the page.
    pub notice: Option<Notice<'a>>,
}
keyraft_model::redacted_debug!(DevicePage<'_>);

impl DevicePage<'_> {
    fn failed(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::is_error)
    }
}

impl LoginPage for DevicePage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "login-oauth2-device-verify-user-code.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, self.notice.as_ref());
        context.add(json!({
            "url": { "oauth2DeviceVerificationAction": self.action, "ssoLoginInOtherTabsUrl": self.action },
        }));
    }
}
