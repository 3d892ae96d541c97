//! The configuration of required actions.

use super::{Kind, Literal, Number, Setting, declare};

declare!(
    pub const MAX_AUTH_AGE: Setting<i64> = Setting::number("max_auth_age", "Maximum Age of Authentication")
        .help(
            "Configures the duration in seconds this action can be used after the last authentication \
             before the user is required to re-authenticate. This parameter is used just in the context of \
             AIA when the kc_action parameter is available in the request, which is for instance when \
             user himself updates his password in the account console.",
        )
        .kind(Kind::String)
        .initial_json(Literal::Number(300))
        .or(300);
    pub const EMAIL_RESEND_COOLDOWN_SECONDS: Setting<i64> =
        Setting::number("emailResendCooldownSeconds", "Cooldown Between Email Resend (seconds)")
            .help("Minimum delay in seconds before another email verification email can be sent.")
            .kind(Kind::String)
            .initial("30")
            .within(0, u32::MAX as i64)
            .or(30);
    pub const ADD_RECOVERY_CODES: Setting<bool> = Setting::flag("add-recovery-codes", "Add Recovery Codes")
        .help(
            "If this option is enabled, the user will be required to configure recovery codes following \
             the OTP configuration.\nIf the user already has recovery codes configured, Keycloak will not \
             ask for setting them up.\nAs a prerequisite, enable the recovery codes required action and \
             enable recovery codes in your authentication flow.",
        )
        .initial_json(Literal::Bool(false));
    pub const VERIFY_EMAIL: Setting<bool> = Setting::flag("verifyEmail", "Force Email Verification")
        .help(
            "If enabled, the user will be forced to verify the email regardless if email verification is \
             enabled at the realm level or not. Otherwise, verification will be based on the realm level \
             setting.",
        )
        .initial_json(Literal::Bool(false));
    pub const WARNING_THRESHOLD: Number = Setting::number("warning_threshold", "Warning Threshold")
        .help(
            "When user has smaller amount of remaining recovery codes on his account than the value \
             configured here, account console will show warning to the user, which will recommend him to \
             setup new set of recovery codes.",
        )
        .initial_json(Literal::Number(4))
        .at_least(0);
);
