//! The values of a credential's `type`. An imported credential can have any other value.

/// The current password.
pub const PASSWORD: &str = "password";
/// An earlier password that the password policy remembers.
pub const PASSWORD_HISTORY: &str = "password-history";
/// A TOTP or HOTP secret.
pub const OTP: &str = "otp";
/// A WebAuthn key that is a second factor.
pub const WEBAUTHN: &str = "webauthn";
/// A passkey.
pub const WEBAUTHN_PASSWORDLESS: &str = "webauthn-passwordless";
/// A set of recovery codes.
pub const RECOVERY_CODES: &str = "recovery-authn-codes";
/// A browser that may skip the second factor until it expires. Keycloak has no such type.
pub const TRUSTED_DEVICE: &str = "keyraft-trusted-device";

/// The types that count as a second factor.
pub const SECOND_FACTORS: [&str; 4] = [OTP, WEBAUTHN, WEBAUTHN_PASSWORDLESS, RECOVERY_CODES];

/// Whether logins use credentials of this type.
pub fn is_built(kind: &str) -> bool {
    [PASSWORD, PASSWORD_HISTORY, OTP, WEBAUTHN, WEBAUTHN_PASSWORDLESS, RECOVERY_CODES, TRUSTED_DEVICE]
        .contains(&kind)
}
