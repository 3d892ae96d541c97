//! Compares Keyraft with other OpenID providers, in one run on one machine.
//!
//! The metric is operations per CPU-second of the *server*: wall time on a shared machine is noisy, and the load
//! generator's own work must not count. The same run measures the baseline cost that an operation cannot avoid, such as
//! a signature or a password hash.

#![expect(clippy::cast_precision_loss, reason = "counts of a few seconds are far below 2^52")]

mod baseline;
mod browser;
mod cluster;
mod forward_auth;
mod growth;
mod http;
mod import;
mod ldap_sync;
mod measure;
mod peer;
mod process;
mod realms;
mod saml;
mod scenario;
mod server;
mod session_memory;
mod setup;
mod table;
mod uma;
mod user_search;
mod worker;

use std::{path::PathBuf, time::Duration};

use anyhow::{Result, ensure};
use clap::{Args, Parser, Subcommand};

use crate::{
    baseline::Workload,
    measure::{Contender, Measurement, RunSettings},
    peer::Peer,
    scenario::Scenario,
    server::Server,
    session_memory::Growth,
    table::{Provider, Results, count},
};

/// `bench --server target/dist/keyraft --peer other=http://127.0.0.1:8480/realms/bench,4712`
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    verb: Option<Benchmark>,
    #[command(flatten)]
    options: Options,
}

/// The other benchmarks.
#[derive(Debug, Subcommand)]
enum Benchmark {
    /// Measure a cluster of three nodes.
    Cluster(cluster::Options),
    /// Measure the check of forward authentication, beside oauth2-proxy.
    ForwardAuth(forward_auth::Options),
    /// Measure admin operations with few and with many entities.
    Growth(growth::Options),
    /// Measure the import of a large realm, then user searches in it.
    Import(import::Options),
    /// Measure a full sync of an LDAP directory, which needs `slapd` and `slapadd`.
    LdapSync(ldap_sync::Options),
    /// Measure start, memory and the list of realms with many realms.
    Realms(realms::Options),
    /// Measure SAML single sign-on.
    Saml(saml::Options),
    /// Measure the UMA grant with few and with many resources.
    Uma(uma::Options),
    /// Run one node of the cluster benchmark.
    #[command(hide = true)]
    Node(cluster::log::NodeOptions),
}

#[derive(Args, Debug)]
struct Options {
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

// The same allocator as the server's, so that a benchmark node's memory use matches a real node's.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> Result<()> {
    let cli = Cli::parse();
    // The load generator shares the machine with the server, so it gets one thread. A node is itself being measured.
    let mut runtime = match cli.verb {
        Some(Benchmark::Node(_)) => tokio::runtime::Builder::new_multi_thread(),
        Some(
            Benchmark::Cluster(_)
            | Benchmark::ForwardAuth(_)
            | Benchmark::Growth(_)
            | Benchmark::Import(_)
            | Benchmark::LdapSync(_)
            | Benchmark::Realms(_)
            | Benchmark::Saml(_)
            | Benchmark::Uma(_),
        )
        | None => tokio::runtime::Builder::new_current_thread(),
    };
    let runtime = runtime.enable_all().build()?;
    match cli.verb {
        Some(Benchmark::Node(node)) => {
            let mut log = tokio::runtime::Builder::new_multi_thread();
            let log = log.worker_threads(1).enable_all().build()?;
            runtime.block_on(cluster::log::serve(node, log.handle().clone()))
        }
        Some(Benchmark::ForwardAuth(options)) => runtime.block_on(forward_auth::run(&options)),
        Some(Benchmark::Growth(options)) => runtime.block_on(growth::run(&options)),
        Some(Benchmark::Import(options)) => runtime.block_on(import::run(&options)),
        Some(Benchmark::LdapSync(options)) => runtime.block_on(ldap_sync::run(&options)),
        Some(Benchmark::Realms(options)) => runtime.block_on(realms::run(&options)),
        Some(Benchmark::Saml(options)) => runtime.block_on(saml::run(&options)),
        Some(Benchmark::Uma(options)) => runtime.block_on(uma::run(&options)),
        Some(Benchmark::Cluster(options)) => runtime.block_on(cluster::run(options)),
        None => runtime.block_on(run(cli.options)),
    }
}

async fn run(options: Options) -> Result<()> {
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

#[expect(clippy::print_stdout, reason = "printing is what this program is for")]
fn print_line(line: &str) {
    println!("{line}");
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn cli_definition_is_valid() {
        Cli::command().debug_assert();
    }
}
