//! Metric names, types and labels.
//!
//! Metrics of a healthy node are scraped. Those that need a failure or several nodes are looked up in the source.

use std::{collections::BTreeSet, path::Path, time::Duration};

use anyhow::Result;
use keyraft_harness::{Keyraft, Wait, free_port, ready_if, skip_without_proc};

use super::{BINARY, List, in_repository};

const PREFIXES: [&str; 3] = ["keyraft_", "http_server_", "process_"];

#[crate::ci_test]
fn released_metric_names_are_still_in_the_source() -> Result<()> {
    let mut names = BTreeSet::new();
    for entry in std::fs::read_dir(in_repository("crates"))? {
        let path = entry?.path();
        // These two read metrics; they export none.
        if !path.ends_with("bench") && !path.ends_with("xtask") && path.join("src").is_dir() {
            add_metric_names(&path.join("src"), &mut names)?;
        }
    }
    List::read("metrics.txt")?.require_all_in(&names)
}

/// Adds the string literals that are metric names, outside tests, comments and descriptions.
fn add_metric_names(path: &Path, names: &mut BTreeSet<String>) -> Result<()> {
    if path.file_stem().is_some_and(|stem| stem == "tests") {
        return Ok(());
    }
    if path.is_dir() {
        return std::fs::read_dir(path)?.try_for_each(|entry| add_metric_names(&entry?.path(), names));
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return Ok(());
    }
    let source = std::fs::read_to_string(path)?;
    let code = source.lines().map(str::trim).take_while(|line| *line != "mod tests {");
    let code = code.filter(|line| !line.starts_with("//") && !line.contains("describe_"));
    let literals = code.flat_map(|line| line.split('"').skip(1).step_by(2));
    let is_name = |text: &&str| {
        PREFIXES.iter().any(|prefix| text.starts_with(prefix))
            && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
    };
    names.extend(literals.filter(is_name).map(str::to_owned));
    Ok(())
}

/// On PostgreSQL the node is a cluster of one, which adds the membership metrics.
#[crate::ci_test]
async fn released_metrics_are_still_exported_with_their_types_and_labels() -> Result<()> {
    // The `process_*` metrics exist only on Linux.
    if skip_without_proc() {
        return Ok(());
    }
    let is_cluster = std::env::var_os("KEYRAFT_TEST_DB").is_some();
    let management = free_port()?.to_string();
    let cluster = free_port()?.to_string();
    let nodes = format!("127.0.0.1:{cluster}");
    let mut settings = vec![("KC_HTTP_MANAGEMENT_PORT", management.as_str())];
    if is_cluster {
        settings.extend([
            ("KEYRAFT_MASTER_KEY", "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNFZ4k="),
            ("KEYRAFT_CLUSTER_EXPECT", "1"),
            ("KEYRAFT_CLUSTER_NODE_NAME", "keyraft-0"),
            ("KEYRAFT_CLUSTER_LISTEN", "127.0.0.1"),
            ("KEYRAFT_CLUSTER_PORT", cluster.as_str()),
            ("KEYRAFT_CLUSTER_NODES", nodes.as_str()),
        ]);
    }
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &settings).await?;
    // A login and a write, for the metrics that count them.
    let change = serde_json::json!({ "displayName": "Changed" });
    keyraft.admin(http::Method::PUT, "/admin/realms/master", Some(change)).await?;

    let mut list = List::read(if is_cluster { "metrics-cluster.txt" } else { "metrics-single-node.txt" })?;
    let mut exported = BTreeSet::new();
    // Some gauges are published every few seconds.
    let scraped = Wait::timeouts(1)
        .every(Duration::from_millis(200))
        .until(async || {
            let scrape = keyraft.http().get(format!("http://127.0.0.1:{management}/metrics")).send().await?;
            exported = describe(&scrape.text().await?);
            ready_if!(list.missing_from(&exported).is_empty(), "metrics are missing")
        })
        .await;
    if exported.is_empty() {
        return scraped;
    }
    list.require_all_in(&exported)
}

/// The lines `NAME type TYPE` and `NAME label LABEL` for Prometheus's text format.
fn describe(scrape: &str) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    let mut metric = "";
    for line in scrape.lines() {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            metric = name;
            lines.insert(format!("{name} type {kind}"));
        } else if let Some((_, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let labels = labels.split("\",").filter_map(|label| label.split_once("=\""));
            lines.extend(labels.map(|(label, _)| format!("{metric} label {label}")));
        }
    }
    lines
}
