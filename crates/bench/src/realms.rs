//! Measures a server with many realms beside one with a single realm: start, idle memory and the list of realms.

#![expect(clippy::disallowed_methods, reason = "the benchmark may wait for files and processes")]

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use clap::Args;
use keyraft_crypto::{
    encoding,
    keys::{KeyMaterial, RsaBits},
    random,
};
use serde_json::{Map, Value, json};
use url::Url;

use crate::{
    http::{Http, HttpRequest},
    print_line, process,
    server::Server,
    setup,
};

const ADMIN: (&str, &str) = ("admin", "a long walk for a benchmark");
/// The number of times that each list is requested; the best counts.
const ROUNDS: usize = 3;
/// The share of a core below which the server counts as idle.
const IDLE_CPU: f64 = 0.1;

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary.
    #[arg(long)]
    server: PathBuf,
    /// Number of realms, including `master`.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(2..))]
    realms: u32,
    /// An empty PostgreSQL or CockroachDB database to use instead of the embedded one.
    #[arg(long)]
    database: Option<String>,
    /// Seconds without requests before resident memory is read.
    #[arg(long, default_value_t = 30)]
    idle: u64,
}

/// Measures with `master` alone, imports the other realms, and measures again.
pub(crate) async fn run(options: &Options) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let folder = std::env::temp_dir().join(format!("keyraft-realms-{}", std::process::id()));
    let data = folder.join("data");
    let files = folder.join("realms");
    std::fs::create_dir_all(&data)?;
    let key = encoding::base64(&random::bytes::<32>());
    let url = options.database.as_deref().map(|url| ("KEYRAFT_DB_URL", url));
    let variables: Vec<_> = url.into_iter().chain([("KEYRAFT_MASTER_KEY", key.as_str())]).collect();
    let mut server = Server::start_in(&options.server, data.clone(), &variables, ADMIN).await?;
    let one = measure(options, &mut server, &variables, 1).await?;

    server.stop();
    write(&files, options.realms - 1)?;
    let mut import = Command::new(&options.server);
    import
        .args(["import", "--dir"])
        .arg(&files)
        .env("KEYRAFT_DATA_DIR", &data)
        .envs(variables.iter().copied());
    let done = import.stdin(Stdio::null()).output()?;
    ensure!(done.status.success(), "not imported: {}", String::from_utf8_lossy(&done.stderr));
    server.restart(&options.server, &variables, ADMIN).await?;
    let many = measure(options, &mut server, &variables, options.realms).await?;

    print_line(&format!("\n| | 1 realm | {} realms |\n|---|---:|---:|", options.realms));
    for ((name, one), (_, many)) in one.iter().zip(&many) {
        print_line(&format!("| {name} | {one} | {many} |"));
    }
    drop(server);
    Ok(std::fs::remove_dir_all(folder)?)
}

/// Returns the table rows for a running server.
async fn measure(
    options: &Options,
    server: &mut Server,
    variables: &[(&str, &str)],
    realms: u32,
) -> Result<Vec<(&'static str, String)>> {
    // A new node fills its disk cache first.
    until_idle(server).await?;
    let start = server.restart(&options.server, variables, ADMIN).await?;
    until_idle(server).await?;
    tokio::time::sleep(Duration::from_secs(options.idle)).await;
    let peer = server.peer();
    let mut rows = vec![
        ("restart to listening", format!("{} ms", start.listening.as_millis())),
        ("restart to first admin token", format!("{} ms", start.first_token.as_millis())),
        ("resident memory, idle", format!("{:.0} MiB", process::resident_bytes(peer.pid)? / 1_048_576.0)),
    ];
    for (name, query) in [("brief realm list", "?briefRepresentation=true"), ("full realm list", "")] {
        let url = Url::parse(&format!("{}/admin/realms{query}", peer.url))?;
        let mut best = Duration::MAX;
        for _ in 0..ROUNDS {
            let mut http = Http::default();
            let token = format!("Bearer {}", setup::admin_token(&mut http, &peer.url, ADMIN).await?);
            let began = Instant::now();
            let response = http.get(&url, HttpRequest::plain().authorized(&token)).await?.ok()?;
            best = best.min(began.elapsed());
            let listed = response.json()?.as_array().map_or(0, Vec::len);
            ensure!(listed == usize::try_from(realms)?, "{listed} of {realms} realms are listed");
        }
        rows.push((name, format!("{} ms", best.as_millis())));
    }
    Ok(rows)
}

/// Waits until the server has finished its background work.
async fn until_idle(server: &Server) -> Result<()> {
    let pid = server.peer().pid;
    let span = Duration::from_secs(3);
    loop {
        let before = process::cpu_seconds(pid)?;
        tokio::time::sleep(span).await;
        if process::cpu_seconds(pid)? - before < IDLE_CPU * span.as_secs_f64() {
            return Ok(());
        }
    }
}

/// Writes realm files with default contents. They share their RSA keys, whose generation would take most of the time.
fn write(folder: &Path, count: u32) -> Result<()> {
    std::fs::create_dir_all(folder)?;
    let keys = key_providers()?;
    for number in 0..count {
        let name = format!("tenant-{number}");
        let realm =
            json!({"realm": name, "enabled": true, "components": {"org.keycloak.keys.KeyProvider": keys}});
        std::fs::write(folder.join(format!("{name}-realm.json")), realm.to_string())?;
    }
    Ok(())
}

/// Returns the default key providers of a realm, with new RSA keys.
pub(crate) fn key_providers() -> Result<Value> {
    Ok(json!([
        {"name": "rsa", "providerId": "rsa-generated", "config": rsa("SIG", "RS256")?},
        {"name": "rsa-enc", "providerId": "rsa-enc-generated", "config": rsa("ENC", "RSA-OAEP")?},
        {"name": "hmac", "providerId": "hmac-generated", "config": {"algorithm": ["HS512"]}},
        {"name": "aes", "providerId": "aes-generated", "config": {}},
    ]))
}

/// Returns the configuration of a key provider with a new RSA key.
fn rsa(key_use: &str, algorithm: &str) -> Result<Map<String, Value>> {
    let key = KeyMaterial::generate_rsa(RsaBits::B2048, "bench", std::time::UNIX_EPOCH.elapsed()?.as_secs())?;
    let material = key.to_component()?;
    let fields = material.iter().map(|(name, value)| (*name, value.as_str()));
    let fields = fields.chain([("keyUse", key_use), ("algorithm", algorithm)]);
    Ok(fields.map(|(name, value)| (name.to_owned(), json!([value]))).collect())
}
