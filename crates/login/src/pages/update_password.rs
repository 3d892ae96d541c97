//! The page of the required action `UPDATE_PASSWORD`.

use askama::Template;
use keyraft_web::{Frame, Messages, Notice};

/// Prompts for a new password, only once because it can be revealed. Scripts may also post `password-confirm`.
#[derive(Debug, Template)]
#[template(path = "login/update_password.html")]
pub struct UpdatePasswordPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The username, for password managers.
    pub username: &'a str,
    /// The message at the top of the page.
    pub notice: Option<Notice<'a>>,
    /// The rules of the password policy, one sentence each ([`password_rules`]).
    pub rules: &'a [String],
    /// The minimum length, for browsers and password managers.
    pub min_length: Option<u32>,
    /// Whether the box "Sign out of my other devices" is ticked.
    pub logout_others: bool,
    /// Whether the client requested the action, so that the user may cancel it.
    pub may_cancel: bool,
}

impl UpdatePasswordPage<'_> {
    fn failed(&self) -> bool {
        self.notice.as_ref().is_some_and(Notice::is_error)
    }
}

/// Returns the rules of a realm's `passwordPolicy` as sentences, and the minimum length.
///
/// Rules that do not constrain the input, such as hashing and expiry, are omitted.
pub fn password_rules(t: &Messages, policy: &str) -> (Vec<String>, Option<u32>) {
    let mut rules = Vec::new();
    let mut min_length = None;
    for part in policy.split(" and ").map(str::trim).filter(|part| !part.is_empty()) {
        let (name, value) = part.split_once('(').unwrap_or((part, ""));
        let value = value.trim_end_matches(')').trim();
        let (key, default) = match name.trim() {
            "length" => ("passwordRuleLength", "8"),
            "maxLength" => ("passwordRuleMaxLength", "64"),
            "digits" => ("passwordRuleDigits", "1"),
            "lowerCase" => ("passwordRuleLowerCase", "1"),
            "upperCase" => ("passwordRuleUpperCase", "1"),
            "specialChars" => ("passwordRuleSpecialChars", "1"),
            "notUsername" => ("passwordRuleNotUsername", ""),
            "notContainsUsername" => ("passwordRuleNotContainsUsername", ""),
            "notEmail" => ("passwordRuleNotEmail", ""),
            "passwordHistory" => ("passwordRuleHistory", "3"),
            "passwordBlacklist" => ("passwordRuleBlacklist", ""),
            "regexPattern" => ("passwordRuleRegex", ""),
            _ => continue,
        };
        let number = if value.parse::<u32>().is_ok() { value } else { default };
        if name.trim() == "length" {
            min_length = number.parse().ok();
        }
        rules.push(t.with(key, &[number]).into_owned());
    }
    (rules, min_length)
}
