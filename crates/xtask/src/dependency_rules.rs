//! Checks dependencies against `deny.toml`, the file that `cargo deny` reads, without a network.
//!
//! It checks three of its rules: allowed licences, known sources, and crates that are banned except as a dependency of
//! the one crate that may use them (`wrappers`). Advisories need a network; `cargo deny check` covers them.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, bail};

use crate::command::{cargo, output, print_line, root};

/// Checks every rule and prints every violation.
pub(crate) fn run() -> Result<()> {
    let text = std::fs::read_to_string(root().join("deny.toml")).context("cannot read deny.toml")?;
    let rules = Rules::parse(&text)?;
    // `cargo metadata` lists what features might pull in; `cargo tree` lists what they do.
    let everything = [
        "tree",
        "--locked",
        "--workspace",
        "--all-features",
        "--target",
        "all",
        "--edges",
        "normal,build,dev",
    ];
    let form = ["--prefix", "depth", "--format", "{p}\t{l}"];
    let graph = Graph::parse(&output(&mut cargo(everything.into_iter().chain(form)))?)?;
    let violations = rules.violations(&graph);
    for breach in &violations {
        print_line(breach);
    }
    if !violations.is_empty() {
        bail!("{} violations of deny.toml", violations.len());
    }
    let packages = graph.packages.len();
    let bans = rules.bans.len();
    print_line(&format!(
        "dependency rules: {packages} packages, {} licences allowed, {bans} bans kept",
        rules.licences.len()
    ));
    Ok(())
}

/// The rules of `deny.toml`.
#[derive(Debug, Default)]
struct Rules {
    licences: BTreeSet<String>,
    /// Each banned crate, and the crates that may still use it.
    bans: BTreeMap<String, BTreeSet<String>>,
}

impl Rules {
    fn parse(text: &str) -> Result<Self> {
        let file: toml::Table = text.parse().context("deny.toml")?;
        let list = |section: &str, key: &str| -> Vec<toml::Value> {
            let section = file.get(section).and_then(|section| section.get(key));
            section.and_then(toml::Value::as_array).cloned().unwrap_or_default()
        };
        let words = |values: Vec<toml::Value>| -> BTreeSet<String> {
            values.iter().filter_map(|value| value.as_str().map(str::to_owned)).collect()
        };
        let mut bans = BTreeMap::new();
        for ban in list("bans", "deny") {
            let name = ban.get("crate").and_then(toml::Value::as_str).context("a ban without `crate`")?;
            let wrappers = ban.get("wrappers").and_then(toml::Value::as_array).cloned().unwrap_or_default();
            bans.insert(name.to_owned(), words(wrappers));
        }
        Ok(Self { licences: words(list("licenses", "allow")), bans })
    }

    fn violations(&self, graph: &Graph) -> Vec<String> {
        let mut violations = Vec::new();
        for (id, package) in &graph.packages {
            if package.source != Source::Workspace && !self.is_allowed(&package.licence) {
                violations.push(format!("licence: {} is {:?}", package.name, package.licence));
            }
            if let Source::Other(address) = &package.source {
                violations.push(format!("source: {} comes from {address}", package.name));
            }
            let Some(wrappers) = self.bans.get(&package.name) else { continue };
            let users: Vec<&str> =
                graph.users(id).into_iter().filter(|user| !wrappers.contains(*user)).collect();
            if !users.is_empty() || wrappers.is_empty() {
                violations.push(format!("ban: {} is used by {}", package.name, users.join(", ")));
            }
        }
        violations
    }

    /// Whether an SPDX expression can be satisfied. `/` is the old way to write OR.
    fn is_allowed(&self, licence: &str) -> bool {
        let licence = licence.replace('/', " OR ").replace(['(', ')'], " ");
        // In our dependencies, parentheses contain only alternatives, so the expression can be split at AND.
        licence.split(" AND ").all(|part| part.split(" OR ").any(|name| self.licences.contains(name.trim())))
    }
}

/// The dependency graph.
struct Graph {
    packages: BTreeMap<String, Package>,
    edges: Vec<(String, String)>,
}

