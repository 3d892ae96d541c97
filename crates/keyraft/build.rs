//! Finds the commit that `keyraft --version` names.

use std::{env, path::Path, process::Command};

/// Names the commit of a source tree that has no Git history, as in the image's build.
const VARIABLE: &str = "SOURCE_COMMIT";

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let commit = env::var(VARIABLE).ok().filter(|commit| !commit.is_empty()).or_else(checked_out);
    println!("cargo::rustc-env=BUILT_FROM={:.12}", commit.as_deref().unwrap_or("unknown"));
}

fn checked_out() -> Option<String> {
    let commit = rev_parse(&["--verify", "HEAD"])?;
    let branch = rev_parse(&["--symbolic-full-name", "HEAD"])?;
    for name in ["HEAD", "logs/HEAD", &branch] {
        // Cargo would treat a missing file as changed in every build.
        if let Some(file) = rev_parse(&["--git-path", name]).filter(|file| Path::new(file).exists()) {
            println!("cargo::rerun-if-changed={file}");
        }
    }
    Some(commit)
}

/// Asks the workspace's own repository, never one that merely contains the workspace.
fn rev_parse(arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").args(["--git-dir=../../.git", "rev-parse"]).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
