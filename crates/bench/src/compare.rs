//! Compares Keyraft with other providers, scenario by scenario.

mod deployment;
pub(crate) mod distance;
mod steady;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;

use self::deployment::Deployment;
pub(crate) use self::steady::Outcome;
use crate::{
    baseline::Workload,
    peer::Peer,
    print_line, process,
    scenario::Scenario,
    server::{Server, StartUp},
    servers::{ADMIN, Servers},
    session_memory::{self, Growth},
    table::{self, Provider, Results, count},
};

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary, which is started, measured first, and stopped.
    #[arg(long)]
    server: Option<PathBuf>,
    /// URL of an empty database, on which Keyraft runs in production mode (default: `start-dev` on SQLite).
    #[arg(long, requires = "server")]
    database: Option<String>,
    /// Run Keyraft as a cluster of three nodes.
    #[arg(long, requires = "database", conflicts_with = "sessions")]
    three_nodes: bool,
    /// `NAME=PID`: the main process of a PostgreSQL instance that only this provider uses, to count its CPU time.
    #[arg(long = "database-pid", value_parser = named_pid)]
    database_pids: Vec<(String, u32)>,
    /// `NAME=URL,PID`: a provider that is already running. Repeat the name for each node of a cluster.
    ///
    /// The URL is either an issuer with the clients `bench`, `bench-rs256`, `bench-es256` and `bench-eddsa` (secret
    /// `bench-secret`) and the user `bench` (password `bench-password`), or a server with Keycloak's admin API, where
    /// they are created.
    #[arg(long = "peer")]
    peers: Vec<Peer>,
    /// Seconds per round.
    #[arg(long, default_value_t = 2.0)]
    seconds: f64,
    /// Rounds that are measured after the warm-up.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Minimum seconds of warm-up per scenario.
    #[arg(long, default_value_t = 2.0)]
    warm_up: f64,
    /// Seconds after which a warm-up ends although the rate is not steady.
    #[arg(long, default_value_t = 600.0)]
    warm_up_cap: f64,
    /// Users in the realm. Each login picks one at random.
    #[arg(long, default_value_t = 10_000)]
    users: u64,
    /// Signed-in users, whose tokens are used in turn. Rounded up to the same number for each connection.
    #[arg(long, default_value_t = 480)]
    active_users: u64,
    /// Keep a peer's realm from an earlier run with as many users.
    #[arg(long)]
    keep_realm: bool,
    /// Seconds without requests before resident memory is read, so that servers can release memory.
    #[arg(long, default_value_t = 30.0)]
    idle: f64,
    /// Requests in flight per node.
    #[arg(long, default_value_t = 16)]
    connections: usize,
    /// Run only scenarios whose name contains this text. May be repeated.
    #[arg(long)]
    only: Vec<String>,
    /// Measure resident memory per session at the first provider, as the slope through half, once and twice this many
    /// sessions.
    #[arg(long, default_value_t = 0)]
    sessions: u64,
    /// Also write the tables to this file, after every scenario.
    #[arg(long)]
    markdown: Option<PathBuf>,
    /// Admin username for the peers that are set up.
    #[arg(long, default_value = "admin")]
    admin: String,
    /// Admin password.
    #[arg(long, default_value = "admin")]
    password: String,
}

fn named_pid(text: &str) -> Result<(String, u32)> {
    let (name, pid) = text.split_once('=').context("expected NAME=PID")?;
    Ok((name.to_owned(), pid.parse()?))
}

/// The Keyraft that the benchmark started. It is stopped on drop.
enum Keyraft {
    One(Server, StartUp),
    Three(Servers),
}

impl Keyraft {
    async fn start(binary: &Path, options: &Options) -> Result<Self> {
        let (server, start_up) = match &options.database {
            Some(database) if options.three_nodes => {
                let folder = std::env::temp_dir().join(format!("keyraft-bench-{}", std::process::id()));
                let variables = [("KC_HEALTH_ENABLED", "false"), ("KC_METRICS_ENABLED", "false")];
                return Servers::start(binary, database, folder, &variables).await.map(Self::Three);
            }
            Some(database) => Server::start_on(binary, database, ADMIN).await?,
            None => Server::start(binary, ADMIN).await?,
        };
        Ok(Self::One(server, start_up))
    }

    fn nodes(&self) -> Vec<Peer> {
        match self {
            Self::One(server, _) => vec![server.peer()],
            Self::Three(servers) => servers.peers(),
        }
    }
}

