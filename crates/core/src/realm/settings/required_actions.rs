//! Keycloak's required actions.
//!
//! One that refuses does so when a login is due to run it. An enabled one that is not listed refuses only the users who
//! have it, and is never triggered for others; see [`crate::realm::required_actions::unknown_providers`].

use keyraft_model::action_id;

use super::Provider;
use crate::realm::support::{Keys, Support::Run};

const MAX_AGE: Keys = &[("max_auth_age", Run)];

/// The required actions.
pub const ACTIONS: &[Provider] = &[
    Provider::run(action_id::CONFIGURE_TOTP, &[MAX_AGE, &[("add-recovery-codes", Run)]]),
    Provider::run(action_id::TERMS_AND_CONDITIONS, &[MAX_AGE]),
    Provider::run(action_id::UPDATE_PASSWORD, &[MAX_AGE]),
    Provider::run(action_id::UPDATE_PROFILE, &[MAX_AGE]),
    Provider::run(action_id::VERIFY_EMAIL, &[MAX_AGE, &[("emailResendCooldownSeconds", Run)]]),
    Provider::run(action_id::VERIFY_PROFILE, &[MAX_AGE]),
    Provider::run(action_id::CONFIGURE_RECOVERY_CODES, &[&[("warning_threshold", Run)], MAX_AGE]),
    Provider::run(
        action_id::UPDATE_EMAIL,
        &[MAX_AGE, &[("verifyEmail", Run), ("emailResendCooldownSeconds", Run)]],
    ),
    Provider::run(action_id::DELETE_ACCOUNT, &[]),
    Provider::run(action_id::DELETE_CREDENTIAL, &[MAX_AGE]),
    Provider::run(action_id::IDP_LINK, &[MAX_AGE]),
    Provider::run(action_id::UPDATE_USER_LOCALE, &[MAX_AGE]),
    Provider::run(action_id::WEBAUTHN_REGISTER, &[MAX_AGE]),
    Provider::run(action_id::WEBAUTHN_REGISTER_PASSWORDLESS, &[MAX_AGE]),
];
