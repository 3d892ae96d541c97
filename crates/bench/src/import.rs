//! Measures `keyraft import` of users with hashed passwords, from reading the file to the report, after an earlier
//! import was killed midway. Then starts a server on the imported data.

#![expect(clippy::disallowed_methods, reason = "the benchmark may wait for files and processes")]

mod memory;

use std::{
    fs::File,
    io::{BufWriter, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use keyraft_crypto::{encoding, random};
use serde_json::{Value, json};

use crate::{print_line, process, server::Server, user_search};

/// The admin credentials.
const ADMIN: (&str, &str) = ("admin", "a long walk for a benchmark");

/// The number of new users whose rows PostgreSQL vacuums and analyzes per second.
const USERS_VACUUMED_PER_SEC: u64 = 8_000;

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary.
    #[arg(long)]
    server: PathBuf,
    /// Number of users in the realm.
    #[arg(long, default_value_t = 100_000)]
    users: usize,
    /// An empty PostgreSQL or CockroachDB database, measured after the embedded one.
    #[arg(long)]
    database: Option<String>,
    /// Skip the embedded database.
    #[arg(long, requires = "database")]
    without_embedded: bool,
    /// Measure the peak memory of import and export instead, with one file and with a folder.
    #[arg(long)]
    memory: bool,
}

/// Runs the benchmark.
pub(crate) async fn run(options: &Options) -> Result<()> {
    let folder = std::env::temp_dir().join(format!("keyraft-import-{}", std::process::id()));
    std::fs::create_dir_all(&folder)?;
    let measured = measure(options, &folder).await;
    std::fs::remove_dir_all(&folder)?;
    measured
}

async fn measure(options: &Options, folder: &Path) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let file = folder.join("crowd.json");
    write(&file, options.users)?;
    let key = encoding::base64(&random::bytes::<32>());
    let embedded = (!options.without_embedded).then_some(None);
    for database in embedded.into_iter().chain(options.database.as_deref().map(Some)) {
        let keyraft = |arguments: &[&str]| {
            let mut command = Command::new(&options.server);
            command.args(arguments).env("KEYRAFT_DATA_DIR", folder.join("data"));
            command.env("KEYRAFT_MASTER_KEY", &key).stdin(Stdio::null()).stdout(Stdio::piped());
            command.envs(database.map(|url| ("KEYRAFT_DB_URL", url)));
            command
        };
        let import = ["import", "--file", file.to_str().context("the folder's path is not UTF-8")?];
        ensure!(keyraft(&["db", "migrate"]).status()?.success(), "failed to create the schema");

        if options.memory {
            print_line(database.map_or("SQLite", |_| "PostgreSQL"));
            memory::measure(&keyraft, folder, &file, options.users)?;
            continue;
        }

        // An import that is killed midway must leave nothing behind that affects the next one.
        let mut killed = keyraft(&import).spawn()?;
        std::thread::sleep(Duration::from_secs(1 + options.users as u64 / 50_000));
        let was_running = killed.try_wait()?.is_none();
        killed.kill()?;
        killed.wait()?;

        let began = Instant::now();
        let done = keyraft(&import).output()?;
        let took = began.elapsed();
        let report = String::from_utf8_lossy(&done.stdout);
        let whole = format!("{} users", options.users);
        ensure!(done.status.success() && report.contains(&whole), "not imported: {report}");
        print_line(&format!(
            "{}: {} users in {:.1} s, {:.0}/s{}",
            database.map_or("SQLite", |_| "PostgreSQL"),
            options.users,
            took.as_secs_f64(),
            options.users as f64 / took.as_secs_f64(),
            if was_running { ", after one that was killed" } else { "" }
        ));
        // An import creates no admin user.
        let made = ["bootstrap-admin", "user", "--username", ADMIN.0, "--password:env", "BENCH_PASSWORD"];
        let made = keyraft(&made).env("BENCH_PASSWORD", ADMIN.1).status()?;
        ensure!(made.success(), "failed to create the admin user");
        let url = database.map(|url| ("KEYRAFT_DB_URL", url));
        let variables: Vec<_> = url.into_iter().chain([("KEYRAFT_MASTER_KEY", key.as_str())]).collect();
        let server = Server::start_in(&options.server, folder.join("data"), &variables, ADMIN).await?;
        // Databases vacuum and analyze after this many new rows; wait, so that queries do not compete with that.
        tokio::time::sleep(Duration::from_secs(options.users as u64 / USERS_VACUUMED_PER_SEC)).await;
        user_search::measure(&server.peer(), ADMIN, options.users).await?;
    }
    Ok(())
}

/// Writes the export file. Each user has a hashed password, a role, a group and an attribute.
fn write(path: &Path, users: usize) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    // The users come first, before the group that they name: an import cannot rely on the order of fields.
    file.write_all(br#"{"users":["#)?;
    for number in 0..users {
        if number > 0 {
            file.write_all(b",")?;
        }
        serde_json::to_writer(&mut file, &user_representation(number))?;
    }
    file.write_all(br#"],"realm":"crowd","enabled":true,"groups":[{"name":"people"}]}"#)?;
    Ok(file.flush()?)
}

fn user_representation(number: usize) -> Value {
    let parameters = json!({"type": ["id"], "version": ["1.3"], "memory": ["7168"], "parallelism": ["1"],
                            "hashLength": ["32"]});
    let data = json!({"hashIterations": 5, "algorithm": "argon2", "additionalParameters": parameters});
    let secret = json!({
        "value": encoding::base64(&random::bytes::<32>()), "salt": encoding::base64(&random::bytes::<16>()),
    });
    let (first, last) = user_search::names(number);
    let username = user_search::username(number);
    json!({
        "username": username, "email": format!("{username}@example.com"),
        "firstName": first, "lastName": last, "enabled": true,
        "attributes": {"department": [format!("d{}", number % 100)]},
        "realmRoles": ["default-roles-crowd"], "groups": ["/people"],
        "credentials": [{"type": "password", "secretData": secret.to_string(), "credentialData": data.to_string()}],
    })
}
