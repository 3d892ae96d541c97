//! Measures token refreshes over HTTP on three complete servers that share a database.

use std::{
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};
use serde_json::json;

use crate::{
    http::Http,
    measure::{self, Contender, Measurement, RunSettings},
    peer::Peer,
    print_line, process,
    scenario::{Operation, Scenario},
    setup::{self, ES256, Target},
    table::count,
};

/// The admin credentials. Production mode rejects a short password.
const ADMIN: (&str, &str) = ("admin", "not-short-at-all-for-a-benchmark");
/// The public URL that the three servers share.
const PUBLIC: &str = "http://localhost:8080";
/// The time allowed for the servers to start.
const TIMEOUT: Duration = Duration::from_mins(2);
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
    (round, rounds): (Duration, usize),
) -> Result<RefreshRates> {
    let mut servers = Servers::start(binary, database, folder)?;
    servers.ready().await?;
    let pids: Vec<u32> = servers.nodes.iter().map(|(node, _)| node.id()).collect();
    let pace = RunSettings { connections: CONNECTIONS, warm_up: round, round, rounds };
    let mut results = Vec::new();
    for (name, revokes) in [("bench-kept", false), ("bench-rotated", true)] {
        let first = Peer { name: name.to_owned(), url: servers.nodes[0].1.clone(), pid: pids[0] };
        let realm = json!({
            "realm": name, "enabled": true, "ssoSessionIdleTimeout": 36000, "accessTokenLifespan": 3600,
            "revokeRefreshToken": revokes, "refreshTokenMaxReuse": 0,
        });
        let target = setup::realm(&first, ADMIN, realm).await?;
        let targets = servers.nodes.iter().map(|(_, url)| target.with_base_url(PUBLIC, url));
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

/// The server processes, each with its URL.
struct Servers {
    nodes: Vec<(Child, String)>,
    folder: PathBuf,
}

impl Servers {
    fn start(binary: &Path, database: &str, folder: &Path) -> Result<Self> {
        let held: Vec<_> = (0..9).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<_, _>>()?;
        let ports: Vec<u16> = held.iter().map(|port| Ok(port.local_addr()?.port())).collect::<Result<_>>()?;
        drop(held);
        let (peers, http_ports) = ports.split_at(3);
        let all: Vec<_> = peers.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let mut servers = Self { nodes: Vec::new(), folder: folder.join("servers") };
        for index in 0..3 {
            let folder = servers.folder.join(index.to_string());
            std::fs::create_dir_all(&folder)?;
            let log = std::fs::File::options().create(true).append(true).open(folder.join("log"))?;
            let node = Command::new(binary)
                .arg("start")
                .env("KEYRAFT_DATA_DIR", folder.join("data"))
                .env("KEYRAFT_MASTER_KEY", "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNFZ4k=")
                .env("KEYRAFT_DB_URL", database)
                .env("KC_HTTP_ENABLED", "true")
                .env("KC_HTTP_HOST", "127.0.0.1")
                .env("KC_HOSTNAME", PUBLIC)
                .env("KC_HTTP_PORT", http_ports[2 * index].to_string())
                .env("KC_HTTP_MANAGEMENT_PORT", http_ports[2 * index + 1].to_string())
                .env("KC_BOOTSTRAP_ADMIN_USERNAME", ADMIN.0)
                .env("KC_BOOTSTRAP_ADMIN_PASSWORD", ADMIN.1)
                .env("KEYRAFT_CLUSTER_EXPECT", "3")
                .env("KEYRAFT_CLUSTER_NODE_NAME", format!("bench-{index}"))
                .env("KEYRAFT_CLUSTER_LISTEN", "127.0.0.1")
                .env("KEYRAFT_CLUSTER_PORT", peers[index].to_string())
                .env("KEYRAFT_CLUSTER_ADVERTISE", &all[index])
                .env("KEYRAFT_CLUSTER_NODES", all.join(","))
                .current_dir(&folder)
                .stdin(Stdio::null())
                .stdout(log.try_clone()?)
                .stderr(log)
                .spawn()
                .with_context(|| format!("cannot start {}", binary.display()))?;
            servers.nodes.push((node, format!("http://127.0.0.1:{}", http_ports[2 * index])));
        }
        Ok(servers)
    }

    async fn ready(&mut self) -> Result<()> {
        let began = Instant::now();
        for (node, url) in &mut self.nodes {
            while let Err(error) = setup::admin_token(&mut Http::default(), url, ADMIN).await {
                if let Some(status) = node.try_wait()? {
                    bail!("a server exited: {status}; see {}", self.folder.display());
                }
                if began.elapsed() > TIMEOUT {
                    return Err(error.context("a server does not respond"));
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
        Ok(())
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for (node, _) in &mut self.nodes {
            process::end(node);
        }
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}
