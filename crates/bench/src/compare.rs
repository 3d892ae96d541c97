//! Compares Keyraft with other providers, scenario by scenario.

use std::{path::PathBuf, time::Duration};

use anyhow::{Result, ensure};
use clap::Args;

use crate::{
    baseline::Workload,
    measure::{self, Contender, Measurement, RunSettings},
    peer::Peer,
    print_line, process,
    scenario::Scenario,
    server::Server,
    session_memory::{self, Growth},
    setup,
    table::{Provider, Results, count},
};

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary, which is started, measured first, and stopped.
    #[arg(long)]
    server: Option<PathBuf>,
    /// `NAME=URL,PID`: a provider that is already running.
    ///
    /// The URL is either an issuer with the clients `bench`, `bench-rs256`, `bench-es256` and `bench-eddsa` (secret
    /// `bench-secret`) and the user `bench` (password `bench-password`), or a server with Keycloak's admin API, where
    /// they are created.
    #[arg(long = "peer")]
    peers: Vec<Peer>,
    /// Seconds per round.
    #[arg(long, default_value_t = 2.0)]
    seconds: f64,
    /// Rounds per scenario; the best counts.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Seconds of warm-up per scenario.
    #[arg(long, default_value_t = 2.0)]
    warm_up: f64,
    /// Seconds without requests before resident memory is read, so that servers can release memory.
    #[arg(long, default_value_t = 30.0)]
    idle: f64,
    /// Requests in flight.
    #[arg(long, default_value_t = 16)]
    connections: usize,
    /// Run only scenarios whose name contains this text.
    #[arg(long, default_value = "")]
    only: String,
    /// Measure resident memory per session at the first provider, as the slope through half, once and twice this many
    /// sessions.
    #[arg(long, default_value_t = 0)]
    sessions: u64,
    /// Also write the table to this file.
    #[arg(long)]
    markdown: Option<PathBuf>,
    /// Admin username for the servers that are set up.
    #[arg(long, default_value = "admin")]
    admin: String,
    /// Admin password.
    #[arg(long, default_value = "admin")]
    password: String,
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let admin = (options.admin.as_str(), options.password.as_str());
    let baseline = Workload::new()?.measure();
    print_line(&format!("{}; CPU time of single operations:", process::machine()));
    for (name, micros) in baseline.rows() {
        print_line(&format!("  {name:<48} {micros:>9.1} µs  {:>8.0}/s", 1e6 / micros));
    }
    let mut peers = options.peers.clone();
    let (mut server, mut start_up) = (None, None);
    if let Some(binary) = &options.server {
        let (started, took) = Server::start(binary, admin).await?;
        print_line(&format!(
            "start to first token: {} ms on the first start, {} ms on a restart",
            took.first.as_millis(),
            took.restart.as_millis()
        ));
        peers.insert(0, started.peer());
        (server, start_up) = (Some(started), Some(took));
    }
    ensure!(!peers.is_empty(), "nothing to measure: name a --server or a --peer");
    let scenarios: Vec<_> =
        Scenario::ALL.into_iter().filter(|one| one.name.contains(&options.only)).collect();
    let providers = providers(&peers, &scenarios, &options).await?;
    let growth = match peers.first() {
        Some(first) if options.sessions > 0 => Some(grow(first, admin, &options).await?),
        _ => None,
    };
    drop(server);
    let text = Results { baseline, start_up, scenarios, providers, growth }.markdown()?;
    print_line(&format!("\n{text}"));
    if let Some(path) = options.markdown {
        tokio::fs::write(path, text).await?;
    }
    Ok(())
}

/// Sets up every provider and runs every scenario against it. An unsupported scenario has no rate.
async fn providers(peers: &[Peer], scenarios: &[Scenario], options: &Options) -> Result<Vec<Provider>> {
    tokio::time::sleep(Duration::from_secs_f64(options.idle)).await;
    let idle: Vec<f64> = peers.iter().map(|peer| process::resident_bytes(peer.pid)).collect::<Result<_>>()?;
    let mut contenders = Vec::new();
    for peer in peers {
        let target = setup::target(peer, (&options.admin, &options.password)).await?;
        contenders.push(Contender { targets: vec![target], pids: vec![peer.pid] });
    }
    let settings = RunSettings {
        connections: options.connections.max(1),
        warm_up: Duration::from_secs_f64(options.warm_up),
        round: Duration::from_secs_f64(options.seconds),
        rounds: options.rounds.max(1),
    };
    let mut rates = vec![Vec::new(); peers.len()];
    for scenario in scenarios {
        print_line(&format!("\n{}", scenario.name));
        let came = measure::run(*scenario, &contenders, settings).await;
        for ((peer, measured), rates) in peers.iter().zip(came).zip(&mut rates) {
            let summary = measured
                .as_ref()
                .map_or_else(|error| format!("not measured: {error:#}"), Measurement::summary);
            print_line(&format!("  {:<28} {summary}", peer.name));
            rates.push(measured.ok());
        }
    }
    let providers = peers.iter().zip(idle).zip(rates).map(|((peer, idle), rates)| {
        let resident = (idle, process::resident_bytes(peer.pid)?);
        Ok(Provider { name: peer.name.clone(), rates, resident })
    });
    providers.collect()
}

async fn grow(peer: &Peer, admin: (&str, &str), options: &Options) -> Result<Growth> {
    let growth = session_memory::growth(peer, admin, options.sessions, options.connections).await?;
    for (sessions, bytes) in [(0.0, growth.before)].iter().chain(&growth.points) {
        print_line(&format!("  {:>9} sessions: {:>7.1} MiB resident", count(*sessions), bytes / 1_048_576.0));
    }
    print_line(&format!("  {:.0} bytes per session with two clients", growth.slope()));
    Ok(growth)
}
