//! The registration page.

use axum::response::{IntoResponse as _, Response};
use keyraft_model::FlowId;
use keyraft_web::{Notice, Page, Tone, headers::ContentPolicy};

use super::{Parts, Password};
use crate::{
    actions::pages::profile_fields,
    auth_context::AuthContext,
    invited::Invited,
    pages::{NewPassword, RegistrationPage, password_rules},
    profile_form::plain,
    view::{Notice as ViewNotice, client_name, frame, texts},
};

/// Renders the registration form, empty or with the submitted values.
pub(crate) fn registration(cx: &AuthContext, execution: &FlowId, notice: &ViewNotice) -> Response {
    let t = texts(cx);
    let client = client_name(&cx.browser, &t);
    let frame = frame(cx, &t, &client);
    let realm = &cx.browser.realm.settings;
    let invited = cx.invited.as_ref();
    let nothing = (invited.map_or_default(Invited::values), Vec::new());
    let (submitted, faults) = match notice {
        ViewNotice::Profile(submitted, faults) => (submitted, faults),
        _ => (&nothing.0, &nothing.1),
    };
    let mut fields = profile_fields(cx, &t, submitted, faults, realm.registration_email_as_username);
    for field in fields.iter_mut().filter(|field| field.name == "username") {
        (field.required, field.read_only) = (true, false);
    }
    if let Some(invited) = invited {
        // The invitation is valid only for this email address.
        for field in fields.iter_mut().filter(|field| field.name == "email") {
            field.read_only = true;
            field.value.clone_from(&invited.invitation.email);
        }
    }
    let parts = Parts::of(&cx.browser.realm, execution);
    let error_of = |wanted: &str| {
        let fault = faults.iter().find(|fault| fault.field == wanted)?;
        let arguments: Vec<String> = fault.params.iter().map(plain).collect();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        Some(t.with(&fault.message, &arguments).into_owned())
    };
    let (rules, min_length) = password_rules(&t, realm.password_policy.as_deref().unwrap_or_default());
    let password = (parts.password == Password::OnForm).then(|| NewPassword {
        rules: &rules,
        min_length,
        error: error_of("password"),
        confirm_error: error_of("password-confirm"),
    });
    // The summary shows the first error; each field shows its own.
    let first = faults.first().and_then(|fault| {
        let of_field = fields.iter().find(|field| field.name == fault.field);
        of_field.and_then(|field| field.error.clone()).or_else(|| error_of(&fault.field))
    });
    let is_misconfigured = parts.recaptchas.iter().any(Option::is_none);
    let first = first.or_else(|| is_misconfigured.then(|| t.get("recaptchaNotConfigured").into_owned()));
    let recaptcha = parts.recaptchas.iter().flatten().next();
    let locale = realm.internationalization_enabled.then(|| t.lang());
    let page = RegistrationPage {
        t: &t,
        frame: &frame,
        action: &cx.url("registration", Some(execution.as_str()), true),
        notice: first.map(|text| Notice::new(Tone::Error, text)),
        locale,
        organization: invited.map(|invited| invited.organization.as_str()),
        profile: cx.browser.realm.profile(),
        fields: &fields,
        values: submitted,
        password,
        asks_terms: parts.asks_terms,
        terms_error: error_of("termsAccepted"),
        recaptcha: recaptcha.map(|recaptcha| recaptcha.widget(t.lang())),
        back: &cx.url("authenticate", None, false),
        providers: &crate::broker::providers::buttons(cx, &t),
    };
    let policy =
        recaptcha.map_or(ContentPolicy::Page, |recaptcha| ContentPolicy::Recaptcha(recaptcha.origin));
    Page::new(&page, &t).policy(policy).into_response()
}
