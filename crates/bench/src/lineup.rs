//! The options and the start that the side-by-side benchmarks of one feature share.

use std::{path::PathBuf, time::Duration};

use anyhow::{Result, ensure};
use clap::Args;

use crate::{measure::RunSettings, peer::Peer, print_line, process, server::Server};

/// The default number of requests in flight.
pub(crate) const CONNECTIONS: usize = 16;

#[derive(Args, Debug)]
pub(crate) struct Lineup {
    /// Keyraft's binary, which is started, measured first, and stopped.
    #[arg(long)]
    server: Option<PathBuf>,
    /// `NAME=URL,PID`: a running server with Keycloak's admin API, where the benchmark's realm is replaced.
    #[arg(long = "peer")]
    peers: Vec<Peer>,
    /// Seconds per round.
    #[arg(long, default_value_t = 2.0)]
    seconds: f64,
    /// Admin username.
    #[arg(long, default_value = "admin")]
    admin: String,
    /// Admin password.
    #[arg(long, default_value = "admin")]
    password: String,
}

impl Lineup {
    pub(crate) fn admin(&self) -> (&str, &str) {
        (&self.admin, &self.password)
    }

    /// Prints the machine, and starts Keyraft with these environment variables. Returns it and all servers to measure.
    pub(crate) async fn start(&self, variables: &[(&str, &str)]) -> Result<(Option<Server>, Vec<Peer>)> {
        print_line(&format!("{}; load {}", process::machine(), process::load()));
        let server = match &self.server {
            Some(binary) => Some(Server::start_twice(binary, "start-dev", variables, self.admin()).await?.0),
            None => None,
        };
        let peers: Vec<Peer> = server.iter().map(Server::peer).chain(self.peers.iter().cloned()).collect();
        ensure!(!peers.is_empty(), "nothing to measure: name a --server or a --peer");
        Ok((server, peers))
    }

    /// Returns the settings of three rounds after `warm_up` seconds.
    pub(crate) fn settings(&self, connections: usize, warm_up: f64) -> RunSettings {
        let warm_up = Duration::from_secs_f64(warm_up);
        let round = Duration::from_secs_f64(self.seconds);
        RunSettings { connections, warm_up, round, rounds: 3 }
    }
}

/// Returns the head of a Markdown table with these columns, and then one for each server.
pub(crate) fn table_head(columns: &[&str], peers: &[Peer]) -> String {
    let names: Vec<&str> =
        columns.iter().copied().chain(peers.iter().map(|peer| peer.name.as_str())).collect();
    format!("| {} |\n|---|{}", names.join(" | "), "---:|".repeat(names.len() - 1))
}
