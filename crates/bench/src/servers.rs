//! Starts three Keyraft nodes in production mode, as one cluster on one database.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};

use crate::{http::Http, peer::Peer, ports::free_port, process, relay::Network, setup};

/// The admin credentials. Production mode rejects a short password.
pub(crate) const ADMIN: (&str, &str) = ("admin", "not-short-at-all-for-a-benchmark");
/// The public URL that the three servers share.
pub(crate) const PUBLIC: &str = "http://localhost:8080";
/// The time allowed for the servers to start.
const TIMEOUT: Duration = Duration::from_mins(2);

/// The server processes, each with its URL. They are stopped and their folder is removed on drop.
pub(crate) struct Servers {
    nodes: Vec<(Child, String)>,
    /// The URLs of the nodes' management ports.
    pub(crate) management: Vec<String>,
    folder: PathBuf,
}

impl Servers {
    /// Starts the nodes with additional environment variables, and waits until each of them issues a token.
    pub(crate) async fn start(
        binary: &Path,
        database: &str,
        folder: PathBuf,
        variables: &[(&str, &str)],
    ) -> Result<Self> {
        Self::start_on(None, binary, database, folder, variables).await
    }

    /// Like [`Self::start`], with nodes that reach each other through a network.
    pub(crate) async fn start_on(
        network: Option<&Network>,
        binary: &Path,
        database: &str,
        folder: PathBuf,
        variables: &[(&str, &str)],
    ) -> Result<Self> {
        let ports = (0..9).map(|_| free_port()).collect::<Result<Vec<_>>>()?;
        let (peers, http_ports) = ports.split_at(3);
        let advertised = peers.iter().map(|port| network.map_or(Ok(*port), |network| network.relay(*port)));
        let all: Vec<_> = advertised.map(|port| Ok(format!("127.0.0.1:{}", port?))).collect::<Result<_>>()?;
        let mut servers = Self { nodes: Vec::new(), management: Vec::new(), folder };
        for index in 0..3 {
            let folder = servers.folder.join(index.to_string());
            std::fs::create_dir_all(&folder)?;
            let log = std::fs::File::options().create(true).append(true).open(folder.join("log"))?;
            let node = Command::new(std::path::absolute(binary)?)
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
                .envs(variables.iter().copied())
                .current_dir(&folder)
                .stdin(Stdio::null())
                .stdout(log.try_clone()?)
                .stderr(log)
                .spawn()
                .with_context(|| format!("cannot start {}", binary.display()))?;
            servers.management.push(format!("http://127.0.0.1:{}", http_ports[2 * index + 1]));
            servers.nodes.push((node, format!("http://127.0.0.1:{}", http_ports[2 * index])));
        }
        servers.ready().await?;
        Ok(servers)
    }

    /// Returns the nodes as providers to measure.
    pub(crate) fn peers(&self) -> Vec<Peer> {
        let nodes = self.nodes.iter();
        nodes
            .map(|(node, url)| Peer { name: "Keyraft".to_owned(), url: url.clone(), pid: node.id() })
            .collect()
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
