//! Nodes in one process over real sockets and a database that lives in memory.

use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::{FutureExt, future::BoxFuture};
use keyraft_cluster::{
    CaSeed, Cluster, ClusterRow, ClusterSettings, Error, Formation, FoundingSettings, MemberRegistry,
    MemberTimeouts, NetworkSettings, OperatorHandle, PeerDiscovery, PeerTls, RaftGroup, RegistryError,
    Status,
};

use crate::{eventually, free_port, not_yet, ready_if};

/// An in-memory implementation of the cluster's registry.
#[derive(Debug, Default)]
pub struct Database {
    rows: Mutex<BTreeMap<u64, (ClusterRow, u64)>>,
    boots: Mutex<BTreeMap<(u64, u64), u64>>,
    is_unavailable: AtomicBool,
}

impl Database {
    pub fn set_unavailable(&self, unavailable: bool) {
        self.is_unavailable.store(unavailable, Ordering::Relaxed);
    }

    pub fn row(&self) -> Option<ClusterRow> {
        self.rows.lock().unwrap().last_key_value().map(|(_, (row, _))| row.clone())
    }

    fn check(&self) -> Result<(), RegistryError> {
        if self.is_unavailable.load(Ordering::Relaxed) {
            return Err(RegistryError::Unavailable("away".into()));
        }
        Ok(())
    }
}

impl MemberRegistry for Database {
    fn read(&self) -> BoxFuture<'_, Result<Option<ClusterRow>, RegistryError>> {
        async move { self.check().map(|()| self.row()) }.boxed()
    }

    fn form(&self, row: ClusterRow) -> BoxFuture<'_, Result<ClusterRow, RegistryError>> {
        async move {
            self.check()?;
            self.rows.lock().unwrap().entry(row.epoch).or_insert((row.clone(), 0));
            Ok(self.row().unwrap_or(row))
        }
        .boxed()
    }

    fn set_members(
        &self,
        epoch: u64,
        at: u64,
        members: Vec<String>,
    ) -> BoxFuture<'_, Result<(), RegistryError>> {
        async move {
            self.check()?;
            if let Some((row, index)) = self.rows.lock().unwrap().get_mut(&epoch)
                && *index < at
            {
                (row.members, *index) = (members, at);
            }
            Ok(())
        }
        .boxed()
    }

    fn record_boot(&self, epoch: u64, id: u64, boot: u64) -> BoxFuture<'_, Result<bool, RegistryError>> {
        async move {
            self.check()?;
            let mut boots = self.boots.lock().unwrap();
            let known = boots.entry((epoch, id)).or_default();
            let is_later = *known < boot;
            *known = boot.max(*known);
            Ok(is_later)
        }
        .boxed()
    }
}

/// Some nodes, not all of which need to run.
pub struct Lab {
    pub database: Arc<Database>,
    pub nodes: Vec<Node>,
    /// The time after which an unresponsive node is removed if there is no replicas file.
    pub remove_after: Duration,
    /// The storage of session rows, if any.
    pub backing: Option<Arc<dyn keyraft_cluster::backing::Backing>>,
    folder: PathBuf,
    ports: Vec<u16>,
}

/// One node.
pub struct Node {
    pub name: String,
    pub addr: String,
    pub dir: PathBuf,
    pub operators: OperatorHandle,
    pub cluster: Option<Cluster>,
}

impl Drop for Lab {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.folder));
    }
}

impl Lab {
    /// Creates `count` nodes without starting them.
    pub fn new(count: usize) -> Self {
        // Log the nodes' output if `RUST_LOG` is set. The first test in the process installs the subscriber.
        if std::env::var_os("RUST_LOG").is_some() {
            drop(tracing_subscriber::fmt::try_init());
        }
        let folder = std::env::temp_dir().join(format!("keyraft-members-{:032x}", rand::random::<u128>()));
        let ports: Vec<u16> = (0..count + 2).map(|_| free_port().unwrap()).collect();
        let node = |index: usize| Node {
            name: format!("k-{index}"),
            addr: format!("127.0.0.1:{}", ports[index]),
            dir: folder.join(format!("{index}/cluster")),
            operators: OperatorHandle::default(),
            cluster: None,
        };
        let nodes = (0..count).map(node).collect();
        Self {
            database: Arc::default(),
            nodes,
            remove_after: Duration::from_mins(10),
            backing: None,
            folder,
            ports,
        }
    }

