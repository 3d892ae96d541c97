//! Keycloak's required actions.
//!
//! One that refuses does so when a login is due to run it. One that is not listed refuses every login while it is
//! enabled, because its provider could make itself due for any user.

use super::Provider;
use crate::support::{
    Keys,
    Support::{Harmless, Run},
};

const MAX_AGE: Keys = &[("max_auth_age", Run)];

/// The required actions.
pub const ACTIONS: &[Provider] = &[
    Provider::run(
        "CONFIGURE_TOTP",
        &[
            MAX_AGE,
            &[("add-recovery-codes", Harmless("users get no recovery codes, so only their OTP works"))],
        ],
    ),
    Provider::run("TERMS_AND_CONDITIONS", &[MAX_AGE]),
    Provider::run("UPDATE_PASSWORD", &[MAX_AGE]),
    Provider::run("UPDATE_PROFILE", &[MAX_AGE]),
    Provider::run("VERIFY_EMAIL", &[MAX_AGE, &[("emailResendCooldownSeconds", Run)]]),
    Provider::run("VERIFY_PROFILE", &[MAX_AGE]),
    Provider::refuses("CONFIGURE_RECOVERY_AUTHN_CODES"),
    Provider::refuses("UPDATE_EMAIL"),
    Provider::refuses("delete_account"),
    Provider::refuses("delete_credential"),
    Provider::refuses("idp_link"),
    Provider::refuses("update_user_locale"),
    Provider::refuses("webauthn-register"),
    Provider::refuses("webauthn-register-passwordless"),
];
