//! The confirmation page of an emailed link.

use askama::Template;
use keyraft_web::{Frame, LoginPage, Messages, PageContext, mail::action_name};
use serde_json::json;

/// Asks for confirmation before a link takes effect, because mail scanners open links too.
#[derive(Debug, Template)]
#[template(path = "login/confirm_link.html")]
pub struct ConfirmLinkPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The heading.
    pub heading: &'a str,
    /// An additional sentence.
    pub detail: Option<&'a str>,
    /// The aliases of the required actions.
    pub actions: &'a [String],
    /// The link to continue.
    pub href: &'a str,
}

impl ConfirmLinkPage<'_> {
    fn action_names(&self) -> Vec<String> {
        self.actions.iter().map(|alias| action_name(self.t, alias)).collect()
    }
}

impl LoginPage for ConfirmLinkPage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "info.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.message(None, self.detail.unwrap_or(self.heading));
        context.add(json!({
            "messageHeader": self.heading,
            "actionUri": self.href,
            "requiredActions": (!self.actions.is_empty()).then_some(self.actions),
            "skipLink": false,
        }));
        for alias in self.actions {
            context.translate(self.t, &format!("requiredAction.{alias}"));
        }
    }
}
