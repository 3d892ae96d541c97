//! Runs the benchmark against the profile-guided build and updates the tables in `docs/performance.md`.

use std::process::Command;

use anyhow::{Context as _, Result, bail};

use crate::{
    command::{self, cargo, root},
    dist, needs,
    postgres::Postgres,
};

/// The page that holds both tables.
const PAGE: &str = "docs/performance.md";
const SERVER_BEGIN: &str = "<!-- bench: cargo xtask bench --write-docs -->";
const CLUSTER_BEGIN: &str = "<!-- bench: cargo xtask bench cluster --write-docs -->";
const END: &str = "<!-- /bench -->";
/// The option that writes the table into [`PAGE`], followed by its aliases.
const WRITE_OPTIONS: [&str; 3] = ["--write-docs", "--write-readme", "--write-architecture"];

/// The manifest of the log that the cluster is compared with. It is outside the workspace, so that regular builds skip
/// it.
const OTHER_LOG: &str = "crates/bench/peers/hiqlite/Cargo.toml";

/// Builds the server and runs `crates/bench` against it with `options`.
///
/// A first word `cluster` measures three nodes, `import` a large realm, and `realms` many realms. Except with those two,
/// `--write-docs` replaces the matching table in [`PAGE`].
pub(crate) fn run(options: &[String]) -> Result<()> {
    let server = dist::profile_guided()?;
    dist::reject_test_switches(&std::fs::read(&server)?)?;
    let mut bench = dist::bench_command(&dist::guided("bench")?);
    match options {
        [verb, options @ ..] if verb == "cluster" => {
            let other = command::target().join("peers");
            let mut build = cargo(["build", "--release", "--locked", "--manifest-path", OTHER_LOG]);
            command::run(build.arg("--target-dir").arg(&other))?;
            let peer = format!("{}={}", other_log()?, other.join("release/bench-peer-hiqlite").display());
            bench.args(["cluster", "--peer", &peer]);
            let database = needs::postgres().map(|binaries| Postgres::start(&binaries));
            let database = database.unwrap_or_else(|why| bail!("servers share a database: {why}"))?;
            bench.arg("--server").arg(server).args(["--database", &database.url()]);
            run_benchmark(&mut bench, options, CLUSTER_BEGIN)
        }
        [verb, options @ ..] if verb == "import" || verb == "realms" || verb == "growth" => {
            bench.arg(verb).arg("--server").arg(server).args(options);
            let database = needs::postgres().map(|binaries| Postgres::start(&binaries));
            let database = database.ok().transpose()?;
            command::run(bench.args(database.iter().flat_map(|it| ["--database".to_owned(), it.url()])))
        }
        options => {
            bench.arg("--server").arg(server);
            run_benchmark(&mut bench, options, SERVER_BEGIN)
        }
    }
}

/// Runs the benchmark and, if `options` request it, writes its table after the marker `begin`.
fn run_benchmark(bench: &mut Command, options: &[String], begin: &str) -> Result<()> {
    let table = std::env::temp_dir().join(format!("keyraft-bench-{}.md", std::process::id()));
    bench.arg("--markdown").arg(&table).args(options.iter().filter(|option| !is_write_option(option)));
    command::run(bench)?;
    let text = std::fs::read_to_string(&table).context("the benchmark left no table")?;
    std::fs::remove_file(&table)?;
    if options.iter().any(|option| is_write_option(option)) {
        write_table(&text, begin)?;
    }
    Ok(())
}

fn is_write_option(option: &str) -> bool {
    WRITE_OPTIONS.contains(&option)
}

/// Returns the name and version of the compared log.
fn other_log() -> Result<String> {
    let manifest: toml::Table = std::fs::read_to_string(root().join(OTHER_LOG))?.parse()?;
    let version = &manifest["dependencies"]["hiqlite"]["version"];
    let version = version.as_str().context("hiqlite has a version")?.trim_start_matches('=');
    Ok(format!("hiqlite {version}"))
}

fn write_table(table: &str, begin: &str) -> Result<()> {
    let path = root().join(PAGE);
    let text = std::fs::read_to_string(&path)?;
    let fresh = replaced(&text, begin, table).with_context(|| format!("{PAGE} lacks the marker {begin}"))?;
    std::fs::write(&path, fresh).with_context(|| format!("cannot write {}", path.display()))
}

fn replaced(text: &str, begin: &str, table: &str) -> Option<String> {
    let (before, rest) = text.split_once(begin)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{begin}\n{}\n{END}{after}", table.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compared_log_is_named_with_its_version() {
        assert!(other_log().expect("its manifest").starts_with("hiqlite 0."));
    }

    #[test]
    fn write_docs_and_its_aliases_are_recognized() {
        assert!(["--write-docs", "--write-readme", "--write-architecture"].into_iter().all(is_write_option));
        assert!(!is_write_option("--warm-up"));
    }

    #[test]
    fn performance_page_has_markers_for_both_tables() {
        let page = std::fs::read_to_string(root().join(PAGE)).expect("the page");

        assert!(replaced(&page, SERVER_BEGIN, "").is_some());
        assert!(replaced(&page, CLUSTER_BEGIN, "").is_some());
    }

    #[test]
    fn write_docs_replaces_only_the_table() {
        let text = format!("a\n{SERVER_BEGIN}\nold\n{END}\nb\n");
        let fresh = replaced(&text, SERVER_BEGIN, "| x |\n").expect("both marks");

        assert_eq!(fresh, format!("a\n{SERVER_BEGIN}\n| x |\n{END}\nb\n"));
        assert_eq!(replaced("no marks", SERVER_BEGIN, "| x |"), None);
    }
}
