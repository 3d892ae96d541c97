//! Authenticates users and keeps their sessions, for every protocol.

pub mod abuse_limits;
pub mod action_tokens;
pub mod attempts;
pub mod client_access;
pub mod conditional_otp;
pub mod conditions;
pub mod consent_screen;
pub mod credential_check;
pub(crate) mod devices;
pub mod eligibility;
pub mod email_challenge;
pub mod forward_auth;
pub(crate) mod hotp_counters;
pub mod logout;
pub mod passwords;
pub mod persistent_names;
pub mod recovery_codes;
pub mod registration;
pub mod sessions;
pub(crate) mod sign_ins;
pub(crate) mod timing_equalization;
pub mod trusted_devices;
pub mod webauthn_keys;
pub mod x509;
