//! Runs a hiqlite node for comparison in the benchmark: its cache over TLS, either in files that are synced before a
//! write is acknowledged, or without files.
//!
//! `bench-peer-hiqlite ID FOLDER PORT,PORT,… files|process`; see `crates/bench/src/cluster/replica.rs`.

#[path = "../../../src/cluster/replica.rs"]
mod replica;

use std::time::Duration;

use anyhow::{Context as _, Result};
use hiqlite::{CacheVariants, Client, LogSync, Node, NodeConfig, tls::ServerTlsConfig};

use crate::replica::{Replica, VALUE};

#[derive(Debug)]
struct Cache;

impl CacheVariants for Cache {
    fn hiqlite_cache_index(&self) -> usize {
        0
    }

    fn hiqlite_cache_variants() -> &'static [(usize, &'static str)] {
        &[(0, "Bench")]
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [id, folder, ports, kept] = &words[..] else { anyhow::bail!("ID FOLDER PORTS files|process") };
    let ports: Vec<&str> = ports.split(',').collect();
    let nodes = (1..).zip(ports.chunks(2)).map(|(id, ports)| Node {
        id,
        addr_raft: format!("127.0.0.1:{}", ports[0]),
        addr_api: format!("127.0.0.1:{}", ports.get(1).copied().unwrap_or_default()),
    });
    let config = NodeConfig {
        node_id: id.parse().context("the node id must be a number")?,
        nodes: nodes.collect(),
        listen_addr_api: "127.0.0.1".into(),
        listen_addr_raft: "127.0.0.1".into(),
        data_dir: folder.clone().into(),
        wal_sync: LogSync::Immediate,
        cache_storage_disk: kept == "files",
        tls_raft: Some(ServerTlsConfig::TlsAutoCertificates),
        tls_api: Some(ServerTlsConfig::TlsAutoCertificates),
        secret_raft: "a-secret-of-the-benchmark".to_owned(),
        secret_api: "another-secret-of-the-benchmark".to_owned(),
        ..NodeConfig::default()
    };
    let client = hiqlite::start_node_with_cache::<Cache>(config).await?;
    client.wait_until_healthy_cache().await;
    // Wait for a majority of all three nodes, not of those that have joined so far.
    while client.metrics_cache().await?.membership_config.voter_ids().count() < ports.len() / 2 {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    replica::serve(Hiqlite(client)).await
}

struct Hiqlite(Client);

impl Replica for Hiqlite {
    async fn is_leader(&self) -> bool {
        self.0.is_leader_cache().await
    }

    async fn write(&self, writer: usize) -> Result<()> {
        // The key has the length of a session id.
        let key = format!("3f1c0a52-7a0d-4a6e-9c41-0d6b4d5f0a01-writer-{writer}");
        Ok(self.0.put(Cache, key, &"v".repeat(VALUE), None).await?)
    }

    async fn fill(&self, _: usize) -> Result<Option<u64>> {
        Ok(None)
    }
}
