//! Checks that the dependency list of this package is complete; see its `Cargo.toml`.

use std::{collections::BTreeSet, process::Command};

/// Each package that `cargo tree` shows for the selection, with its features.
fn packages(selection: &[&str]) -> BTreeSet<String> {
    let mut tree = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    tree.args(["tree", "--locked", "--prefix", "none", "--format", "{p} [{f}]"]).args(selection);
    let output = tree.current_dir(keyraft_harness::folder().join("..")).output().expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn this_package_alone_selects_the_features_of_cargo_run() {
    let run = packages(&["--edges", "normal,build"]);
    let alone = packages(&["--package", env!("CARGO_PKG_NAME"), "--edges", "normal,build"]);

    // An empty line separates the trees of several packages.
    let built_twice: Vec<_> = run.difference(&alone).filter(|line| !line.is_empty()).collect();
    assert!(built_twice.is_empty(), "{built_twice:#?}");
}

#[test]
fn cargo_run_and_the_tests_use_the_same_features() {
    let run = packages(&["--edges", "normal,build"]);
    let tests = packages(&["--workspace", "--edges", "normal,build,dev"]);

    assert!(run.iter().any(|package| package.starts_with("tokio v")), "{run:#?}");
    let built_twice: Vec<_> = run.difference(&tests).collect();
    assert!(built_twice.is_empty(), "add what enables their other features to Cargo.toml: {built_twice:#?}");
}
