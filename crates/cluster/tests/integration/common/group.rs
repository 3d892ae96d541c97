//! Several nodes in one process, over loopback and TLS, with real files.

use std::{
    collections::BTreeMap,
    net::{SocketAddr, TcpListener},
    time::{Duration, Instant},
};

use keyraft_cluster::{
    CaSeed, Cluster, ClusterSettings, ClusterView, Error, Formation, Member, NetworkSettings, PeerTls,
    RaftGroup, RaftTiming,
    command::{Command, CommandOutcome, HandleHash},
};
use keyraft_model::UserId;

use super::{Folder, start};

/// The nodes; each is named by its id.
pub struct Nodes {
    members: BTreeMap<u64, Member>,
    folders: BTreeMap<u64, Folder>,
    running: BTreeMap<u64, Cluster>,
    seeds: Vec<[u8; 32]>,
    /// Adjusts each node's settings.
    adjust: fn(&mut ClusterSettings),
}

impl Nodes {
    /// Starts `count` nodes.
    pub async fn start(count: u64) -> Self {
        Self::start_with(count, |_| {}).await
    }

    /// Starts `count` nodes with adjusted settings.
    pub async fn start_with(count: u64, adjust: fn(&mut ClusterSettings)) -> Self {
        let members =
            (1..=count).map(|id| (id, Member::new(format!("node-{id}"), free_address().to_string())));
        let members: BTreeMap<_, _> = members.collect();
        let folders = members.keys().map(|id| (*id, Folder::new())).collect();
        let mut nodes = Self { members, folders, running: BTreeMap::new(), seeds: vec![[7; 32]], adjust };
        for id in 1..=count {
            nodes.resume(id).await;
        }
        nodes
    }

    /// Returns the node with this ID.
    pub fn node(&self, id: u64) -> &Cluster {
        &self.running[&id]
    }

    /// Returns the IDs of the running nodes.
    pub fn running(&self) -> Vec<u64> {
        self.running.keys().copied().collect()
    }

    /// Sets the CA seeds for nodes started from now on.
    pub fn set_seeds(&mut self, seeds: &[[u8; 32]]) {
        self.seeds = seeds.to_vec();
    }

    /// Returns a node's settings.
    pub fn settings(&self, id: u64) -> ClusterSettings {
        let member = &self.members[&id];
        let mut settings = ClusterSettings::new(self.folders[&id].path());
        settings.timing = relaxed_timing();
        (self.adjust)(&mut settings);
        settings.group = RaftGroup::Network(Box::new(NetworkSettings {
            cluster: "blue".to_owned(),
            name: member.name.clone(),
            listen: member.addr.parse().unwrap(),
            advertise: member.addr.clone(),
            tls: PeerTls::Derived(self.seeds.iter().map(|seed| CaSeed::new(*seed)).collect()),
            formation: Formation::Fixed { id, members: self.members.clone() },
        }));
        settings
    }

    /// Restarts a node on its existing disk.
    pub async fn resume(&mut self, id: u64) {
        let begun = Instant::now();
        loop {
            match Cluster::open(self.settings(id)).await {
                Ok(cluster) => {
                    self.running.insert(id, cluster);
                    return;
                }
                // The previous instance is still shutting down.
                Err(Error::Storage(_) | Error::Network(_)) if begun.elapsed() < Duration::from_secs(10) => {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                Err(error) => panic!("{error:?}"),
            }
        }
    }

    /// Stops a node abruptly, without notifying its peers.
    pub fn kill(&mut self, id: u64) {
        self.running.remove(&id);
    }

    /// Shuts a node down gracefully.
    pub async fn stop(&mut self, id: u64) {
        self.running.remove(&id).unwrap().shutdown().await.unwrap();
    }

    /// Waits for a leader with a quorum and returns its ID.
    pub async fn leader(&self) -> u64 {
        let begun = Instant::now();
        loop {
            for (id, cluster) in &self.running {
                if cluster.metrics().is_leader && cluster.has_recent_leader_contact() {
                    return *id;
                }
            }
            assert!(begun.elapsed() < Duration::from_secs(20), "no leader");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Waits until a condition holds.
    pub async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        let begun = Instant::now();
        while !holds(self) {
            assert!(begun.elapsed() < Duration::from_secs(20), "never: {what}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Returns timeouts that are long enough for a machine busy with other tests.
pub fn relaxed_timing() -> RaftTiming {
    RaftTiming {
        heartbeat: Duration::from_millis(200),
        election_min: Duration::from_millis(800),
        election_max: Duration::from_millis(1_600),
        lost: Duration::from_secs(3),
        connect: Duration::from_secs(2),
    }
}

/// Returns an unused address.
pub fn free_address() -> SocketAddr {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap()
}

/// Retries a command until it gets a response, as a browser would. An attempt without a response may have been applied.
pub async fn write_with_retries(cluster: &Cluster, command: Command) -> CommandOutcome {
    retry(cluster, || command.clone()).await
}

/// Waits for a view. A node that has just started has no leader contact yet.
pub async fn view(cluster: &Cluster) -> ClusterView {
    let begun = Instant::now();
    loop {
        match cluster.view().await {
            Ok(view) => return view,
            Err(Error::NoQuorum) if begun.elapsed() < Duration::from_secs(20) => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Err(error) => panic!("{error:?}"),
        }
    }
}

/// Retries starting a session, with a new ID each time because a repeated ID would be rejected.
pub async fn start_session(cluster: &Cluster, user: &UserId, code: Option<HandleHash>) -> CommandOutcome {
    retry(cluster, || Command::StartSession(start(user, code))).await
}

async fn retry(cluster: &Cluster, ask: impl Fn() -> Command) -> CommandOutcome {
    let begun = Instant::now();
    loop {
        match cluster.write(ask()).await {
            Ok(outcome) => return outcome,
            // The nodes run in this process, so retrying without a pause would starve the election.
            Err(Error::NoQuorum | Error::Timeout) if begun.elapsed() < Duration::from_secs(20) => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Err(error) => panic!("{error:?}"),
        }
    }
}
