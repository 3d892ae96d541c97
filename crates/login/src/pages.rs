//! The templates of the login pages and their data.
//!
//! A page is a struct that a handler fills, and a template in `web/templates/login/`. Pages contain no logic: the flow
//! decides which page, links and errors appear. Names and ids of forms, fields and buttons are Keycloak's, because
//! scripts and test suites post these forms. Every page works without JavaScript, fits in 2.5 KB and has "Error:" in
//! its title after an error. Its [`LoginPage`](keyraft_web::LoginPage) implementation gives the same data to a theme.

mod configure_totp;
mod confirm_deletion;
mod confirm_link;
mod consent;
mod device;
mod email_sign_in;
mod first_login;
mod interrupted;
mod link_provider;
mod negotiate;
mod not_admitted;
mod otp;
mod out_of_band;
mod profile_context;
mod qr;
mod recovery_codes;
mod registration;
mod reset_password;
mod samples;
mod select_account;
mod select_authenticator;
mod select_organization;
mod sign_in;
mod sign_in_context;
mod sign_out;
mod sms;
mod terms;
mod trust_device;
mod update_email;
mod update_password;
mod update_profile;
mod verify_email;
mod webauthn;
mod x509;

pub use configure_totp::ConfigureTotpPage;
pub use confirm_deletion::ConfirmDeletionPage;
pub use confirm_link::ConfirmLinkPage;
pub use consent::{ConsentPage, ConsentScope};
pub use device::DevicePage;
pub use email_sign_in::{EmailSignInPage, EmailTimes};
pub use first_login::{IdpConfirmPage, IdpLinkEmailPage, IdpReviewProfilePage};
pub use interrupted::{AlreadySignedInPage, ExpiredPage};
pub use link_provider::LinkProviderPage;
pub use negotiate::NegotiatePage;
pub use not_admitted::NotAdmittedPage;
pub use otp::{OtpCredential, OtpPage, wrong_otp};
pub use out_of_band::OutOfBandPage;
pub use qr::qr_code;
pub use recovery_codes::{ConfigureRecoveryCodesPage, RecoveryCodePage};
pub use registration::{NewPassword, RecaptchaWidget, RegistrationPage};
pub use reset_password::ResetPasswordPage;
pub use samples::{ClientSample, PageSet, render_samples};
pub use select_account::SelectAccountPage;
pub use select_authenticator::{Alternative, SelectAuthenticatorPage};
pub use select_organization::SelectOrganizationPage;
pub use sign_in::{
    PasswordPage, ProviderButton, Remember, UsernamePage, UsernamePasswordPage, wrong_credentials,
};
pub use sign_out::{ClientFrame, SignOutPage, SignedOutPage, SigningOutPage, signed_out};
pub use sms::{ConfigureSmsPage, SentSms, SmsCodePage};
pub use terms::TermsPage;
pub use trust_device::TrustDevicePage;
pub use update_email::UpdateEmailPage;
pub use update_password::{UpdatePasswordPage, password_rules};
pub use update_profile::{FieldGroup, FieldOption, ProfileControl, ProfileField, UpdateProfilePage};
pub use verify_email::VerifyEmailPage;
pub use webauthn::{Ceremony, WebAuthnErrorPage, WebAuthnPage, WebAuthnRegisterPage};
pub use x509::X509Page;

#[cfg(test)]
mod tests;
