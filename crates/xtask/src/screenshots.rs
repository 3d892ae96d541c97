//! `cargo xtask screenshots`: retakes the images in `docs/images` with the program in `tests/screenshots`.

use std::process::Command;

use anyhow::{Error, Result};

use crate::{
    command::{self, cargo, root, target},
    needs,
};

/// Builds the server and takes the screenshots in Chromium.
pub(crate) fn run() -> Result<()> {
    needs::CHROMIUM.ensure_installed().map_err(Error::msg)?;
    command::run(&mut cargo(["build", "--workspace", "--bin", "keyraft", "--example", "screenshots"]))?;
    let built = target().join("debug");
    let mut program = Command::new(built.join("examples/screenshots"));
    command::run(program.arg(built.join("keyraft")).arg(root().join("docs/images")))
}
