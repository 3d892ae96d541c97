//! The end-to-end suite: the server over HTTP, with a folder for each subject and a file for each feature.
//!
//! Every test has a server to itself, creates its own realms and uses only public interfaces. With `KEYRAFT_TEST_URL` the
//! tests run against another server, such as Keycloak, to confirm their expectations. Tests of the binary itself
//! (`operations::start_and_stop`, `transfer::import_export`) are skipped then.

#![expect(clippy::disallowed_methods, reason = "tests may block their threads")]

mod account;
mod admin;
mod apply;
mod console;
mod federation;
mod login;
mod oidc;
mod operations;
mod organizations;
mod security;
mod storage;
mod support;
mod tokens;
mod transfer;

use keyraft_macros::ci_test;
use support::server::{fresh_keyraft, in_process, keyraft};
