//! Starts Keycloak with the script `peers/keycloak/serve`.

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use url::Url;

use crate::{peer::Peer, process, relay::Network};

pub(super) const ADMIN: (&str, &str) = ("admin", "admin");
const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/peers/keycloak/serve");
/// The HTTP port of the first node.
const PORT: u16 = 8495;
/// The difference between a node's cluster port and its HTTP port in the script.
const CLUSTER_OFFSET: u16 = 1_000;

/// Running nodes, which stop on drop.
pub(super) struct Keycloak {
    script: Child,
    pub(super) nodes: Vec<Peer>,
}

impl Keycloak {
    /// Starts the nodes, which reach each other through `network`, and waits until each answers.
    pub(super) fn start(home: &Path, database: &Url, count: u16, network: &Network) -> Result<Self> {
        let relay = |node| Ok(network.relay(PORT + CLUSTER_OFFSET + node)?.to_string());
        let relays = (0..count).map(relay).collect::<Result<Vec<_>>>()?;
        let mut script = Command::new(SCRIPT)
            .arg(home)
            .args([database.port().unwrap_or(5432), PORT, count].map(|number| number.to_string()))
            .env("DATABASE", database.path().trim_start_matches('/'))
            .env("EXTERNAL_PORTS", relays.join(" "))
            .stdout(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot run {SCRIPT}"))?;
        let output = script.stdout.take();
        let mut keycloak = Self { script, nodes: Vec::new() };
        for line in BufReader::new(output.context("the script has no output")?).lines().take(count.into()) {
            keycloak.nodes.push(format!("Keycloak={}", line?).parse().map_err(anyhow::Error::msg)?);
        }
        ensure!(keycloak.nodes.len() == usize::from(count), "Keycloak did not start");
        Ok(keycloak)
    }
}

impl Drop for Keycloak {
    fn drop(&mut self) {
        process::end(&mut self.script);
    }
}
