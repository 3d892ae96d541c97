//! Integration tests of the replicated state, with real files and sockets. One binary, so that it is linked once.

#![expect(clippy::unwrap_used, unreachable_pub, reason = "test helpers")]

mod common;
mod epochs;
mod members;
mod network;
mod parallel;
mod survival;
