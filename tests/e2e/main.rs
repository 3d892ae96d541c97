//! The end-to-end suite: the binary over HTTP, one file per feature.
//!
//! Every test has a server to itself, creates its own realms and uses only public interfaces. With `KEYRAFT_TEST_URL` the
//! tests run against another server, such as Keycloak, to confirm their expectations. Tests of the binary itself
//! (`starting`, `transfer`) are skipped then.

#![expect(clippy::disallowed_methods, reason = "tests may block their threads")]

mod abuse_limits;
mod account;
mod account_pages;
mod actions;
mod addresses;
mod admin;
mod admin_tools;
mod applications;
mod apply;
mod authorization;
mod back_channel;
mod bad_rows;
mod brokering;
mod ciba;
mod client_jwts;
mod client_policies;
mod client_registration;
mod code;
mod commands;
mod conditions;
mod connection_timeouts;
mod consent;
mod console;
mod crash;
mod database_settings;
mod device;
mod directory;
mod discovery;
mod distance;
mod docs;
mod dpop;
mod early_responses;
mod eligibility;
mod encryption;
mod enumeration;
mod escalation;
mod events;
mod exchange;
mod export_to_keycloak;
mod factors;
mod flow_cycles;
mod flow_engine;
mod flows;
mod footprint;
mod foreign;
mod forge;
mod forgeries;
mod formats;
mod forward_auth;
mod front_channel;
mod grants;
mod hashes;
mod hostnames;
mod ids;
mod import_migrations;
mod imported_hashes;
mod invitations;
mod jwt_grant;
mod keys;
#[path = "../fixtures/leaves.rs"]
mod leaves;
mod legacy_exchange;
mod lifespans;
mod limits;
mod login;
mod mail;
mod mappers;
mod matrix;
mod metadata_documents;
mod mtls;
mod offline;
mod organizations;
mod outage;
mod outbound;
mod parameterized_scopes;
mod passkeys;
mod password_blacklist;
mod permissions;
mod pgbouncer;
mod policy;
mod protection;
mod races;
mod realm_files;
mod realm_list;
mod redirects;
mod refresh;
mod registration;
mod released;
mod request_ids;
mod requested_claims;
mod required_actions;
mod reset_links;
mod saml;
mod self_registered;
mod service_accounts;
mod settings;
mod shop;
mod sign_out;
mod smtp;
mod smtp_oauth;
mod stale;
mod starting;
mod startup_options;
mod step_up;
mod themes;
mod token_confusion;
mod traces;
mod transfer;
mod unauthorized;
mod user_profile;
mod verifier;
mod webhooks;

use anyhow::Result;
use keyraft_harness::Keyraft;

/// A server that this test has to itself, usually taken over from a finished test.
async fn keyraft() -> Result<Keyraft> {
    Keyraft::reuse(env!("CARGO_BIN_EXE_keyraft")).await
}

/// A newly started server that generates its realms' keys itself.
async fn fresh_keyraft() -> Result<Keyraft> {
    Keyraft::start(env!("CARGO_BIN_EXE_keyraft")).await
}
