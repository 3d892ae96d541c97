//! Checks of this crate's source. The tests that need a realm are in `transfer`, which creates realms.

mod layers;
#[path = "../../../../tests/fixtures/sources.rs"]
mod sources;
