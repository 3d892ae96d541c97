//! The Keyraft binary.

use std::process::ExitCode;

// The allocator's settings are in `.cargo/config.toml`.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    keyraft::run()
}
