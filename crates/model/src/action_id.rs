//! The provider ids of the required actions, which are also their default aliases.

/// Sets a new password.
pub const UPDATE_PASSWORD: &str = "UPDATE_PASSWORD";
/// Edits the profile.
pub const UPDATE_PROFILE: &str = "UPDATE_PROFILE";
/// Completes a profile that lacks a required attribute.
pub const VERIFY_PROFILE: &str = "VERIFY_PROFILE";
/// Verifies the email address.
pub const VERIFY_EMAIL: &str = "VERIFY_EMAIL";
/// Changes the email address.
pub const UPDATE_EMAIL: &str = "UPDATE_EMAIL";
/// Sets up an OTP credential.
pub const CONFIGURE_TOTP: &str = "CONFIGURE_TOTP";
/// Generates recovery codes.
pub const CONFIGURE_RECOVERY_CODES: &str = "CONFIGURE_RECOVERY_AUTHN_CODES";
/// Verifies a phone number for codes by SMS. Keycloak has no such action.
pub const CONFIGURE_SMS: &str = "keyraft-configure-sms";
/// Accepts the terms and conditions.
pub const TERMS_AND_CONDITIONS: &str = "TERMS_AND_CONDITIONS";
/// Registers a WebAuthn key as a second factor.
pub const WEBAUTHN_REGISTER: &str = "webauthn-register";
/// Registers a passkey.
pub const WEBAUTHN_REGISTER_PASSWORDLESS: &str = "webauthn-register-passwordless";
/// Deletes the account.
pub const DELETE_ACCOUNT: &str = "delete_account";
/// Deletes a credential.
pub const DELETE_CREDENTIAL: &str = "delete_credential";
/// Links an identity provider.
pub const IDP_LINK: &str = "idp_link";
/// Stores the locale that was chosen at login.
pub const UPDATE_USER_LOCALE: &str = "update_user_locale";
