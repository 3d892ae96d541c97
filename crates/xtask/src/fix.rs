//! Applies the fixes that need no judgement.

use anyhow::Result;

use crate::{
    command::{self, cargo},
    settings_reference,
};

/// Applies clippy's suggestions, formats, and regenerates the reference in `docs/reference/configuration.md`.
pub(crate) fn run() -> Result<()> {
    command::run(&mut cargo([
        "clippy",
        "--workspace",
        "--all-targets",
        "--fix",
        "--allow-dirty",
        "--allow-staged",
    ]))?;
    command::run(&mut cargo(["fmt", "--all"]))?;
    settings_reference::refresh()
}
