//! Signing in with a browser: flows, factors, registration and themes.

pub(crate) mod conditional_second_factor;
pub(crate) mod consent;
pub(crate) mod flow_cycles;
pub(crate) mod flow_engine;
pub(crate) mod hooks;
pub(crate) mod hotp_and_username_first;
pub(crate) mod international_input;
pub(crate) mod mishaps;
pub(crate) mod page;
pub(crate) mod passkeys;
pub(crate) mod registration;
pub(crate) mod required_actions;
pub(crate) mod second_factor;
pub(crate) mod select_account;
pub(crate) mod stale_forms;
pub(crate) mod step_up;
pub(crate) mod themes;
pub(crate) mod unimplemented_steps;
pub(crate) mod x509;