struct Package {
    name: String,
    licence: String,
    source: Source,
}

#[derive(PartialEq, Eq)]
enum Source {
    /// A crate of this workspace.
    Workspace,
    /// A package registry.
    Registry,
    /// Any other source, such as a Git URL.
    Other(String),
}

impl Graph {
    /// Parses `cargo tree --prefix depth --format "{p}<tab>{l}"`. A repeated package appears without its dependencies,
    /// so every edge occurs at least once.
    fn parse(tree: &str) -> Result<Self> {
        let mut packages = BTreeMap::new();
        let mut edges = Vec::new();
        let mut above: Vec<String> = Vec::new();
        for line in tree.lines().filter(|line| !line.is_empty()) {
            let digits = line.find(|c: char| !c.is_ascii_digit()).context("a line without a depth")?;
            let (depth, rest) = line.split_at(digits);
            let depth: usize = depth.parse().with_context(|| format!("no depth in {line:?}"))?;
            let (package, licence) =
                rest.split_once('\t').with_context(|| format!("no licence in {line:?}"))?;
            let mut words = package.split(' ');
            let name = words.next().unwrap_or_default();
            let version = words.next().unwrap_or_default();
            let id = format!("{name} {version}");
            let location =
                words.find(|word| word.starts_with('(') && !matches!(*word, "(*)" | "(proc-macro)"));
            let source = match location.map(|location| location.trim_matches(['(', ')'])) {
                None => Source::Registry,
                Some(path) if path.starts_with('/') => Source::Workspace,
                Some(address) => Source::Other(address.to_owned()),
            };
            let licence = licence.trim_end_matches(" (*)").to_owned();
            packages.entry(id.clone()).or_insert(Package { name: name.to_owned(), licence, source });
            above.truncate(depth);
            if let Some(user) = above.last() {
                edges.push((user.clone(), id.clone()));
            }
            above.push(id);
        }
        Ok(Self { packages, edges })
    }

    fn users<'a>(&'a self, id: &'a str) -> BTreeSet<&'a str> {
        let users = self.edges.iter().filter(|(_, used)| used == id);
        users.filter_map(|(user, _)| self.packages.get(user)).map(|package| package.name.as_str()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: &str = r#"
        [licenses]
        allow = ["MIT", "Apache-2.0", "Unicode-3.0"]
        [bans]
        deny = [{ crate = "sqlx", wrappers = ["keyraft-store"] }, { crate = "openssl" }]
    "#;

    fn violations(tree: &str) -> Vec<String> {
        let graph = Graph::parse(&tree.replace('|', "\t")).expect("a tree");
        Rules::parse(RULES).expect("rules").violations(&graph)
    }

    #[test]
    fn banned_crate_is_allowed_only_for_its_wrapper() {
        let store =
            "0keyraft-store v0.1.0 (/x/crates/store)|Apache-2.0\n1sqlx v0.9.0|MIT\n2tokio v1.0.0|MIT\n";
        assert_eq!(violations(store), [""; 0]);

        let oidc = format!("{store}0keyraft-oidc v0.1.0 (/x/crates/oidc)|Apache-2.0\n1sqlx v0.9.0|MIT (*)\n");
        assert_eq!(violations(&oidc), ["ban: sqlx is used by keyraft-oidc"]);

        assert_eq!(violations("0x v1 (/x)|MIT\n1openssl v0.10.0|MIT\n"), ["ban: openssl is used by x"]);
    }

    #[test]
    fn licence_must_be_satisfiable_and_source_known() {
        let licence = |text: &str| violations(&format!("0x v1.0.0|{text}")).is_empty();

        assert!(
            licence("MIT OR GPL-3.0") && licence("GPL-3.0/MIT") && licence("(MIT OR BSD) AND Unicode-3.0")
        );
        assert!(!licence("GPL-3.0") && !licence("MIT AND GPL-3.0") && !licence(""));
        assert_eq!(violations("0x v1.0.0 (https://example.com/x#1)|MIT").len(), 1);
    }
}
