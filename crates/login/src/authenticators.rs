//! The authenticators, one file each. Their descriptors are in `keyraft_realm::flows::providers`.
//!
//! Every authenticator implements `Authenticate`, with which the flow interpreter decides a step without
//! any I/O. One that a browser answers also implements `Form`, which shows its page and checks the answer.
//! The engine treats an authenticator specially by its `Property` values.

mod allow_access;
mod choose_user;
mod conditional_email_code;
pub(crate) mod conditional_otp_form;
mod cookie;
mod deny_access;
mod email_code;
pub(crate) mod email_link;
pub(crate) mod email_step;
mod home_idp_discovery;
mod idp_add_organization_member;
mod idp_auto_link;
mod idp_confirm_link;
mod idp_confirm_override_link;
mod idp_create_user_if_unique;
mod idp_detect_existing_user;
pub(crate) mod idp_email_verification;
mod idp_review_profile;
mod idp_username_password_form;
mod login_hook;
mod magic_link;
pub mod organization;
mod otp_form;
mod password_form;
pub(crate) mod recovery_code_form;
mod redirector;
pub(crate) mod registration_form;
mod reset_email;
mod reset_otp;
mod reset_password;
mod restrict_client;
mod script;
pub mod session_limits;
mod sms_code;
pub mod spnego;
pub(crate) mod trust_device;
mod username_form;
mod username_password_form;
pub(crate) mod webauthn;
pub(crate) mod x509_form;

use axum::response::Response;
use futures::future::BoxFuture;
use keyraft_core::Error;
use keyraft_macros::boxed_future;
use keyraft_realm::flows::providers::Authenticator;
use keyraft_web::Fields;

use crate::{
    auth_context::AuthContext,
    auth_session::FlowBinding,
    flow::{Context, FlowFacts, FlowFailure, Outcome, Prompt, tree::NodeId},
    view::Notice,
};

/// The part of an authenticator that the flow interpreter runs. It is pure.
pub(crate) trait Authenticate: Sync {
    /// Decides the step at `node`. By default, the step asks the user for an answer.
    ///
    /// The interpreter has already checked the preconditions in the authenticator's descriptor, such as a
    /// known user.
    fn authenticate(&self, _node: NodeId, _: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        Ok(Outcome::Challenge)
    }

    /// Whether a user who lacks the credential of this required step must enrol one after the flow. If not,
    /// the step is passed without an enrolment.
    fn enrols(&self, _node: NodeId, _: &Context<'_>) -> Result<bool, FlowFailure> {
        Ok(true)
    }

    /// Whether this request could pass the step, so that it is offered as another way.
    fn is_usable(&self, _: &FlowFacts<'_>) -> bool {
        true
    }

    /// Whether the step's configuration keeps every user from answering it. Administrators see such a step as
    /// a warning when the flow is reviewed for mistakes.
    fn is_broken(&self, _: &Prompt, _: &FlowFacts<'_>) -> bool {
        false
    }

    /// Returns the ways in which the engine treats this authenticator specially.
    fn properties(&self) -> &'static [Property] {
        &[]
    }
}

/// An authenticator that a browser answers.
pub(crate) trait Form: Authenticate {
    /// The only flow binding in which the form can be answered, if it is limited to one.
    fn binding(&self) -> Option<FlowBinding> {
        None
    }

    /// Whether the user has to see the step's page, which `prompt=none` forbids.
    fn needs_user(&self, _: &AuthContext, _: &Prompt, _: &Notice) -> bool {
        true
    }

    /// Returns a response that is sent in place of the step's first page, if there is one.
    fn redirect<'a>(&'a self, _: &'a mut AuthContext) -> BoxFuture<'a, Result<Option<Response>, Error>> {
        Box::pin(async { Ok(None) })
    }

    /// Renders the step's page.
    fn page<'a>(
        &'a self,
        cx: &'a mut AuthContext,
        prompt: &'a Prompt,
        notice: Notice,
    ) -> BoxFuture<'a, Result<Response, Error>>;

    /// Checks the submitted form. `None` means that the flow goes on.
    fn verify<'a>(
        &'a self,
        cx: &'a mut AuthContext,
        prompt: &'a Prompt,
        form: &'a Fields,
    ) -> BoxFuture<'a, Result<Option<Response>, Error>>;
}