    /// Returns a port that no node has used.
    pub fn spare_port(&self, number: usize) -> u16 {
        self.ports[self.nodes.len() + number]
    }

    pub fn settings(&mut self, index: usize) -> ClusterSettings {
        self.nodes[index].operators = OperatorHandle::default();
        let node = &self.nodes[index];
        let addresses = self.nodes.iter().map(|node| node.addr.clone()).collect();
        let founding = FoundingSettings {
            expect: self.nodes.len().min(3),
            is_automatic: false,
            discovery: PeerDiscovery::Static(addresses),
            registry: Some(Arc::clone(&self.database) as Arc<dyn MemberRegistry>),
            replicas_file: Some(self.folder.join("replicas")),
            zone: None,
            timeouts: MemberTimeouts { replace: Duration::from_secs(6), remove: self.remove_after },
            operators: node.operators.clone(),
        };
        let mut settings = ClusterSettings::new(&node.dir);
        settings.backing.clone_from(&self.backing);
        settings.timing = crate::common::group::relaxed_timing();
        settings.group = RaftGroup::Network(Box::new(NetworkSettings {
            cluster: "lab".to_owned(),
            name: node.name.clone(),
            listen: node.addr.parse::<SocketAddr>().unwrap(),
            advertise: node.addr.clone(),
            tls: PeerTls::Derived(vec![CaSeed::new([7; 32])]),
            formation: Formation::Founded(founding),
        }));
        settings
    }

    /// Starts a node and waits until it is open.
    pub async fn start(&mut self, index: usize) -> Result<(), Error> {
        let settings = self.settings(index);
        self.nodes[index].cluster = Some(Cluster::open(settings).await?);
        Ok(())
    }

    /// Starts several at once and waits until all are ready.
    pub async fn start_all(&mut self, indexes: &[usize]) {
        let settings: Vec<_> = indexes.iter().map(|index| self.settings(*index)).collect();
        let opened = futures::future::join_all(settings.into_iter().map(Cluster::open)).await;
        for (index, opened) in indexes.iter().zip(opened) {
            self.nodes[*index].cluster = Some(opened.unwrap());
        }
        for index in indexes {
            self.ready(*index).await;
        }
    }

    /// Stops a node as a signal would.
    pub async fn stop(&mut self, index: usize) {
        if let Some(cluster) = self.nodes[index].cluster.take() {
            cluster.shutdown().await.unwrap();
        }
    }

    /// Waits until a node is ready.
    pub async fn ready(&self, index: usize) {
        let ready =
            eventually(async || self.cluster(index).unready().map_or(Ok(()), |why| Err(not_yet(why))));
        ready.await.unwrap_or_else(|error| panic!("node {index} is not ready: {error}"));
    }

    pub fn cluster(&self, index: usize) -> &Cluster {
        self.nodes[index].cluster.as_ref().unwrap()
    }

    /// Returns the status as this node reports it.
    pub async fn status(&self, index: usize) -> Status {
        self.cluster(index).status().await.unwrap()
    }

    /// Waits until the status satisfies a condition.
    pub async fn until(&self, index: usize, what: &str, condition: impl Fn(&Status) -> bool) -> Status {
        let waited = eventually(async || {
            let status = self.status(index).await;
            ready_if!(condition(&status), "{status:#?}").map(|()| status)
        });
        waited.await.expect(what)
    }

    pub fn wipe(&self, index: usize) {
        fs::remove_dir_all(&self.nodes[index].dir).unwrap();
    }

    pub fn want_replicas(&self, count: usize) {
        fs::write(self.folder.join("replicas"), format!("{count}\n")).unwrap();
    }
}

/// Returns the sorted names of the voters.
pub fn voters(status: &Status) -> Vec<String> {
    let mut names: Vec<String> = status
        .nodes
        .iter()
        .filter(|node| node.role != keyraft_cluster::RaftRole::Learner)
        .map(|node| node.name.clone())
        .collect();
    names.sort();
    names
}

/// Copies a folder recursively.
pub fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let index = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &index);
        } else {
            fs::copy(entry.path(), index).unwrap();
        }
    }
}
