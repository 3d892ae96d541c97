//! The page of the required action `TERMS_AND_CONDITIONS`.

use askama::Template;
use keyraft_model::MultiAttributes;
use keyraft_realm::user_profile::UserProfile;
use keyraft_web::{Frame, LoginPage, Messages, PageContext};

use super::profile_context;

/// Asks the user to accept the terms, whose text a realm sets with `termsText`.
#[derive(Debug, Template)]
#[template(path = "login/terms.html")]
pub struct TermsPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The realm's user profile, which says what a theme may show of the user.
    pub profile: &'a UserProfile,
    /// The user's attributes.
    pub values: &'a MultiAttributes,
}

impl LoginPage for TermsPage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "terms.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, None);
        context.translate(self.t, "termsText");
        profile_context::values(context, self.profile, &[], self.values);
    }
}
