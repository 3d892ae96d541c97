//! The page of the required actions `UPDATE_PROFILE` and `VERIFY_PROFILE`.

use askama::Template;
use keyraft_web::{Frame, Messages, Notice};

/// An option of a select field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldOption {
    /// The posted value.
    pub value: String,
    /// The displayed label.
    pub label: String,
}

/// One attribute of the user profile as a field.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProfileField {
    /// The attribute's name, which is also the field's.
    pub name: String,
    /// The displayed label.
    pub label: String,
    /// The stored or submitted value.
    pub value: String,
    /// The input's type: `text`, `email`, `tel`, `url`, `number` or `date`.
    pub kind: &'static str,
    /// Whether it must be filled.
    pub required: bool,
    /// Whether the user may not change it.
    pub read_only: bool,
    /// One sentence of help.
    pub hint: Option<String>,
    /// The validation error.
    pub error: Option<String>,
    /// The allowed values; empty for free text.
    pub options: Vec<FieldOption>,
}

impl ProfileField {
    /// Creates a text field for an attribute.
    pub fn text(name: &str, label: &str, value: &str) -> Self {
        let kind = if name == "email" { "email" } else { "text" };
        Self { name: name.into(), label: label.into(), value: value.into(), kind, ..Self::default() }
    }

    /// Returns the value of the HTML `autocomplete` attribute.
    pub(super) fn purpose(&self) -> Option<&'static str> {
        Some(match self.name.as_str() {
            "username" => "username",
            "email" => "email",
            "firstName" => "given-name",
            "lastName" => "family-name",
            "phoneNumber" => "tel",
            "locality" => "address-level2",
            "postal_code" => "postal-code",
            "country" => "country-name",
            _ => return None,
        })
    }

    pub(super) fn described_by(&self) -> Option<String> {
        let hint = (self.hint.is_some() || self.read_only).then(|| format!("{}-hint", self.name));
        let error = self.error.is_some().then(|| format!("input-error-{}", self.name));
        match (hint, error) {
            (Some(hint), Some(error)) => Some(format!("{hint} {error}")),
            (hint, error) => hint.or(error),
        }
    }
}

/// Prompts the user to complete or review their profile.
#[derive(Debug, Template)]
#[template(path = "login/update_profile.html")]
pub struct UpdateProfilePage<'a> {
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
    /// Whether the client requested the action, so that the user may cancel it.
    pub may_cancel: bool,
}

impl UpdateProfilePage<'_> {
    fn failed(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::is_error)
            || self.fields.iter().any(|field| field.error.is_some())
    }
}