/// A way in which the engine treats an authenticator differently from others.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Property {
    /// It admits a user on purpose, although no credential was checked.
    Allows,
    /// It has no page, and is answered by opening an emailed link.
    AwaitsLink,
    /// It is the form that a reset or registration flow must begin with. Otherwise the sign-in page does not
    /// link to that flow.
    BeginsFlow,
    /// Its form can cancel the login.
    Cancellable,
    /// The condition `conditional-credential` counts it as a use of the password, as in Keycloak.
    CountsAsPassword,
    /// It always fails, so it is never chosen from among alternatives on the user's behalf.
    Denies,
    /// It looks for an existing account in a first broker login.
    FindsAccount,
    /// Its configuration can let some users skip it.
    HasSkipRules,
    /// Its page does not offer another way.
    HidesAlternatives,
    /// It is not a way to sign in, and so is never offered under "try another way".
    NoAlternative,
    /// A password reset link answers it.
    PassedByResetLink,
    /// It is a whole registration form, with events of its own.
    Registers,
    /// It lets the user change the profile of a first broker login.
    ReviewsProfile,
    /// Its form also accepts a passkey.
    TakesPasskey,
    /// It asks whether this browser may skip the second factor.
    TrustsDevice,
    /// It links an existing account because the identity provider says so, without further proof.
    TrustsProvider,
}

/// A step of the direct grant, which the token endpoint answers from the request's parameters.
struct DirectGrant;

impl Authenticate for DirectGrant {}

/// The implementation of an authenticator.
enum Registered {
    /// It has no form for a browser.
    Silent(&'static dyn Authenticate),
    /// A browser answers it.
    Interactive(&'static dyn Form),
}

fn registered(authenticator: Authenticator) -> Registered {
    use Authenticator as A;
    use Registered::{Interactive, Silent};

    match authenticator {
        A::AllowAccess => Silent(&allow_access::AllowAccess),
        A::ChooseUser => Interactive(&choose_user::ChooseUser),
        A::ConditionalEmailCode => Interactive(&conditional_email_code::ConditionalEmailCode),
        A::ConditionalOtpForm => Interactive(&conditional_otp_form::ConditionalOtpForm),
        A::Cookie => Silent(&cookie::Cookie),
        A::DenyAccess => Silent(&deny_access::DenyAccess),
        A::Direct(_) => Silent(&DirectGrant),
        A::EmailCode => Interactive(&email_code::EmailCode),
        A::EmailLink => Interactive(&email_link::EmailLink),
        A::HomeIdpDiscovery => Interactive(&home_idp_discovery::HomeIdpDiscovery),
        A::IdentityProviderRedirector => Silent(&redirector::Redirector),
        A::IdpAddOrganizationMember => Silent(&idp_add_organization_member::IdpAddOrganizationMember),
        A::IdpAutoLink => Silent(&idp_auto_link::IdpAutoLink),
        A::IdpConfirmLink => Interactive(&idp_confirm_link::IdpConfirmLink),
        A::IdpConfirmOverrideLink => Interactive(&idp_confirm_override_link::IdpConfirmOverrideLink),
        A::IdpCreateUser => Silent(&idp_create_user_if_unique::IdpCreateUserIfUnique),
        A::IdpDetectExistingUser => Silent(&idp_detect_existing_user::IdpDetectExistingUser),
        A::IdpEmailVerification => Interactive(&idp_email_verification::IdpEmailVerification),
        A::IdpReviewProfile => Interactive(&idp_review_profile::IdpReviewProfile),
        A::IdpUsernamePasswordForm => Interactive(&idp_username_password_form::IdpUsernamePasswordForm),
        A::LoginHook => Silent(&login_hook::LoginHook),
        A::MagicLink => Interactive(&magic_link::MagicLink),
        A::Organization => Interactive(&organization::OrganizationForm),
        A::OtpForm => Interactive(&otp_form::OtpForm),
        A::PasswordForm => Interactive(&password_form::PasswordForm),
        A::RecoveryCodeForm => Interactive(&recovery_code_form::RecoveryCodeForm),
        A::RegistrationForm => Interactive(&registration_form::RegistrationForm),
        A::ResetEmail => Interactive(&reset_email::ResetEmail),
        A::ResetOtp => Silent(&reset_otp::ResetOtp),
        A::ResetPassword => Silent(&reset_password::ResetPassword),
        A::RestrictClient => Silent(&restrict_client::RestrictClient),
        A::Script => Silent(&script::Script),
        A::SessionLimits => Silent(&session_limits::UserSessionLimits),
        A::SmsCode => Interactive(&sms_code::SmsCode),
        A::Spnego => Interactive(&spnego::Spnego),
        A::TrustDevice => Interactive(&trust_device::TrustDevice),
        A::UsernameForm => Interactive(&username_form::UsernameForm),
        A::UsernamePasswordForm => Interactive(&username_password_form::UsernamePasswordForm),
        A::WebAuthn | A::WebAuthnPasswordless => Interactive(&webauthn::WebAuthn),
        A::X509Form => Interactive(&x509_form::X509Form),
    }
}

/// The implementation of an authenticator.
pub(crate) fn of(authenticator: Authenticator) -> &'static dyn Authenticate {
    match registered(authenticator) {
        Registered::Silent(step) => step,
        Registered::Interactive(form) => form,
    }
}

/// The form of an authenticator, if a browser answers it.
pub(crate) fn form_of(authenticator: Authenticator) -> Option<&'static dyn Form> {
    match registered(authenticator) {
        Registered::Silent(_) => None,
        Registered::Interactive(form) => Some(form),
    }
}

