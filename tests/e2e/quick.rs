//! The quick tier of the end-to-end suite: the modules of `main.rs`, without the tests marked `#[crate::ci_test]`.

#![allow(unused, reason = "some helpers and imports serve only the tests that are left out")]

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

use keyraft_macros::omit as ci_test;
use support::server::{fresh_keyraft, in_process, keyraft};
