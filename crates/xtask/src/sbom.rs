//! Generates the server's software bill of materials in `CycloneDX` format, for checking whether a vulnerability
//! affects an image.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use crate::command::{cargo, output, print_line};

/// Prints the SBOM.
pub(crate) fn run() -> Result<()> {
    print_line(&text()?);
    Ok(())
}

/// Returns the SBOM as JSON.
pub(crate) fn text() -> Result<String> {
    Ok(serde_json::to_string_pretty(&bill(&tree("normal")?)?)?)
}

/// Returns the packages that are linked into the server, which macros are not.
pub(crate) fn names_and_versions() -> Result<BTreeSet<(String, String)>> {
    tree("normal,no-proc-macro")?
        .lines()
        .map(|line| part(line).map(|part| (part.name, part.version)))
        .collect()
}

fn tree(edges: &str) -> Result<String> {
    let tree = ["tree", "--locked", "--package", "keyraft", "--edges", edges];
    let form = ["--prefix", "none", "--format", "{p}\t{l}"];
    output(&mut cargo(tree.into_iter().chain(form)))
}

fn bill(tree: &str) -> Result<Value> {
    let mut parts = tree.lines().map(part).collect::<Result<Vec<_>>>()?;
    let server = parts.first().context("an empty tree")?.clone();
    parts.retain(|part| *part != server);
    let parts: BTreeSet<_> = parts.into_iter().collect();
    let components: Vec<Value> = parts.iter().map(|part| part.component("library")).collect();
    Ok(json!({
        "bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
        "metadata": { "component": server.component("application") },
        "components": components,
    }))
}

/// A package of the tree.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Package {
    name: String,
    version: String,
    licence: String,
}

/// Parses `name v1.2.3 (remarks)`, a tab, and the licence. A repeated package ends with an asterisk, and old ones
/// write `/` for the OR of SPDX.
fn part(line: &str) -> Result<Package> {
    let (package, licence) = line.split_once('\t').with_context(|| format!("no licence in {line:?}"))?;
    let mut words = package.split(' ');
    let name = words.next().unwrap_or_default().to_owned();
    let version = words.next().and_then(|word| word.strip_prefix('v'));
    let version = version.with_context(|| format!("no version in {line:?}"))?.to_owned();
    Ok(Package {
        name,
        version,
        licence: licence.trim_end_matches(" (*)").replace(" / ", "/").replace('/', " OR "),
    })
}

impl Package {
    fn component(&self, kind: &str) -> Value {
        let Self { name, version, licence } = self;
        json!({
            "type": kind, "name": name, "version": version, "purl": format!("pkg:cargo/{name}@{version}"),
            "licenses": [{ "expression": licence }],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sbom_lists_every_package_once_and_the_server_separately() {
        let tree = "keyraft v0.1.0 (/x)\tApache-2.0\n\
                    serde v1.0.2\tMIT OR Apache-2.0\n\
                    serde_derive v1.0.2 (proc-macro)\tMIT\n\
                    serde v1.0.2\tMIT OR Apache-2.0 (*)\n";

        let bill = bill(tree).expect("a tree");

        assert_eq!(bill["metadata"]["component"]["name"], "keyraft");
        let names: Vec<_> =
            bill["components"].as_array().expect("a list").iter().map(|c| &c["purl"]).collect();
        assert_eq!(names, ["pkg:cargo/serde@1.0.2", "pkg:cargo/serde_derive@1.0.2"]);
        assert!(super::bill("nonsense").is_err());
    }
}
