//! Integration tests of the replicated state, with real files and sockets. One binary, so that it is linked once.

#![expect(clippy::unwrap_used, unreachable_pub, reason = "test helpers")]

mod common;
mod epochs;
mod members;
mod network;
mod parallel;
#[path = "../../../../tests/harness/ports.rs"]
mod ports;
mod snapshots;
mod survival;
#[path = "../../../../tests/harness/wait.rs"]
#[expect(dead_code, reason = "the end-to-end harness uses all of this module")]
mod wait;

use ports::free_port;
use wait::{eventually, not_yet};
