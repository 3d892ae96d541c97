//! The Keyraft binary.

use std::process::ExitCode;

use include_dir::{Dir, include_dir};

// The allocator's settings are in `.cargo/config.toml`.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

// Embedded here, so that an edit of the manual recompiles only this file. Cargo notices a new page by its line in
// `SUMMARY.md`.
static MANUAL: Dir<'static> = include_dir!("$CARGO_MANIFEST_DIR/../../docs");

fn main() -> ExitCode {
    keyraft::run(&MANUAL)
}
