//! The WebAuthn pages, and the passkey form of the username and password pages.

use askama::Template;
use keyraft_web::{
    Frame, LoginPage, Messages, Notice, PageContext,
    assets::{self, Asset},
};
use serde_json::{Value, json};

use super::sign_in_context::describe_registration;

/// The input of the WebAuthn script on one page.
#[derive(Clone, Debug)]
pub struct Ceremony {
    /// JSON that cannot end its `script` element.
    pub(super) options: String,
    /// The ids of the credentials that may answer, in base64url. Empty for any discoverable credential.
    pub(super) allowed: Vec<String>,
}

impl Ceremony {
    /// Creates the input from the options under Keycloak's names.
    pub fn new(options: &Value, allowed: Vec<String>) -> Self {
        Self { options: options.to_string().replace('<', "\\u003c").replace('&', "\\u0026"), allowed }
    }

    /// Returns the options for a theme. The built-in page has all of them in its markup.
    fn theme_options(&self) -> Value {
        serde_json::from_str(&self.options).unwrap_or_else(|_| json!({}))
    }

    /// Adds an authentication to a theme's context.
    ///
    /// Prevents user enumeration: a key has only its id, because a label or a date would tell it from a decoy.
    pub(super) fn describe_authentication(&self, context: &mut PageContext) {
        let mut options = self.theme_options();
        options["isUserIdentified"] = options["isUserIdentified"].to_string().into();
        context.add(options);
        let key = |id| json!({ "credentialId": id, "label": "", "createdAt": "", "transports": { "iconClass": "" } });
        let keys: Vec<_> = self.allowed.iter().map(key).collect();
        context.add(
            json!({ "authenticators": { "authenticators": keys }, "shouldDisplayAuthenticators": false }),
        );
    }

    /// Returns the URL of the script, which includes that of the other login pages.
    pub(super) fn script(frame: &Frame<'_>) -> String {
        format!("{}{}", frame.root, assets::path(Asset::WebAuthnScript))
    }
}

/// Prompts for a security key or a passkey (`webauthn-authenticator`, `webauthn-authenticator-passwordless`).
#[derive(Debug, Template)]
#[template(path = "login/webauthn.html")]
pub struct WebAuthnPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The username; empty if the passkey identifies the user.
    pub username: &'a str,
    /// The URL that restarts the login as another user.
    pub restart: Option<&'a str>,
    /// The URL of the registration page, if it is offered.
    pub register: Option<&'a str>,
    /// The message at the top of the page.
    pub notice: Option<Notice<'a>>,
    /// The script's input.
    pub ceremony: Ceremony,
    /// Whether "try another way" is offered.
    pub has_other_way: bool,
}

impl LoginPage for WebAuthnPage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "webauthn-authenticate.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, self.notice.as_ref());
        context.user(self.username);
        context.other_way(self.has_other_way);
        describe_registration(self.register, context);
        self.ceremony.describe_authentication(context);
    }
}

/// Registers a security key or a passkey (`webauthn-register`, `webauthn-register-passwordless`).
#[derive(Debug, Template)]
#[template(path = "login/webauthn_register.html")]
pub struct WebAuthnRegisterPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The script's input.
    pub ceremony: Ceremony,
    /// The suggested label.
    pub label: &'a str,
    /// Whether the page is the offer after a password login, which asks for no label.
    pub is_offer: bool,
    /// The message key of the button that declines, if the user may.
    pub cancel: Option<&'a str>,
}

impl LoginPage for WebAuthnRegisterPage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        if self.is_offer { "keyraft-passkey-offer.ftl" } else { "webauthn-register.ftl" }
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, None);
        context.cancellable(self.cancel.is_some());
        context.add(self.ceremony.theme_options());
    }
}

/// Reports a refused key, with Keycloak's form for another try.
#[derive(Debug, Template)]
#[template(path = "login/webauthn_error.html")]
pub struct WebAuthnErrorPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The message key of the heading.
    pub title: &'a str,
    /// The error.
    pub notice: Option<Notice<'a>>,
    /// The id of the execution, or the alias of the required action.
    pub execution: &'a str,
    /// Whether "try another way" is offered.
    pub has_other_way: bool,
    /// The message key of the button that declines a registration, if the user may.
    pub cancel: Option<&'a str>,
    /// The script's input, if it must tell the browser that the passkey was removed.
    pub signal: Option<Ceremony>,
}

impl LoginPage for WebAuthnErrorPage<'_> {
    fn frame(&self) -> &Frame<'_> {
        self.frame
    }

    fn page_id(&self) -> &'static str {
        "webauthn-error.ftl"
    }

    fn describe(&self, context: &mut PageContext) {
        context.form(self.action, self.notice.as_ref());
        context.other_way(self.has_other_way);
        context.cancellable(self.cancel.is_some());
        context.add(json!({ "execution": self.execution }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn webauthn_options_cannot_end_their_script_element() {
        let options = json!({ "username": "</script><!--&#38;" });

        let ceremony = Ceremony::new(&options, Vec::new());

        assert!(!ceremony.options.contains(['<', '&']), "{}", ceremony.options);
        assert_eq!(serde_json::from_str::<Value>(&ceremony.options).unwrap(), options);
    }
}
