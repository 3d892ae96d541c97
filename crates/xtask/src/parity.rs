//! Runs the parity suite: `cargo xtask parity`.
//!
//! `run` checks the freshly built binary or a server at a URL; a complete run against the binary also updates the
//! counts in `docs/reference/compatibility.md`. `report` shows the last report. `record` sends a list of requests to a server
//! and writes its responses in the format of the recording.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Subcommand;

use crate::{
    command::{self, print_line, root},
    postgres::Server,
};

/// The subcommands of `parity`.
#[derive(Debug, Subcommand)]
pub(crate) enum Parity {
    /// Replay the recorded requests and compare the responses, by default against this tree's binary.
    Run {
        /// Base URL of a running server whose administrator is admin/admin.
        url: Option<String>,
        /// Comma-separated areas to compare; requests of other areas are still sent.
        #[arg(long)]
        areas: Option<String>,
        /// Parts to run: fresh, exchanges, tokens or pages.
        #[arg(long)]
        only: Option<String>,
        /// Start this many nodes on one PostgreSQL, and send requests to each in turn.
        #[arg(long, conflicts_with = "url")]
        nodes: Option<u8>,
    },
    /// Show the whole report of the last run.
    Report,
    /// Send the requests to a server and write its normalized responses.
    Record {
        /// Base URL of a running server whose administrator is admin/admin.
        url: String,
        /// File with requests in the format of `tests/parity/data/exchanges.jsonl` (default: that file).
        #[arg(long)]
        requests: Option<PathBuf>,
        /// Output file.
        #[arg(long, default_value = "target/parity-recorded.jsonl")]
        to: PathBuf,
    },
}

/// Runs a subcommand.
pub(crate) fn run(verb: &Parity) -> Result<()> {
    let mut suite = command::test(["--test", "parity"]);
    match verb {
        Parity::Run { url, areas, only, nodes } => {
            if let Some(nodes) = nodes {
                let server = Server::require().context("several nodes need PostgreSQL")?;
                suite.env("KEYRAFT_PARITY_NODES", nodes.to_string()).env("KEYRAFT_TEST_PG_URL", server.url());
                return command::run(&mut suite);
            }
            for (name, value) in [("URL", url), ("AREAS", areas), ("ONLY", only)] {
                if let Some(value) = value {
                    suite.env(format!("KEYRAFT_PARITY_{name}"), value);
                }
            }
        }
        Parity::Report => {
            print_line(&read_report()?);
            return Ok(());
        }
        Parity::Record { url, requests, to } => {
            suite.env("KEYRAFT_PARITY_URL", url).env("KEYRAFT_PARITY_ONLY", "exchanges");
            suite.env("KEYRAFT_PARITY_RECORD", std::path::absolute(to)?);
            if let Some(requests) = requests {
                suite.env("KEYRAFT_PARITY_REQUESTS", std::path::absolute(requests)?);
            }
        }
    }
    let done = command::run(&mut suite);
    if matches!(verb, Parity::Run { url: None, areas: None, only: None, nodes: None }) {
        refresh_page()?;
    }
    done
}

const PAGE: &str = "docs/reference/compatibility.md";
const BEGIN: &str = "<!-- parity: cargo xtask parity run -->";
const END: &str = "<!-- /parity -->";

/// Puts the counts of the last run into [`PAGE`], if it has the markers.
fn refresh_page() -> Result<()> {
    let path = root().join(PAGE);
    let (Ok(text), Ok(report)) = (std::fs::read_to_string(&path), read_report()) else { return Ok(()) };
    let fresh = refreshed(&text, &report)?;
    if fresh != text {
        std::fs::write(&path, fresh).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

fn read_report() -> Result<String> {
    let path = root().join("target/parity.txt");
    std::fs::read_to_string(&path)
        .with_context(|| format!("{}: run `cargo xtask parity run` first", path.display()))
}

fn refreshed(text: &str, report: &str) -> Result<String> {
    let Some((before, rest)) = text.split_once(BEGIN) else { return Ok(text.to_owned()) };
    let (_, after) = rest.split_once(END).with_context(|| format!("{PAGE} lacks the marker {END}"))?;
    let total = report.lines().find(|line| line.starts_with("all ")).context("the report has no totals")?;
    let counts: Vec<u32> = total.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    let [same, different, pending, unreplayable, failed] = counts[..] else {
        anyhow::bail!("the report's totals are not five numbers: {total}");
    };
    let sum: u32 = counts.iter().sum();
    let open =
        if failed == 0 { String::new() } else { format!("\n{failed} differ without a listed reason.") };
    let sentence = format!(
        "Of {sum} responses recorded from Keycloak 26.7.3, {same} match, {different} differ deliberately,\n\
         {pending} need a feature that is not supported, and {unreplayable} cannot be replayed.{open}"
    );
    Ok(format!("{before}{BEGIN}\n{sentence}\n{END}{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_of_the_last_run_are_written_between_the_markers() {
        let text = format!("a\n{BEGIN}\nold\n{END}\nb\n");
        let fresh = refreshed(&text, "area same\nall 5 3 2 1 0\n").expect("marks and totals");

        assert!(
            fresh.contains("Of 11 responses recorded from Keycloak 26.7.3, 5 match, 3 differ deliberately")
        );
        assert!(
            fresh.contains("2 need a feature that is not supported, and 1 cannot") && !fresh.contains("old")
        );
        assert_eq!(refreshed("no marks", "").expect("nothing to do"), "no marks");
    }
}
