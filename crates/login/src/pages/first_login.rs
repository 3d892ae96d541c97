//! The pages of the first broker login flow.

use askama::Template;
use keyraft_web::{Frame, Messages, Notice};

use super::ProfileField;

/// Prompts the user to review the profile that an identity provider has sent.
#[derive(Debug, Template)]
#[template(path = "login/idp_review_profile.html")]
pub struct IdpReviewProfilePage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The message at the top of the page.
    pub notice: Option<Notice<'a>>,
    /// The fields in the profile's order.
    pub fields: &'a [ProfileField],
    /// Whether the flow offers an alternative to this step.
    pub has_other_way: bool,
}

impl IdpReviewProfilePage<'_> {
    fn failed(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::is_error)
    }
}

/// Asks whether to link an existing account, or to replace its link.
#[derive(Debug, Template)]
#[template(path = "login/idp_confirm.html")]
pub struct IdpConfirmPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The message at the top of the page.
    pub notice: Option<Notice<'a>>,
    /// The message key of the heading.
    pub title: &'a str,
    /// The question.
    pub detail: &'a str,
    /// The `submitAction` that agrees, and the message key of its button.
    pub confirm: (&'a str, &'a str),
    /// A second `submitAction`, and the message key of its button.
    pub other: Option<(&'a str, &'a str)>,
    /// The URL that restarts the login.
    pub restart: &'a str,
    /// Whether the flow offers an alternative to this step.
    pub has_other_way: bool,
}

/// Reports that a link was sent to the existing account's email address.
#[derive(Debug, Template)]
#[template(path = "login/idp_link_email.html")]
pub struct IdpLinkEmailPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The message at the top of the page.
    pub notice: Option<Notice<'a>>,
    /// The identity provider's display name.
    pub provider: &'a str,
    /// The sentence about the email, if one was sent.
    pub sent: Option<&'a str>,
    /// The URL that continues the login after the link was opened in another browser.
    pub next: &'a str,
    /// Whether the flow offers an alternative to this step.
    pub has_other_way: bool,
}

impl IdpLinkEmailPage<'_> {
    fn failed(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::is_error)
    }
}
