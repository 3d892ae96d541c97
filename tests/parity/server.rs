//! The real binary, started for one run on free ports with a data folder of its own.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use keyraft_harness::{Database, free_port};

use crate::http::{Origin, Request};

/// A server that ends with this value: one process, or several that are one cluster.
pub(crate) struct Server {
    nodes: Vec<Node>,
    pub(crate) base: String,
    pub(crate) management: String,
    _database: Option<Database>,
}

/// One process.
struct Node {
    child: Child,
    data: PathBuf,
    port: u16,
    management: u16,
}

/// The cluster settings of a process.
struct Cluster {
    database: String,
    /// The cluster port of each node.
    ports: Vec<u16>,
}

impl Server {
    /// Starts `binary` and waits until it answers.
    pub(crate) fn start(binary: &str) -> Result<Self> {
        let node = Node::start(binary, 0, free_port()?, None)?;
        Self::of(vec![node], None)
    }

    /// Starts so many nodes of one cluster, over a database of their own on the PostgreSQL that
    /// `KEYRAFT_TEST_PG_URL` names.
    pub(crate) fn start_nodes(binary: &str, count: usize) -> Result<Self> {
        let database = Database::on_postgres()?.context("nodes need PostgreSQL: set KEYRAFT_TEST_PG_URL")?;
        let ports = (0..count).map(|_| free_port()).collect::<Result<Vec<_>>>()?;
        let cluster = Cluster { database: database.url(), ports };
        let nodes = (0..count).map(|place| Node::start(binary, place, free_port()?, Some(&cluster)));
        Self::of(nodes.collect::<Result<_>>()?, Some(database))
    }

    fn of(nodes: Vec<Node>, database: Option<Database>) -> Result<Self> {
        let port = nodes[0].port;
        let base = format!("http://localhost:{port}");
        let management = format!("http://localhost:{}", nodes[0].management);
        let mut server = Self { nodes, base, management, _database: database };
        server.nodes.iter_mut().try_for_each(Node::wait)?;
        Ok(server)
    }

    /// Returns the nodes' ports, if there are several.
    pub(crate) fn ports(&self) -> Vec<u16> {
        if self.nodes.len() > 1 { self.nodes.iter().map(|node| node.port).collect() } else { Vec::new() }
    }
}

impl Node {
    fn start(binary: &str, place: usize, port: u16, cluster: Option<&Cluster>) -> Result<Self> {
        let management = free_port()?;
        let data = std::env::temp_dir().join(format!("keyraft-parity-{}-{place}", std::process::id()));
        std::fs::create_dir_all(&data)?;
        let log = File::create(data.join("log"))?;
        let mut command = Command::new(binary);
        // The server must not inherit settings from the test's environment.
        for (name, _) in std::env::vars_os().filter(|(n, _)| n.to_string_lossy().starts_with("KEYRAFT_")) {
            command.env_remove(name);
        }
        if let Some(Cluster { database, ports }) = cluster {
            let peers: Vec<_> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
            command
                .env("KEYRAFT_DB_URL", database)
                .env("KEYRAFT_MASTER_KEY", "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83vASNFZ4k=")
                .env("KEYRAFT_CLUSTER_EXPECT", ports.len().to_string())
                .env("KEYRAFT_CLUSTER_NODE_NAME", format!("keyraft-{place}"))
                .env("KEYRAFT_CLUSTER_LISTEN", "127.0.0.1")
                .env("KEYRAFT_CLUSTER_PORT", ports[place].to_string())
                .env("KEYRAFT_CLUSTER_NODES", peers.join(","))
                // Long timeouts for a shared machine: no node fails in this suite.
                .env("KEYRAFT_CLUSTER_HEARTBEAT", "250ms")
                .env("KEYRAFT_CLUSTER_ELECTION_MIN", "1500ms")
                .env("KEYRAFT_CLUSTER_ELECTION_MAX", "3s")
                .env("KEYRAFT_CLUSTER_LOST", "4s")
                .env("KEYRAFT_CLUSTER_CONNECT", "2s");
        }
        let child = command
            .args(["start-dev", "--http-host", "127.0.0.1", "--http-port", &port.to_string()])
            .args(["--http-management-port", &management.to_string(), "--data-dir"])
            .arg(&data)
            .env("KC_BOOTSTRAP_ADMIN_USERNAME", "admin")
            .env("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin")
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("starting {binary}"))?;
        Ok(Self { child, data, port, management })
    }

    fn wait(&mut self) -> Result<()> {
        let origin = Origin::new(&format!("http://localhost:{}", self.port))?;
        let ask = Request { method: "GET".into(), path: "/realms/master".into(), ..Request::default() };
        let started = Instant::now();
        while started.elapsed() < Duration::from_mins(2) {
            if origin.send(&ask, None).is_ok_and(|a| a.status == 200) {
                return Ok(());
            }
            if let Some(status) = self.child.try_wait()? {
                bail!("the server ended ({status}): {}", self.log());
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        bail!("no answer after two minutes: {}", self.log())
    }

    /// The end of what the server wrote.
    fn log(&self) -> String {
        let text = std::fs::read_to_string(self.data.join("log")).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = std::fs::remove_dir_all(&self.data);
    }
}
