//! The end-to-end suite: the binary over HTTP, one file per feature.
//!
//! Every test has a server to itself, creates its own realms and uses only public interfaces. With `KEYRAFT_TEST_URL` the
//! tests run against another server, such as Keycloak, to confirm their expectations. Tests of the binary itself
//! (`starting`, `transfer`) are skipped then.

#![expect(clippy::disallowed_methods, reason = "tests may block their threads")]

mod abuse_limits;
mod account;
mod actions;
mod addresses;
mod admin;
mod admin_tools;
mod applications;
mod apply;
mod authority;
mod back_channel;
mod bad_rows;
mod client_jwts;
mod client_policies;
mod code;
mod commands;
mod conditions;
mod connection_timeouts;
mod consent;
mod crash;
mod database_settings;
mod device;
mod discovery;
mod distance;
mod docs;
mod doors;
mod eligibility;
mod escalation;
mod events;
mod exchange;
mod factors;
mod flow_engine;
mod flows;
mod foreign;
mod forge;
mod formats;
mod front_channel;
mod grants;
mod hashes;
mod ids;
mod import_migrations;
mod invitations;
mod keys;
#[path = "../fixtures/leaves.rs"]
mod leaves;
mod lies;
mod lifespans;
mod limits;
mod login;
mod loops;
mod mail;
mod mail_wires;
mod mappers;
mod matrix;
mod names;
mod offline;
mod organizations;
mod original;
mod outage;
mod outbound;
mod password_blacklist;
mod pgbouncer;
mod policy;
mod possession;
mod protection;
mod races;
mod realm_files;
mod realm_list;
mod redirects;
mod refresh;
mod refusals;
mod registering;
mod registration;
mod released;
mod request_ids;
mod reset_links;
mod sameness;
mod service_accounts;
mod settings;
mod shop;
mod sign_out;
mod stale;
mod starting;
mod startup_options;
mod step_up;
mod sweeps;
mod traces;
mod transfer;
mod user_profile;
mod verifier;
mod walks;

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
