//! A server starts on a volume that its disk cache has filled, and reports the volume in its metrics.
//!
//! The volume is a tmpfs in a mount namespace that only the server sees.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Keyraft, eventually, free_port, ready_if, skip};

const NAMESPACE: [&str; 4] = ["--map-root-user", "--mount", "sh", "-c"];
const MOUNT: &str =
    r#"mkdir -p "$KEYRAFT_DATA_DIR" && mount -t tmpfs -o size=100m,nr_inodes=500 none "$KEYRAFT_DATA_DIR""#;
/// Fills the volume with files of `$1` bytes, as the cache of release 0.3.0 did, and runs the server `$0`.
const FILL_AND_START: &str = r#"mkdir -p "$KEYRAFT_DATA_DIR/copies/00" || exit
    n=0
    while head -c "$1" /dev/zero > "$KEYRAFT_DATA_DIR/copies/00/00$n"; do n=$((n + 1)); done
    exec "$0" start-dev"#;

fn can_mount() -> bool {
    let mut probe = Command::new("unshare");
    probe.args(NAMESPACE).arg(MOUNT).env("KEYRAFT_DATA_DIR", std::env::temp_dir());
    probe.output().is_ok_and(|output| output.status.success())
}

fn value(metrics: &str, name: &str) -> Result<f64> {
    let sample = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    Ok(sample.with_context(|| format!("{name} is missing"))?.parse()?)
}

#[tokio::test]
async fn server_starts_after_its_cache_took_every_inode_or_byte() -> Result<()> {
    if !can_mount() || std::env::var_os("KEYRAFT_TEST_BIN").is_some() {
        skip("it needs this build, and the right to mount a tmpfs in a namespace");
        return Ok(());
    }
    let script = format!("{MOUNT} && {FILL_AND_START}");

    for file_size in ["1", "1000000"] {
        let port = free_port()?.to_string();
        let arguments = [&NAMESPACE[..], &[&script, env!("CARGO_BIN_EXE_keyraft"), file_size]].concat();
        let keyraft =
            Keyraft::start_with("unshare", &arguments, &[("KC_HTTP_MANAGEMENT_PORT", &port)]).await?;

        keyraft.token().await?;

        ensure!(keyraft.whole_log().contains("deleting files of the disk cache"), "{}", keyraft.whole_log());
        let scrape = async || {
            keyraft.http().get(format!("http://127.0.0.1:{port}/metrics")).send().await?.text().await
        };
        eventually(async || {
            ready_if!(scrape().await?.contains("keyraft_disk_size_inodes"), "the volume is not measured")
        })
        .await?;
        let metrics = scrape().await?;
        ensure!(metrics.contains("\nkeyraft_disk_size_inodes 500\n"), "{metrics}");
        ensure!(value(&metrics, "keyraft_disk_free_inodes")? > 16.0, "{metrics}");
        ensure!(value(&metrics, "keyraft_disk_free_bytes")? > 32e6, "{metrics}");
        ensure!(
            metrics.matches("# HELP ").count() == metrics.matches("# TYPE ").count(),
            "a HELP is missing: {metrics}"
        );
    }
    Ok(())
}
