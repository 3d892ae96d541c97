//! Integration tests of `core`, `management` and `transfer`, with a real store and cluster.
//!
//! They are here because this crate creates realms, and in one binary so that it is linked once.

mod audit;
mod branding_images;
mod cut_off;
mod declarations;
mod deletion;
mod end_dates;
mod entities;
mod events;
mod exports;
mod jobs;
#[path = "../../../../tests/fixtures/leaves.rs"]
mod leaves;
mod permissions;
mod races;
mod realm_updates;
mod realms;
mod resource_servers;
mod revisions;
mod rows;
mod saml_providers;
mod settings;
#[path = "../../../../tests/harness/skip.rs"]
#[expect(unreachable_pub, reason = "the end-to-end harness exports this module")]
mod skip;
#[path = "../../../../tests/fixtures/sources.rs"]
mod sources;
mod support;
#[path = "../../../../tests/harness/wait.rs"]
#[expect(dead_code, unreachable_pub, reason = "the end-to-end harness exports this module")]
mod wait;

use wait::{Wait, eventually, not_yet};
