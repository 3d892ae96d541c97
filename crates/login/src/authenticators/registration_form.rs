//! `registration-page-form`: creates an account, with the form actions of its sub-flow.

mod hook;
pub(super) mod page;
pub(crate) mod parts;
mod recaptcha;

use axum::response::Response;
use futures::future::BoxFuture;
use keyraft_core::{Error, auth::registration::FirstPassword};
use keyraft_crypto::Secret;
use keyraft_model::{Conflict, EventError, EventType, MultiAttributes, credential_type, user_attribute};
use keyraft_realm::{required_actions::BuiltInAction, user_profile::ProfileFault};
use keyraft_web::Fields;

use super::{Authenticate, Form, Property};
use crate::{
    auth_context::AuthContext,
    auth_session::FlowBinding,
    flow::{Context, FlowFacts, FlowFailure, Outcome, Prompt, tree::NodeId},
    profile_form,
    view::{self, Notice},
};

pub(crate) use self::parts::{Parts, Password};
pub(super) struct RegistrationForm;

impl Authenticate for RegistrationForm {
    fn authenticate(&self, _: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        if context.is_user_known { Err(FlowFailure::NoAlternativeSucceeded) } else { Ok(Outcome::Challenge) }
    }

    fn properties(&self) -> &'static [Property] {
        &[Property::BeginsFlow, Property::Registers]
    }

    fn is_broken(&self, prompt: &Prompt, facts: &FlowFacts<'_>) -> bool {
        let parts = Parts::of(facts.realm, &prompt.execution);
        !parts.creates_user || parts.hooks.iter().any(String::is_empty)
    }
}

impl Form for RegistrationForm {
    fn binding(&self) -> Option<FlowBinding> {
        Some(FlowBinding::Registration)
    }

    fn page<'a>(
        &'a self,
        cx: &'a mut AuthContext,
        prompt: &'a Prompt,
        notice: Notice,
    ) -> BoxFuture<'a, Result<Response, Error>> {
        Box::pin(async move { cx.show(|cx| page::registration(cx, &prompt.execution, &notice)).await })
    }

    fn verify<'a>(
        &'a self,
        cx: &'a mut AuthContext,
        prompt: &'a Prompt,
        form: &'a Fields,
    ) -> BoxFuture<'a, Result<Option<Response>, Error>> {
        Box::pin(register(cx, prompt, form))
    }
}

/// Checks the form and creates the user.
async fn register(cx: &mut AuthContext, prompt: &Prompt, form: &Fields) -> Result<Option<Response>, Error> {
    let core = cx.core().clone();
    let realm = cx.browser.realm.clone();
    let parts = Parts::of(&realm, &prompt.execution);
    if !parts.creates_user {
        return Ok(Some(cx.refuse(&FlowFailure::NoAlternativeSucceeded).await));
    }
    let attributes = form_attributes(cx, &crate::actions::pages::from_theme(cx, form));
    let ip = cx.browser.origin.client_ip;
    // Checked first and reported alone, so that a bot cannot probe for usernames.
    let token = form.get("g-recaptcha-response").unwrap_or_default();
    for recaptcha in &parts.recaptchas {
        let message = match recaptcha {
            Some(recaptcha) if recaptcha.accepts(&core, &realm, token, &ip.to_string()).await => {
                continue;
            }
            Some(_) => "recaptchaFailed",
            None => "recaptchaNotConfigured",
        };
        return show_errors(cx, prompt, attributes, vec![fault("g-recaptcha-response", message)]).await;
    }
    let scopes = cx.scope_names();
    let invitation = cx.invited.as_ref().map(|invited| invited.invitation.clone());
    let checked = core.check_registration(&realm, &attributes, &scopes, invitation.as_ref()).await?;
    let (mut values, mut faults) = match checked {
        Ok(values) => (values, Vec::new()),
        Err(faults) => (attributes.clone(), faults),
    };
    let password = (parts.password == Password::OnForm).then(|| form.get("password").unwrap_or_default());
    if let Some(password) = password {
        faults.extend(password_fault(cx, &values, form, password).await);
    }
    if let Some(invited) = &cx.invited
        && !values
            .get(user_attribute::EMAIL)
            .and_then(|emails| emails.first())
            .is_some_and(|email| invited.is_for(email))
    {
        faults.push(fault("email", "invitationEmailMismatch"));
    }
    if parts.asks_terms {
        if form.has("termsAccepted") {
            values.insert(user_attribute::TERMS_ACCEPTED.to_owned(), vec![cx.now.secs().to_string()]);
        } else {
            faults.push(fault("termsAccepted", "termsAcceptanceRequired"));
        }
    }
    let settings = &realm.settings;
    let is_known = |tag: &&str| settings.supported_locales.iter().flatten().any(|known| known == tag);
    // The form of a `FreeMarker` theme has no field for the language of its page.
    let t = view::texts(cx);
    let shown = t.appearance().is_freemarker().then(|| t.lang());
    if settings.internationalization_enabled
        && let Some(tag) = form.filled("locale").or(shown).filter(is_known)
    {
        values.insert(user_attribute::LOCALE.to_owned(), vec![tag.to_owned()]);
    }
    if !faults.is_empty() {
        return show_errors(cx, prompt, attributes, faults).await;
    }
    if let Some(page) = hook::check(cx, prompt, &parts.hooks, &attributes, &values).await? {
        return Ok(Some(page));
    }
    let details = event_details(&attributes);
    let first_password = match parts.password {
        Password::OnForm => FirstPassword::Given(Secret::new(password.unwrap_or_default())),
        Password::AfterVerification => FirstPassword::Later,
        Password::None => FirstPassword::None,
    };
    let made = match core.register(&realm, values, first_password, ip, invitation.as_ref()).await {
        Ok(user) => user,
        // The invitation was used or revoked while the user filled in the form.
        Err(Error::NotFound(_)) => {
            cx.invited = None;
            return Ok(None);
        }
        // A concurrent registration won, or this form was submitted twice.
        Err(Error::Conflict { what, .. }) => {
            let taken = match what {
                Conflict::Email => fault("email", ProfileFault::EMAIL_EXISTS),
                _ => fault("username", ProfileFault::USERNAME_EXISTS),
            };
            return show_errors(cx, prompt, attributes, vec![taken]).await;
        }
        // The directory's own policy refused the password.
        Err(Error::Password(violation)) => {
            return show_errors(cx, prompt, attributes, vec![fault("password", violation.key)]).await;
        }
        Err(Error::Busy) => return show_overloaded(cx, prompt, attributes).await.map(Some),
        Err(error) => return Err(error),
    };
    let user = core.user(&realm, &made.id).await?;
    if parts::verifies_email(&realm) && made.email.as_deref().is_some_and(|email| !email.is_empty()) {
        cx.auth_session.pending_actions.push(BuiltInAction::VerifyEmail.alias().to_owned());
    }
    cx.auth_session.attempted = made.username;
    let kind = if password.is_some() { credential_type::PASSWORD } else { "" };
    cx.record_success(&prompt.execution, user.as_ref(), kind).await?;
    cx.event(
        EventType::Register,
        None,
        &details.iter().map(|(name, text)| (*name, text.as_str())).collect::<Vec<_>>(),
    );
    if let Some(invitation) = invitation {
        cx.event(EventType::InviteOrg, None, &[("org_id", invitation.organization.as_str())]);
    }
    Ok(None)
}

