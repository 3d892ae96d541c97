//! The version, and the files that are distributed with the binary.

use std::{fs, path::Path, process::Command};

use anyhow::{Result, ensure};
use keyraft_harness::Child;

use super::BINARY;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const VERSION: &str = env!("CARGO_PKG_VERSION");

fn keyraft(arguments: &[&str]) -> Result<String> {
    let output = Command::new(BINARY).env_clear().args(arguments).output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

#[crate::ci_test]
fn version_names_the_newest_recorded_storage_format() -> Result<()> {
    let is_recorded = |format: &u8| Path::new(&format!("{ROOT}/tests/fixtures/format-{format}")).exists();
    let format = (1..u8::MAX).take_while(is_recorded).count();
    let commit = env!("BUILT_FROM");

    assert_eq!(
        keyraft(&["--version"])?,
        format!("keyraft {VERSION} (commit {commit}, storage format {format})\n")
    );
    assert_eq!(keyraft(&["-V"])?, format!("keyraft {VERSION}\n"));
    Ok(())
}

#[crate::ci_test]
fn chart_image_and_changelog_have_the_version_of_the_binary() -> Result<()> {
    for (file, before) in [
        ("helm/keyraft/Chart.yaml", "\nversion: "),
        ("helm/keyraft/Chart.yaml", "\nappVersion: "),
        ("docker/compose.yaml", "image: keyraft:"),
        ("CHANGELOG.md", "\n## "),
    ] {
        let text = fs::read_to_string(format!("{ROOT}/{file}"))?.replace("\n## Unreleased", "");
        assert_eq!(
            text.split_once(before).and_then(|(_, rest)| rest.lines().next()),
            Some(VERSION),
            "{file}"
        );
    }
    Ok(())
}

#[crate::ci_test]
fn completions_and_man_pages_have_the_flags_of_settings() -> Result<()> {
    for shell in ["bash", "fish", "zsh"] {
        assert!(keyraft(&["tools", "completion", shell])?.contains("http-port"), "{shell}");
    }
    let folder = Child::folder("man")?;
    keyraft(&["tools", "man", &folder.join("man1").to_string_lossy()])?;
    assert!(fs::read_to_string(folder.join("man1/keyraft-start.1"))?.contains(r"http\-port"));
    Ok(fs::remove_dir_all(folder)?)
}
