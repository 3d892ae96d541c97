//! Measures the time and peak memory of `keyraft migrate run`: a rehearsal into an empty database, then the final run.

#![expect(clippy::disallowed_methods, reason = "the benchmark may wait for files and processes")]

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, value_parser};
use flate2::read::GzDecoder;
use keyraft_crypto::{encoding, random};
use serde_json::Value;
use url::Url;

use crate::{
    database::{Database, psql},
    print_line, process,
};

/// The hostname of the recorded Keycloak.
const HOSTNAME: &str = "https://sso.example.test";

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary.
    #[arg(long)]
    server: PathBuf,
    /// URL of a PostgreSQL server on which two databases are created and dropped again.
    #[arg(long)]
    database: Url,
    /// Number of users to add.
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u64).range(1..=100_000_000))]
    users: u64,
    /// Number of sessions to add.
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u64).range(..=100_000_000))]
    sessions: u64,
    /// The recorded Keycloak to start from.
    #[arg(long, default_value = "tests/fixtures/keycloak/final")]
    recording: PathBuf,
}

/// Runs the benchmark.
pub(crate) fn run(options: &Options) -> Result<()> {
    let folder = std::env::temp_dir().join(format!("keyraft-migrate-{}", std::process::id()));
    fs::create_dir_all(&folder)?;
    let measured = measure(options, &folder);
    fs::remove_dir_all(&folder)?;
    measured
}

fn measure(options: &Options, folder: &Path) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let Options { users, sessions, .. } = *options;
    let export = folder.join("shop-realm.json");
    io::copy(
        &mut unpack(&options.recording.join("export/shop-realm.json.gz"))?,
        &mut File::create(&export)?,
    )?;
    let keycloak = Database::create(&options.database, "keycloak")?;
    let keyraft = Database::create(&options.database, "keyraft")?;
    psql(&keycloak.url, &[], unpack(&options.recording.join("dump.sql.gz"))?)?;
    psql(
        &keycloak.url,
        &[("users", users), ("sessions", sessions)],
        &include_bytes!("migrate/fill.sql")[..],
    )?;

    let mut command = Command::new(&options.server);
    command
        .args(["migrate", "run", "--format", "json", "--keycloak-db", keycloak.url.as_str(), "--export"])
        .arg(export);
    command.env("KEYRAFT_DB_URL", keyraft.url.as_str()).env("KEYRAFT_DATA_DIR", folder.join("data"));
    command.env("KEYRAFT_MASTER_KEY", encoding::base64(&random::bytes::<32>())).env("KC_HOSTNAME", HOSTNAME);
    let [moved_users, moved_sessions, _] = timed("first run", &mut command, folder)?;
    ensure!(moved_users >= users && moved_sessions >= sessions, "the first run skipped generated rows");

    let changes = [("edited", users / 100), ("refreshed", sessions / 10), ("ended", sessions / 100)];
    psql(&keycloak.url, &changes, &include_bytes!("migrate/change.sql")[..])?;
    // Autovacuum would do this between a rehearsal and the final run.
    psql(&keyraft.url, &[], &b"VACUUM ANALYZE"[..])?;
    let counts = timed("last run", command.arg("--final"), folder)?;
    ensure!(counts == changes.map(|(_, count)| count), "the last run should have found {changes:?}");
    Ok(())
}

/// Runs a migration, and returns the numbers of written users, written sessions and removed sessions.
fn timed(name: &str, command: &mut Command, folder: &Path) -> Result<[u64; 3]> {
    let file = folder.join("report.json");
    let began = Instant::now();
    let (status, mib) =
        process::wait_with_peak(command.stdin(Stdio::null()).stdout(File::create(&file)?).spawn()?)?;
    let seconds = began.elapsed().as_secs_f64();
    ensure!(status.success(), "the {name} failed: {status}");
    let report: Value = serde_json::from_slice(&fs::read(file)?)?;
    let count = |step: &str, what: &str| {
        report["realms"][0]["steps"][step][what].as_u64().context("the report lacks a count")
    };
    let users = count("users", "written")?;
    let sessions = count("sessions", "written")?;
    let removed = count("sessions", "removed")?;
    print_line(&format!(
        "{name}: {seconds:.1} s, peak {mib:.1} MiB; wrote {users} users and {sessions} sessions, removed {removed} sessions"
    ));
    Ok([users, sessions, removed])
}

fn unpack(path: &Path) -> Result<GzDecoder<File>> {
    Ok(GzDecoder::new(File::open(path).with_context(|| format!("failed to open {}", path.display()))?))
}
