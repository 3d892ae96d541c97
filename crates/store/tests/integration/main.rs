//! Integration tests of the store, on every available database. One binary, so that it is linked once.

mod backup;
mod batches;
mod bounds;
mod catalog;
mod cockroach;
#[path = "../../../../tests/harness/fault_proxy.rs"]
#[expect(unreachable_pub, reason = "the end-to-end harness exports this module")]
mod fault_proxy;
mod faults;
mod invitations;
mod layout;
mod migrated_sessions;
mod migrations;
mod plans;
mod pool_limit;
mod resource_servers;
mod rows;
mod server;
mod sessions;
mod shared_poll;
#[path = "../../../../tests/harness/skip.rs"]
#[expect(unreachable_pub, reason = "the end-to-end harness exports this module")]
mod skip;
mod statements;
mod support;
mod table_sizes;
mod user_deletion;
mod user_jobs;
#[path = "../../../../tests/harness/wait.rs"]
#[expect(dead_code, unreachable_pub, reason = "the end-to-end harness exports this module")]
mod wait;
mod webhook_messages;
mod workflows;

use wait::{Wait, eventually, not_yet};