/// Runs every scenario against every provider and prints the tables.
pub(crate) async fn run(options: Options) -> Result<()> {
    let baseline = Workload::new()?.measure();
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let keyraft = match &options.server {
        Some(binary) => Some(Keyraft::start(binary, &options).await?),
        None => None,
    };
    let admin = (options.admin.as_str(), options.password.as_str());
    let peers = clusters(&options.peers).into_iter().map(|nodes| (nodes, admin));
    let all: Vec<_> = keyraft.iter().map(|keyraft| (keyraft.nodes(), ADMIN)).chain(peers).collect();
    let (first, first_admin) = all.first().context("nothing to measure: name a --server or a --peer")?;
    for (name, _) in &options.database_pids {
        ensure!(all.iter().any(|(nodes, _)| nodes[0].name == *name), "--database-pid: no provider {name:?}");
    }
    tokio::time::sleep(Duration::from_secs_f64(options.idle)).await;
    let mut deployments = Vec::new();
    let mut providers = Vec::new();
    for (nodes, admin) in &all {
        let name = nodes[0].name.clone();
        print_line(&format!("preparing {name}"));
        let deployment = Deployment::prepare(nodes.clone(), *admin, &options).await?;
        let resident = (deployment.idle_bytes, deployment.sum_over_nodes(process::resident_bytes)?);
        providers.push(Provider { name, outcomes: Vec::new(), resident });
        deployments.push(deployment);
    }
    let start_up = if let Some(Keyraft::One(_, start_up)) = &keyraft { Some(*start_up) } else { None };
    let load = format!(
        "{} users, {} of them active. Each row is measured for {} s, after a warm-up that is capped at {} s.",
        count(options.users as f64),
        count(options.active_users as f64),
        options.seconds * options.rounds.max(1) as f64,
        options.warm_up_cap.max(options.warm_up),
    );
    let mut results = Results { baseline, load, start_up, scenarios: Vec::new(), providers, growth: None };
    print_line(table::DETAILS_HEAD);
    for scenario in Scenario::ALL {
        if options.only.is_empty() || options.only.iter().any(|text| scenario.name.contains(text)) {
            add_row(&mut results, scenario, &deployments, &options).await?;
            save(&results, &options).await?;
        }
    }
    if options.sessions > 0 {
        results.growth = Some(grow(&first[0], *first_admin, &options).await?);
    }
    print_line(&format!("\n{}", results.markdown()?));
    save(&results, &options).await
}

/// Groups peers by name, in the order of their first appearance.
fn clusters(peers: &[Peer]) -> Vec<Vec<Peer>> {
    let mut clusters: Vec<Vec<Peer>> = Vec::new();
    for peer in peers {
        match clusters.iter_mut().find(|nodes| nodes[0].name == peer.name) {
            Some(nodes) => nodes.push(peer.clone()),
            None => clusters.push(vec![peer.clone()]),
        }
    }
    clusters
}

/// Measures a scenario at each provider. One failed operation leaves that provider without a result.
async fn add_row(
    results: &mut Results,
    scenario: Scenario,
    deployments: &[Deployment],
    options: &Options,
) -> Result<()> {
    for (deployment, provider) in deployments.iter().zip(&mut results.providers) {
        let outcome = steady::measure(deployment, scenario, options).await;
        print_line(&match &outcome {
            Ok(outcome) => table::details_row(scenario.name, &provider.name, outcome),
            Err(error) => format!("| {} | {} | not measured: {error:#}", scenario.name, provider.name),
        });
        provider.outcomes.push(outcome.ok());
        provider.resident.1 = deployment.sum_over_nodes(process::resident_bytes)?;
    }
    results.scenarios.push(scenario);
    Ok(())
}

async fn save(results: &Results, options: &Options) -> Result<()> {
    if let Some(path) = &options.markdown {
        tokio::fs::write(path, results.markdown()?).await?;
    }
    Ok(())
}

async fn grow(peer: &Peer, admin: (&str, &str), options: &Options) -> Result<Growth> {
    let growth = session_memory::growth(peer, admin, options.sessions, options.connections).await?;
    for (sessions, bytes) in [(0.0, growth.before)].iter().chain(&growth.points) {
        print_line(&format!("  {:>9} sessions: {:>7.1} MiB resident", count(*sessions), bytes / 1_048_576.0));
    }
    print_line(&format!("  {:.0} bytes per session with two clients", growth.slope()));
    Ok(growth)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_of_one_name_are_one_cluster() {
        let peers: [Peer; 3] = ["b=x,1", "a=y,2", "b=z,3"].map(|text| text.parse().unwrap());

        let pids: Vec<Vec<_>> =
            clusters(&peers).iter().map(|nodes| nodes.iter().map(|node| node.pid).collect()).collect();

        assert_eq!(pids, [vec![1, 3], vec![2]]);
    }
}
