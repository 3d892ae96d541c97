//! `cargo xtask keycloak-release`: lists what a Keycloak release adds, changes and removes.

mod artifacts;
mod change_logs;
mod features;
mod inventory;
mod migrators;
mod providers;
mod representations;
mod shapes;
mod version;

use std::{collections::BTreeSet, path::Path};

use anyhow::{Context as _, Result, anyhow, ensure};

use self::{artifacts::Release, inventory::Inventory, version::Version};
use crate::{command::print_line, needs};

/// The releases to compare.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The Keycloak release, such as 26.8.2.
    version: Version,
    /// The release to compare it with (default: the one that Keyraft follows).
    #[arg(long, value_name = "VERSION")]
    from: Option<Version>,
}

/// A part of the report.
struct Section {
    title: &'static str,
    /// Their inventories are merged, so an item that moves between them is no change.
    artifacts: &'static [&'static str],
    /// Reads the folder of an unpacked artifact.
    read: fn(&Path) -> Result<Inventory>,
}

const SECTIONS: [Section; 5] = [
    Section { title: "Representations", artifacts: &["keycloak-core"], read: representations::read },
    Section { title: "Features", artifacts: &["keycloak-common"], read: features::read },
    Section { title: "Database change logs", artifacts: &["keycloak-model-jpa"], read: change_logs::read },
    Section {
        title: "Realm migrators",
        artifacts: &["keycloak-model-storage-private"],
        read: migrators::read,
    },
    Section {
        title: "Provider factories",
        artifacts: &[
            "keycloak-services",
            "keycloak-server-spi-private",
            "keycloak-model-jpa",
            "keycloak-model-storage-private",
            "keycloak-authz-policy-common",
            "keycloak-ldap-federation",
            "keycloak-kerberos-federation",
        ],
        read: providers::read,
    },
];

/// Downloads both releases and prints the report.
pub(crate) fn run(options: &Options) -> Result<()> {
    let from = options.from.map_or_else(Version::followed, Ok)?;
    needs::JDK.ensure_installed().map_err(|missing| anyhow!(missing))?;
    let artifacts: BTreeSet<_> = SECTIONS.iter().flat_map(|section| section.artifacts).copied().collect();
    let new = Release::download(options.version, artifacts)?;
    let old = Release::download(from, new.folders.keys().copied())?;

    print_line(&format!("Keycloak {from} to {}: + added, ~ changed, - removed", new.version));
    for section in &SECTIONS {
        print_line(&format!("\n{}", section.title));
        for line in section.lines(&old, &new)? {
            print_line(&format!("  {line}"));
        }
    }
    Ok(())
}

impl Section {
    /// Compares the artifacts that both releases have, and names the others.
    fn lines(&self, old: &Release, new: &Release) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        let mut compared = Vec::new();
        for &artifact in self.artifacts {
            match [new, old].into_iter().find(|release| !release.folders.contains_key(artifact)) {
                Some(release) => lines.push(format!("not available: {artifact} {}", release.version)),
                None => compared.push(artifact),
            }
        }
        if !compared.is_empty() {
            let changes =
                inventory::compare(&self.inventory(old, &compared)?, &self.inventory(new, &compared)?);
            if changes.is_empty() {
                lines.push(format!("no changes in {}", compared.join(", ")));
            }
            lines.extend(changes);
        }
        Ok(lines)
    }

    fn inventory(&self, release: &Release, artifacts: &[&str]) -> Result<Inventory> {
        let mut merged = Inventory::new();
        for &artifact in artifacts {
            let name = format!("{artifact} {}", release.version);
            let items =
                (self.read)(&release.folders[artifact]).with_context(|| format!("cannot read {name}"))?;
            // A release that keeps them elsewhere must not look as if it had removed them all.
            ensure!(!items.is_empty(), "found no {} in {name}", self.title.to_lowercase());
            merged.extend(items);
        }
        Ok(merged)
    }
}

#[cfg(test)]
mod tests {
    use super::{inventory::Item, *};

    /// Reads a folder's name as its only item.
    const SECTION: Section = Section {
        title: "Names",
        artifacts: &["a", "b"],
        read: |folder| Ok(folder.iter().map(|name| (name.display().to_string(), Item::default())).collect()),
    };

    fn release(version: &str, folders: &[(&'static str, &str)]) -> Release {
        let folders = folders.iter().map(|&(artifact, folder)| (artifact, folder.into())).collect();
        Release { version: version.parse().unwrap(), folders }
    }

    #[test]
    fn unavailable_artifact_is_named_and_the_others_are_compared() {
        let old = release("1.0.0", &[("a", "x"), ("b", "y")]);
        let new = release("2.0.0", &[("b", "z")]);

        assert_eq!(SECTION.lines(&old, &new).unwrap(), ["not available: a 2.0.0", "+ z", "- y"]);
        assert_eq!(SECTION.lines(&new, &old).unwrap(), ["not available: a 2.0.0", "+ y", "- z"]);
        assert_eq!(
            SECTION.lines(&old, &release("2.0.0", &[])).unwrap(),
            ["not available: a 2.0.0", "not available: b 2.0.0"]
        );
    }

    #[test]
    fn item_that_moves_between_artifacts_is_no_change() {
        let old = release("1.0.0", &[("a", "x"), ("b", "y")]);
        let new = release("2.0.0", &[("a", "y"), ("b", "x")]);

        assert_eq!(SECTION.lines(&old, &new).unwrap(), ["no changes in a, b"]);
    }

    #[test]
    fn artifact_without_items_is_an_error() {
        let error = SECTION.lines(&release("1.0.0", &[("a", "x")]), &release("2.0.0", &[("a", "")]));

        assert_eq!(error.unwrap_err().to_string(), "found no names in a 2.0.0");
    }
}
