//! The part of the clients suite that uses the `keycloak` crate. `Cargo.toml` says why it is a program of its own.

#![expect(
    clippy::disallowed_methods,
    reason = "tests read their files themselves; nothing here serves requests"
)]

mod keycloak_crate;
mod recorder;

use anyhow::{Context as _, Result};

/// Returns the path of the binary under test, which Cargo tells only to the tests of the binary's own package.
fn server_binary() -> Result<String> {
    let test = std::env::current_exe()?;
    let binary = test.ancestors().map(|folder| folder.join("keyraft")).find(|path| path.is_file());
    Ok(binary.context("the server is not built; pass --workspace")?.display().to_string())
}
