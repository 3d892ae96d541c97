//! Builds the test programs with Cargo and lists their tests.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result};
use serde_json::Value;

use super::{
    suites::{Part, Suite},
    tiers::{Tier, Tiers},
};
use crate::command::{self, print_line, root, shown};

/// A compiled test program.
#[derive(Debug)]
pub(super) struct Program {
    executable: PathBuf,
    /// The folder of its package.
    package: PathBuf,
    /// The name of its test target; `None` for the tests inside a library or binary.
    target: Option<String>,
}

impl Program {
    /// Builds the programs of all parts with one command, so that Cargo keeps every core busy.
    pub(super) fn build(plan: &[(&Part, Tier)], tiers: &Tiers) -> Result<Vec<Self>> {
        let selection = selection(plan, tiers)?;
        if selection.is_empty() {
            return Ok(Vec::new());
        }
        let mut cargo = command::test(["--no-run"]);
        print_line(&format!("$ {}", shown(cargo.args(selection))));
        let messages =
            command::output(cargo.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit()))?;
        let mut programs: Vec<Self> = messages.lines().filter_map(Self::of_message).collect();
        programs.sort_by_key(Self::prefix);
        Ok(programs)
    }

    fn of_message(line: &str) -> Option<Self> {
        let message =
            serde_json::from_str::<Value>(line).ok().filter(|message| message["profile"]["test"] == true)?;
        let target = &message["target"];
        Some(Self {
            executable: message["executable"].as_str()?.into(),
            package: Path::new(message["manifest_path"].as_str()?).parent()?.to_owned(),
            target: target["name"].as_str().filter(|_| target["kind"][0] == "test").map(str::to_owned),
        })
    }

    pub(super) fn is_target(&self, name: &str) -> bool {
        self.target.as_deref() == Some(name)
    }

    pub(super) fn belongs_to(&self, part: &Part) -> bool {
        let has_crate = part.suite != Suite::Unit || part.has_all_crates() || self.package.ends_with("store");
        has_crate
            && self.target.as_deref().map_or(part.has_all_crates(), |target| part.targets().contains(&target))
    }

    /// Returns the prefix that tells its tests from those of other crates: `store::` or `store::integration::`.
    pub(super) fn prefix(&self) -> String {
        let package = self.package.file_name().unwrap_or_default().to_string_lossy();
        self.target.as_ref().map_or_else(|| format!("{package}::"), |target| format!("{package}::{target}::"))
    }

    /// Returns the command that runs it as Cargo would.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.package).env("CARGO_MANIFEST_DIR", &self.package);
        command
    }

    /// Returns the names of its tests.
    pub(super) fn list(&self) -> Result<Vec<String>> {
        let list = command::output(self.command().args(["--list", "--format=terse"]))?;
        Ok(list.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }
}

/// Returns the arguments of `cargo test --workspace` that select the programs of a plan.
fn selection(plan: &[(&Part, Tier)], tiers: &Tiers) -> Result<BTreeSet<String>> {
    let mut arguments = BTreeSet::new();
    for &(part, tier) in plan {
        if let Some(target) = tiers.of(part).reduced_target(tier) {
            arguments.insert(format!("--test={target}"));
        } else {
            arguments.extend(part.targets().iter().map(|target| format!("--test={target}")));
        }
        if part.has_all_crates() {
            arguments.extend(["--lib", "--bins"].map(str::to_owned));
        }
        for folder in tiers.of(part).unbuilt_crates(tier) {
            if folder == "features" {
                // While this package is selected, excluding another changes the features of no library.
                arguments.remove("--test=features");
            } else {
                arguments.insert(format!("--exclude={}", package_name(folder)?));
            }
        }
    }
    Ok(arguments)
}

/// Returns the name of the package in a folder of `crates` or `tests`.
fn package_name(folder: &str) -> Result<String> {
    let read = |parent: &str| std::fs::read_to_string(root().join(parent).join(folder).join("Cargo.toml"));
    let text =
        read("crates").or_else(|_| read("tests")).with_context(|| format!("{folder} is not a crate"))?;
    let manifest: toml::Table = text.parse()?;
    let name = manifest.get("package").and_then(|package| package.get("name")?.as_str());
    name.map(str::to_owned).with_context(|| format!("the manifest of {folder} has no package name"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::Options;

    fn arguments(options: &Options) -> BTreeSet<String> {
        let tiers = Tiers::read().unwrap();
        selection(&options.plan(&tiers), &tiers).unwrap()
    }

    #[test]
    fn only_the_quick_tier_leaves_crates_out() {
        let quick = arguments(&Options::default());
        let ci = arguments(&Options { ci: true, ..Options::default() });

        assert!(quick.contains("--exclude=keyraft-console") && quick.contains("--exclude=bench"));
        assert!(!quick.iter().any(|argument| argument.contains("features")), "{quick:?}");
        assert!(!ci.iter().any(|argument| argument.starts_with("--exclude")), "{ci:?}");
        assert!(ci.contains("--test=features"));
    }

    #[test]
    fn each_tier_builds_one_of_the_two_e2e_targets() {
        let quick = arguments(&Options::default());
        let ci = arguments(&Options { ci: true, ..Options::default() });

        assert!(quick.contains("--test=e2e-quick") && !quick.contains("--test=e2e"), "{quick:?}");
        assert!(ci.contains("--test=e2e") && !ci.contains("--test=e2e-quick"), "{ci:?}");
    }
}
