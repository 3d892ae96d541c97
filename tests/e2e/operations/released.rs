//! Fails when something that a release offered is gone. The lists are in `tests/fixtures/released`.
//!
//! Additions never fail. With `KEYRAFT_TEST_RELEASE=append` the tests add what is new to the lists.

mod chart;
mod command_line;
mod distribution;
mod login_steps;
mod metrics;
mod routes;

use std::{collections::BTreeSet, fmt::Write as _, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use aws_lc_rs::digest::{SHA256, digest};
use keyraft_harness::folder;

const BINARY: &str = env!("CARGO_BIN_EXE_keyraft");

/// A path relative to the root of the repository.
fn in_repository(path: &str) -> PathBuf {
    folder().join("..").join(path)
}

/// A file of released items, one on each line.
struct List {
    name: &'static str,
    items: Vec<String>,
}

impl List {
    fn read(name: &'static str) -> Result<Self> {
        let text = std::fs::read_to_string(Self::path(name)).with_context(|| format!("reading {name}"))?;
        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let items: Vec<_> = lines.map(str::to_owned).collect();
        ensure!(!items.is_empty(), "{name} lists nothing");
        Ok(Self { name, items })
    }

    fn path(name: &str) -> PathBuf {
        folder().join("fixtures/released").join(name)
    }

    /// Appends the items that the file lacks, if a release is being recorded.
    fn append(&mut self, current: impl FnOnce(&Self) -> Result<BTreeSet<String>>) -> Result<()> {
        if !std::env::var("KEYRAFT_TEST_RELEASE").is_ok_and(|mode| mode == "append") {
            return Ok(());
        }
        let mut text = std::fs::read_to_string(Self::path(self.name))?;
        for item in current(self)? {
            if !self.items.contains(&item) {
                writeln!(text, "{item}")?;
                self.items.push(item);
            }
        }
        Ok(std::fs::write(Self::path(self.name), text)?)
    }

    /// Fails if an item is not among the current ones.
    fn require_all_in(&mut self, current: &BTreeSet<String>) -> Result<()> {
        self.append(|_| Ok(current.clone()))?;
        self.require_none_missing(&self.missing_from(current))
    }

    fn missing_from(&self, current: &BTreeSet<String>) -> Vec<String> {
        self.items.iter().filter(|item| !current.contains(*item)).cloned().collect()
    }

    fn require_none_missing(&self, missing: &[String]) -> Result<()> {
        let name = self.name;
        let lines = missing.join("\n  ");
        ensure!(
            missing.is_empty(),
            "released, but gone or changed (tests/fixtures/released/{name}):\n  {lines}"
        );
        Ok(())
    }
}

/// A database knows a step by its number alone, so an edit would never reach databases that ran it.
#[crate::ci_test]
fn released_migrations_keep_their_checksums() -> Result<()> {
    let mut current = BTreeSet::new();
    for entry in std::fs::read_dir(in_repository("migrations"))? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == "sql") {
            let mut line = String::new();
            for byte in digest(&SHA256, &std::fs::read(entry.path())?).as_ref() {
                write!(line, "{byte:02x}")?;
            }
            current.insert(format!("{} {line}", entry.file_name().display()));
        }
    }
    List::read("migrations.txt")?.require_all_in(&current)
}
