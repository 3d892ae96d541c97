//! Nodes in one process over real sockets and a database that lives in memory.

use std::{
    collections::BTreeMap,
    fs,
    net::{SocketAddr, TcpListener},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use futures::{FutureExt, future::BoxFuture};
use keyraft_cluster::{
    CaSeed, Cluster, ClusterRow, Discovery, Error, Formation, Founding, Group, NetworkSettings, Operators,
    Patience, Registry, RegistryError, Settings, Status, Tls,
};

/// A timeout long enough for a machine busy with other tests. It is reached only on failure.
const LATEST: Duration = Duration::from_mins(1);

/// An in-memory implementation of the cluster's registry.
#[derive(Debug, Default)]
pub struct Database {
    rows: Mutex<BTreeMap<u64, (ClusterRow, u64)>>,
    boots: Mutex<BTreeMap<(u64, u64), u64>>,
    is_away: AtomicBool,
}

impl Database {
    pub fn go_away(&self, away: bool) {
        self.is_away.store(away, Ordering::Relaxed);
    }

    pub fn row(&self) -> Option<ClusterRow> {
        self.rows.lock().unwrap().last_key_value().map(|(_, (row, _))| row.clone())
    }

    fn check(&self) -> Result<(), RegistryError> {
        if self.is_away.load(Ordering::Relaxed) {
            return Err(RegistryError::Away("away".into()));
        }
        Ok(())
    }
}

impl Registry for Database {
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

    fn note_boot(&self, epoch: u64, id: u64, boot: u64) -> BoxFuture<'_, Result<bool, RegistryError>> {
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
    folder: PathBuf,
    ports: Vec<u16>,
}

/// One node.
pub struct Node {
    pub name: String,
    pub addr: String,
    pub dir: PathBuf,
    pub operators: Operators,
    pub cluster: Option<Cluster>,
}

impl Drop for Lab {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.folder));
    }
}

/// Returns ports that are currently free.
fn free_ports(count: usize) -> Vec<u16> {
    let held: Vec<_> = (0..count).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    held.iter().map(|listener| listener.local_addr().unwrap().port()).collect()
}

impl Lab {
    /// Creates `count` nodes without starting them.
    pub fn new(count: usize) -> Self {
        // Log the nodes' output if `RUST_LOG` is set. The first test in the process installs the subscriber.
        drop(
            tracing_subscriber::fmt()
                .with_env_filter(tracing_subscriber::EnvFilter::from_default_env())
                .try_init(),
        );
        let folder = std::env::temp_dir().join(format!("keyraft-members-{:032x}", rand::random::<u128>()));
        let ports = free_ports(count + 2);
        let node = |place: usize| Node {
            name: format!("k-{place}"),
            addr: format!("127.0.0.1:{}", ports[place]),
            dir: folder.join(format!("{place}/cluster")),
            operators: Operators::default(),
            cluster: None,
        };
        let nodes = (0..count).map(node).collect();
        Self { database: Arc::default(), nodes, remove_after: Duration::from_mins(10), folder, ports }
    }

    /// Returns a port that no node has used.
    pub fn spare_port(&self, number: usize) -> u16 {
        self.ports[self.nodes.len() + number]
    }

    pub fn settings(&mut self, place: usize) -> Settings {
        self.nodes[place].operators = Operators::default();
        let node = &self.nodes[place];
        let addresses = self.nodes.iter().map(|node| node.addr.clone()).collect();
        let founding = Founding {
            expect: self.nodes.len().min(3),
            discovery: Discovery::Static(addresses),
            registry: Some(Arc::clone(&self.database) as Arc<dyn Registry>),
            replicas_file: Some(self.folder.join("replicas")),
            patience: Patience { replace: Duration::from_secs(6), remove: self.remove_after },
            operators: node.operators.clone(),
        };
        let mut settings = Settings::new(&node.dir);
        settings.timing = crate::common::group::patient();
        settings.group = Group::Network(Box::new(NetworkSettings {
            cluster: "lab".to_owned(),
            name: node.name.clone(),
            listen: node.addr.parse::<SocketAddr>().unwrap(),
            advertise: node.addr.clone(),
            tls: Tls::Derived(vec![CaSeed::new([7; 32])]),
            formation: Formation::Founded(founding),
        }));
        settings
    }

    /// Starts a node and waits until it is open.
    pub async fn start(&mut self, place: usize) -> Result<(), Error> {
        let settings = self.settings(place);
        self.nodes[place].cluster = Some(Cluster::open(settings).await?);
        Ok(())
    }

    /// Starts several at once and waits until all are ready.
    pub async fn start_all(&mut self, places: &[usize]) {
        let settings: Vec<_> = places.iter().map(|place| self.settings(*place)).collect();
        let opened = futures::future::join_all(settings.into_iter().map(Cluster::open)).await;
        for (place, opened) in places.iter().zip(opened) {
            self.nodes[*place].cluster = Some(opened.unwrap());
        }
        for place in places {
            self.ready(*place).await;
        }
    }

    /// Stops a node as a signal would.
    pub async fn stop(&mut self, place: usize) {
        if let Some(cluster) = self.nodes[place].cluster.take() {
            cluster.shutdown().await.unwrap();
        }
    }

    /// Waits until a node is ready.
    pub async fn ready(&self, place: usize) {
        eventually(&format!("node {place} is ready"), async || match self.cluster(place).unready() {
            None => Ok(()),
            Some(why) => Err(why),
        })
        .await;
    }

    pub fn cluster(&self, place: usize) -> &Cluster {
        self.nodes[place].cluster.as_ref().unwrap()
    }

    /// Returns the status as this node reports it.
    pub async fn status(&self, place: usize) -> Status {
        self.cluster(place).status().await.unwrap()
    }

    /// Waits until the status satisfies a condition.
    pub async fn until(&self, place: usize, what: &str, is_so: impl Fn(&Status) -> bool) -> Status {
        let mut last = Status::default();
        let began = Instant::now();
        while began.elapsed() < LATEST {
            last = self.status(place).await;
            if is_so(&last) {
                return last;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("timed out waiting until {what}: {last:#?}");
    }

    pub fn wipe(&self, place: usize) {
        fs::remove_dir_all(&self.nodes[place].dir).unwrap();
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
        .filter(|node| node.role != keyraft_cluster::Role::Learner)
        .map(|node| node.name.clone())
        .collect();
    names.sort();
    names
}

/// Waits until a condition holds.
pub async fn eventually(what: &str, mut is_so: impl AsyncFnMut() -> Result<(), String>) {
    let began = Instant::now();
    let mut why = String::new();
    while began.elapsed() < LATEST {
        match is_so().await {
            Ok(()) => return,
            Err(now) => why = now,
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("not in {LATEST:?}: {what}: {why}");
}

/// Copies a folder recursively.
pub fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let place = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &place);
        } else {
            fs::copy(entry.path(), place).unwrap();
        }
    }
}
