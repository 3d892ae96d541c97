//! Measures an import of users and bulk actions on all of them, and the password logins that are served meanwhile.

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use serde_json::{Value, json};

use crate::{peer::Peer, print_line, process, server::Server, setup::AdminClient, user_search};

const ADMIN: (&str, &str) = ("admin", "bench-password");
/// The pause between two logins. Each is followed by a look at the job.
const PAUSE: Duration = Duration::from_millis(500);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary, which is started and stopped.
    #[arg(long)]
    server: PathBuf,
    /// URL of an empty PostgreSQL database, instead of SQLite.
    #[arg(long)]
    database: Option<String>,
    /// Number of users, who have no passwords.
    #[arg(long, default_value_t = 100_000)]
    users: usize,
}

/// Checks, imports, disables and deletes the users, in a realm that stores admin events.
pub(crate) async fn run(options: &Options) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let (server, _) = match &options.database {
        Some(url) => Server::start_on(&options.server, url, ADMIN).await?,
        None => Server::start(&options.server, ADMIN).await?,
    };
    let peer = server.peer();
    let mut idle = Vec::new();
    let realm = json!({"realm": "bench-jobs", "enabled": true, "adminEventsEnabled": true});
    AdminClient::open(&peer.url, ADMIN).await?.post("realms", realm).await?;
    for _ in 0..10 {
        timed_login(&peer, &mut idle).await?;
    }
    print_line(&format!("idle: {}", summary(idle)));
    let rows: Vec<_> = (0..options.users).map(row).collect();
    for (name, counted, job) in [
        ("dry run", "created", json!({"action": {"type": "import"}, "dryRun": true, "rows": rows})),
        ("import", "created", json!({"action": {"type": "import"}, "rows": rows})),
        ("disable", "done", json!({"action": {"type": "disable"}, "filter": {}})),
        ("delete", "done", json!({"action": {"type": "delete"}, "filter": {}})),
    ] {
        let line = measure(&peer, job, counted, options.users).await.context(name)?;
        print_line(&format!("{name}: {line}"));
    }
    Ok(())
}

fn row(number: usize) -> Value {
    let name = user_search::username(number);
    let (first, last) = user_search::names(number);
    json!({"user": {"username": name, "email": format!("{name}@bench.test"), "firstName": first, "lastName": last}})
}

async fn timed_login(peer: &Peer, times: &mut Vec<Duration>) -> Result<AdminClient> {
    tokio::time::sleep(PAUSE).await;
    let began = Instant::now();
    let admin = AdminClient::open(&peer.url, ADMIN).await?;
    times.push(began.elapsed());
    Ok(admin)
}

fn summary(mut logins: Vec<Duration>) -> String {
    logins.sort_unstable();
    let [median, slowest] = [logins.len() / 2, logins.len() - 1].map(|at| logins[at].as_millis());
    format!("{} logins, median {median} ms, slowest {slowest} ms", logins.len())
}

/// Runs one job. The time at which half of its rows are done shows whether the cost of a row grows.
async fn measure(peer: &Peer, job: Value, counted: &str, users: usize) -> Result<String> {
    let mut admin = AdminClient::open(&peer.url, ADMIN).await?;
    let began = Instant::now();
    let cpu = process::cpu_seconds(peer.pid)?;
    admin.post("realms/bench-jobs/user-jobs", job).await?;
    let submitted = began.elapsed().as_secs_f64();
    let mut half = None;
    let mut logins = Vec::new();
    loop {
        let mut admin = timed_login(peer, &mut logins).await?;
        let job = &admin.get("realms/bench-jobs/user-jobs?max=1").await?.ok()?.json()?[0];
        if job["counts"][counted].as_f64() >= Some(users as f64 / 2.0) {
            half.get_or_insert(began.elapsed().as_secs_f64());
        }
        if job["state"] != "running" {
            ensure!(job["counts"][counted] == users, "not all of {users} rows succeeded: {job}");
            break;
        }
    }
    let seconds = began.elapsed().as_secs_f64();
    let cpu = process::cpu_seconds(peer.pid)? - cpu;
    Ok(format!(
        "{users} rows in {seconds:.1} s, {:.0}/s; submitted after {submitted:.1} s, half after {:.1} s; {}; \
         server CPU time with the logins {cpu:.1} s, peak resident memory {:.0} MiB",
        users as f64 / seconds,
        half.unwrap_or(seconds),
        summary(logins),
        process::peak_resident_bytes(peer.pid)? / 1_048_576.0
    ))
}
