//! Measures admin writes on one node, and logins and refreshes on three, with a delay to the database and between nodes.

mod keycloak;
mod writes;

use std::{path::PathBuf, time::Duration};

use anyhow::{Context as _, Result};
use clap::{Args, value_parser};
use url::Url;

use self::keycloak::Keycloak;
use super::{deployment::Deployment, steady};
use crate::{
    database::Database,
    peer::Peer,
    print_line, process,
    relay::Network,
    scenario::{Operation, Scenario},
    server::Server,
    servers::{ADMIN, Servers},
    table::count,
};

/// The round-trip times of the logins and refreshes, in milliseconds.
const DELAYS: [u64; 3] = [0, 2, 10];

/// The options of `bench distance`.
#[derive(Args, Debug)]
#[group(id = "distance")]
pub(crate) struct Options {
    /// An unpacked Keycloak, which is started on the same PostgreSQL and measured after Keyraft.
    #[arg(long)]
    keycloak: Option<PathBuf>,
    /// Admin requests for each figure.
    #[arg(long, default_value_t = 800, value_parser = value_parser!(u32).range(16..=1_000_000))]
    requests: u32,
    /// Unmeasured passes over all admin requests.
    #[arg(long, default_value_t = 3)]
    warm_up_passes: u32,
    #[command(flatten)]
    common: super::Options,
}

impl Options {
    fn includes(&self, row: &str) -> bool {
        self.common.only.is_empty() || self.common.only.iter().any(|text| row.contains(text))
    }
}

/// One provider's part of a table: the name of each row, with its cells.
type Cells = Vec<(&'static str, Vec<String>)>;

/// Running nodes, which stop on drop.
enum Nodes {
    One(Server),
    Three(Servers),
    Keycloak(Keycloak),
}

impl Nodes {
    /// Starts a Keycloak if one is given, and otherwise Keyraft. Every connection of theirs passes `network`.
    async fn start(
        options: &Options,
        keycloak: Option<&PathBuf>,
        nodes: u16,
        database: &Database<'_>,
        network: &Network,
    ) -> Result<Self> {
        let mut url = database.url.clone();
        url.set_port(Some(network.relay(url.port().unwrap_or(5432))?)).ok().context("the URL has no host")?;
        if let Some(home) = keycloak {
            return Keycloak::start(home, &url, nodes, network).map(Self::Keycloak);
        }
        let binary = options.common.server.as_ref().context("name a --server")?;
        if nodes == 1 {
            return Ok(Self::One(Server::start_on(binary, url.as_str(), ADMIN).await?.0));
        }
        let folder = std::env::temp_dir().join(format!("keyraft-distance-{}", std::process::id()));
        Servers::start_on(Some(network), binary, url.as_str(), folder, &[]).await.map(Self::Three)
    }

    fn peers(&self) -> Vec<Peer> {
        match self {
            Self::One(server) => vec![server.peer()],
            Self::Three(servers) => servers.peers(),
            Self::Keycloak(keycloak) => keycloak.nodes.clone(),
        }
    }

    fn admin(&self) -> (&'static str, &'static str) {
        if let Self::Keycloak(_) = self { keycloak::ADMIN } else { ADMIN }
    }
}

/// Runs the benchmark and prints its tables.
pub(crate) async fn run(options: &Options) -> Result<()> {
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let postgres = Url::parse(options.common.database.as_deref().context("name a --database")?)?;
    let is_stateful = |scenario: &Scenario| {
        matches!(
            scenario.operation,
            Operation::Refresh | Operation::RotatingRefresh | Operation::BrowserLogin
        )
    };
    let is_chosen = |scenario: &Scenario| scenario.client.alg == "RS256" && options.includes(scenario.name);
    let scenarios: Vec<_> = Scenario::ALL.into_iter().filter(is_stateful).filter(is_chosen).collect();
    let mut of_writes = Vec::new();
    let mut of_sessions = Vec::new();
    for keycloak in [None].into_iter().chain(options.keycloak.as_ref().map(Some)) {
        if options.includes("admin") {
            let network = Network::default();
            let database = Database::create(&postgres, "one")?;
            let nodes = Nodes::start(options, keycloak, 1, &database, &network).await?;
            of_writes.push(writes::measure(&nodes.peers()[0], nodes.admin(), &network, options).await?);
        }
        if !scenarios.is_empty() {
            let network = Network::default();
            let database = Database::create(&postgres, "three")?;
            let nodes = Nodes::start(options, keycloak, 3, &database, &network).await?;
            of_sessions.push(measure_sessions(&nodes, &scenarios, &network, &options.common).await?);
        }
    }
    print_table("One node | Round trips | Per second, 0 ms | Per second, 10 ms", &of_writes);
    print_table("Three nodes: per second (p50 in ms) | 0 ms | 2 ms | 10 ms", &of_sessions);
    Ok(())
}

async fn measure_sessions(
    nodes: &Nodes,
    scenarios: &[Scenario],
    network: &Network,
    options: &super::Options,
) -> Result<Cells> {
    let deployment = Deployment::prepare(nodes.peers(), nodes.admin(), options).await?;
    let mut rows = Vec::new();
    for scenario in scenarios {
        let mut cells = Vec::new();
        for delay in DELAYS {
            network.set_round_trip(Duration::from_millis(delay));
            let outcome = steady::measure(&deployment, *scenario, options).await?;
            let rate = count(outcome.usage.operations / outcome.usage.wall);
            let cap = if outcome.is_capped { " †" } else { "" };
            cells.push(format!("{rate} ({:.1}){cap}", outcome.p50.as_secs_f64() * 1e3));
        }
        print_line(&format!("{}: {}: {}", nodes.peers()[0].name, scenario.name, cells.join(", ")));
        rows.push((scenario.name, cells));
    }
    Ok(rows)
}

/// Prints the figures of all providers in each cell, separated by a colon.
fn print_table(head: &str, providers: &[Cells]) {
    let Some(first) = providers.first() else { return };
    print_line(&format!("\n| {head} |\n|---|---:|---:|---:|"));
    for (row, (name, cells)) in first.iter().enumerate() {
        let cell =
            |column: usize| providers.iter().map(|rows| rows[row].1[column].as_str()).collect::<Vec<_>>();
        let cells: Vec<_> = (0..cells.len()).map(|column| cell(column).join(" : ")).collect();
        print_line(&format!("| {name} | {} |", cells.join(" | ")));
    }
}
