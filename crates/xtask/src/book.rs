//! `cargo xtask book`: builds the manual as a static site with `mdbook`.

use std::process::Command;

use anyhow::{Context as _, Result};

use crate::command::{self, print_line, root, target};

/// Writes the site to `book` in the target folder.
pub(crate) fn run() -> Result<()> {
    command::output(Command::new("mdbook").arg("--version"))
        .context("install mdBook 0.5, for example with `cargo install --locked mdbook`")?;
    let site = target().join("book");
    command::run(Command::new("mdbook").arg("build").arg(root()).arg("--dest-dir").arg(&site))?;
    print_line(&format!("open {}", site.join("index.html").display()));
    Ok(())
}