impl Property {
    /// Whether a step has this property. `None` stands for an authenticator that is not implemented, and has
    /// no properties.
    pub(crate) fn of(self, authenticator: impl Into<Option<Authenticator>>) -> bool {
        authenticator.into().is_some_and(|authenticator| of(authenticator).properties().contains(&self))
    }
}

/// Whether a browser can answer this authenticator in the flow with this binding.
pub(crate) fn is_answerable(authenticator: Authenticator, binding: FlowBinding) -> bool {
    form_of(authenticator).is_some_and(|form| form.binding().is_none_or(|only| only == binding))
}

/// Whether this is the form that a flow with this binding must begin with.
pub(crate) fn begins(authenticator: Authenticator, binding: FlowBinding) -> bool {
    Property::BeginsFlow.of(authenticator) && is_answerable(authenticator, binding)
}

/// Checks the form of a step. `None` means that the flow goes on.
#[boxed_future]
pub(crate) async fn verify(
    cx: &mut AuthContext,
    prompt: &Prompt,
    form: &Fields,
) -> Result<Option<Response>, Error> {
    let Some(step) = form_of(prompt.authenticator) else { return Ok(None) };
    if Property::TakesPasskey.of(prompt.authenticator) && webauthn::passkey::is_posted(cx, form) {
        return webauthn::passkey::verify(cx, prompt, form).await;
    }

    step.verify(cx, prompt, form).await
}

#[cfg(test)]
mod tests {
    use keyraft_realm::flows::providers::{self, FlowProviderKind};

    use super::*;

    fn ids(keep: impl Fn(Authenticator) -> bool) -> Vec<&'static str> {
        let kept = providers::all()
            .filter(|row| matches!(row.kind, FlowProviderKind::Authenticator(step) if keep(step)));
        kept.map(|row| row.id).collect()
    }

    #[test]
    fn authenticator_properties_that_guard_accounts_belong_to_these_steps_only() {
        assert_eq!(
            ids(|step| begins(step, FlowBinding::ResetCredentials)),
            ["reset-credentials-choose-user"]
        );
        assert_eq!(ids(|step| begins(step, FlowBinding::Registration)), ["registration-page-form"]);
        assert_eq!(ids(|step| Property::TrustsProvider.of(step)), ["idp-auto-link"]);
        assert_eq!(
            ids(|step| Property::TrustsDevice.of(step)),
            ["keyraft-trust-device", "trusted-device-authenticator"]
        );
        assert_eq!(
            ids(|step| Property::FindsAccount.of(step)),
            ["idp-detect-existing-broker-user", "idp-create-user-if-unique"]
        );
    }
}
