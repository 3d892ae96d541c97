//! The browser suite: tests of the pages in Chromium.
//!
//! Applications listen on 127.0.0.1 and the server is called localhost, so every login is cross-site: cookies and
//! content security policies that work only within one site fail. Tests check visible content, and check exact wording
//! only on Keyraft (`Keyraft::is_own`).

#![expect(
    clippy::disallowed_methods,
    reason = "tests read their files themselves; nothing here serves requests"
)]

mod account;
mod branding;
mod brokering;
mod client_access;
mod console;
mod email_sign_in;
mod enrolment;
mod every_page;
mod first_broker_login;
mod freemarker;
mod kerberos;
mod keycloakify;
mod linked_accounts;
mod no_dead_ends;
mod page;
mod passkeys;
mod recovery;
mod required_actions;
mod second_factors;
mod self_service;
mod session_iframe;
mod sign_in;
mod single_sign_on;
mod sms;
mod typing;
mod weight;
mod welcome;

/// The binary under test.
const KEYRAFT: &str = env!("CARGO_BIN_EXE_keyraft");
