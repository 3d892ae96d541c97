//! Measures token refreshes over HTTP on three complete servers that share a database.

use std::{path::Path, time::Duration};

use anyhow::{Result, bail};
use serde_json::json;

use crate::{
    measure::{self, Contender, Measurement, RunSettings},
    print_line,
    scenario::{Operation, Scenario},
    servers::{ADMIN, PUBLIC, Servers},
    setup::{self, ES256, Target},
    table::count,
};

/// Requests in flight across the three servers.
const CONNECTIONS: usize = 48;

/// The measured refresh rates.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RefreshRates {
    /// Without refresh token rotation: a refresh is a read.
    reused: Measurement,
    /// With refresh token rotation: a refresh is a Raft command.
    rotated: Measurement,
}

impl RefreshRates {
    /// Returns names and measurements as table rows.
    pub(crate) fn rows(&self) -> [(&'static str, Measurement); 2] {
        [
            ("refreshes/s over HTTP on three servers, ES256, two signatures each", self.reused),
            ("refreshes/s with `revokeRefreshToken`, one fsynced command each", self.rotated),
        ]
    }
}

/// Starts three servers and refreshes tokens on all of them.
///
/// # Errors
/// Fails if a server does not start or a refresh fails.
pub(crate) async fn measure(
    binary: &Path,
    database: &str,
    folder: &Path,
    round: Duration,
    rounds: usize,
) -> Result<RefreshRates> {
    let servers = Servers::start(binary, database, folder.join("servers"), &[]).await?;
    let nodes = servers.peers();
    let pids: Vec<u32> = nodes.iter().map(|node| node.pid).collect();
    let pace = RunSettings { connections: CONNECTIONS, warm_up: round, round, rounds };
    let mut results = Vec::new();
    for (name, revokes) in [("bench-kept", false), ("bench-rotated", true)] {
        let realm = json!({
            "realm": name, "enabled": true, "ssoSessionIdleTimeout": 36000, "accessTokenLifespan": 3600,
            "revokeRefreshToken": revokes, "refreshTokenMaxReuse": 0,
        });
        let target = setup::realm(&nodes[0], ADMIN, realm).await?;
        let targets = nodes.iter().map(|node| target.with_base_url(PUBLIC, &node.url));
        let targets = targets.collect::<Result<Vec<Target>>>()?;
        let scenario = Scenario { name: "refresh", operation: Operation::Refresh, client: ES256 };
        let contender = Contender { targets, pids: pids.clone() };
        let measured = measure::run(scenario, &[contender], pace).await.remove(0)?;
        print_line(&format!("{name}: {} refreshes/s on three servers", count(measured.per_second)));
        results.push(measured);
    }
    let [reused, rotated] = results[..] else { bail!("expected measurements of two realms") };
    Ok(RefreshRates { reused, rotated })
}