/// Returns the attributes in the form, ignoring those that the user profile does not accept.
fn form_attributes(cx: &AuthContext, form: &Fields) -> MultiAttributes {
    use keyraft_realm::user_profile::ProfileEditor;
    let realm = &cx.browser.realm;
    let profile = realm.profile();
    let editable = profile
        .attributes()
        .filter(|attribute| {
            attribute.may_edit(ProfileEditor::User) || attribute.name == user_attribute::USERNAME
        })
        .filter(|attribute| {
            !(attribute.name == user_attribute::USERNAME && realm.registration_email_as_username)
        });
    let names =
        editable.map(|attribute| attribute.name.as_str()).chain(profile_form::unmanaged(profile, form));
    let values = |name: &str| {
        // A theme disables the read-only address of an invitation, so the browser does not post it.
        let invited = cx.invited.as_ref().filter(|_| name == user_attribute::EMAIL);
        let fixed = || invited.map(|invited| vec![invited.invitation.email.clone()]);
        profile_form::submitted(form, name).or_else(fixed).unwrap_or_default()
    };
    names.map(|name| (name.to_owned(), values(name))).collect()
}

async fn password_fault(
    cx: &AuthContext,
    values: &MultiAttributes,
    form: &Fields,
    password: &str,
) -> Option<ProfileFault> {
    if password.is_empty() {
        return Some(fault("password", "missingPasswordMessage"));
    }
    // Our page has no confirmation field, but if a script posts Keycloak's, it must match.
    if form.get("password-confirm").is_some_and(|show_errors| show_errors != password) {
        return Some(fault("password-confirm", "invalidPasswordConfirmMessage"));
    }
    let realm = &cx.browser.realm;
    let checked = cx.core().check_registration_password(realm, values, &Secret::new(password)).await;
    let violation = checked.err()?;
    let params = violation.argument.map(|number| number.to_string().into()).into_iter().collect();
    Some(ProfileFault { field: "password".into(), message: violation.key.into(), params })
}

/// Returns the details of a registration's events.
fn event_details(attributes: &MultiAttributes) -> Vec<(&'static str, String)> {
    let names = [
        ("username", "username"),
        ("email", "email"),
        ("firstName", "first_name"),
        ("lastName", "last_name"),
    ];
    let typed =
        names.into_iter().filter_map(|(name, called)| Some((called, attributes.get(name)?.first()?.clone())));
    typed.chain([("register_method", "form".to_owned())]).collect()
}

/// Shows the form again with its values, because the password could not be hashed now.
async fn show_overloaded(
    cx: &mut AuthContext,
    prompt: &Prompt,
    attributes: MultiAttributes,
) -> Result<Response, Error> {
    let notice = Notice::Profile(attributes, vec![fault("", view::OVERLOADED)]);
    cx.page(prompt, notice).await.map(view::overloaded)
}

fn fault(field: &str, message: &str) -> ProfileFault {
    ProfileFault { field: field.into(), message: message.into(), params: Vec::new() }
}

async fn show_errors(
    cx: &mut AuthContext,
    prompt: &Prompt,
    attributes: MultiAttributes,
    faults: Vec<ProfileFault>,
) -> Result<Option<Response>, Error> {
    let error = if faults.iter().any(|fault| fault.message == ProfileFault::EMAIL_EXISTS) {
        EventError::EmailInUse
    } else if faults.iter().any(|fault| fault.message == ProfileFault::USERNAME_EXISTS) {
        EventError::UsernameInUse
    } else {
        EventError::InvalidRegistration
    };
    let details = event_details(&attributes);
    let details: Vec<_> = details.iter().map(|(name, text)| (*name, text.as_str())).collect();
    cx.event(EventType::RegisterError, Some(error), &details);
    let notice = Notice::Profile(attributes, faults);
    cx.page(prompt, notice).await.map(Some)
}
