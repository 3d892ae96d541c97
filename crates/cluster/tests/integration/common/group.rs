//! Several nodes in one process, over loopback and TLS, with real files.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use keyraft_cluster::{
    CaSeed, Cluster, ClusterSettings, ClusterView, Error, Formation, Member, NetworkSettings, PeerTls,
    RaftGroup, RaftTiming,
    command::{Command, CommandOutcome, HandleHash},
};
use keyraft_model::UserId;

use super::{Folder, start};
use crate::{eventually, free_port, not_yet, ready_if};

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
        let members = (1..=count).map(|id| (id, Member::new(format!("node-{id}"), free_address())));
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
        let opened = eventually(async || match Cluster::open(self.settings(id)).await {
            // The previous instance is still shutting down.
            Err(Error::Storage(cause) | Error::Network(cause)) => Err(not_yet(cause)),
            other => Ok(other?),
        });
        let cluster = opened.await.unwrap();
        self.running.insert(id, cluster);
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
        let leads = |cluster: &Cluster| cluster.metrics().is_leader && cluster.has_recent_leader_contact();
        let found = eventually(async || {
            self.running.iter().find(|(_, cluster)| leads(cluster)).ok_or_else(|| not_yet("no leader"))
        });
        *found.await.unwrap().0
    }

    /// Waits until a condition holds.
    pub async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        eventually(async || ready_if!(holds(self), "{what}")).await.unwrap();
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
fn free_address() -> String {
    format!("127.0.0.1:{}", free_port().unwrap())
}

/// Retries a command until it gets a response, as a browser would. An attempt without a response may have been applied.
pub async fn write_with_retries(cluster: &Cluster, command: Command) -> CommandOutcome {
    retry(cluster, || command.clone()).await
}

/// Waits for a view. A node that has just started has no leader contact yet.
pub async fn view(cluster: &Cluster) -> ClusterView {
    with_quorum(|| cluster.view()).await
}

/// Repeats a request while the node has no quorum.
pub async fn with_quorum<T, F: Future<Output = Result<T, Error>>>(request: impl Fn() -> F) -> T {
    let answer = eventually(async || match request().await {
        Err(error @ Error::NoQuorum) => Err(not_yet(error)),
        other => Ok(other?),
    });
    answer.await.unwrap()
}

/// Retries starting a session, with a new ID each time because a repeated ID would be rejected.
pub async fn start_session(cluster: &Cluster, user: &UserId, code: Option<HandleHash>) -> CommandOutcome {
    retry(cluster, || Command::StartSession(start(user, code))).await
}

async fn retry(cluster: &Cluster, ask: impl Fn() -> Command) -> CommandOutcome {
    let outcome = eventually(async || match cluster.write(ask()).await {
        Err(error @ (Error::NoQuorum | Error::Timeout)) => Err(not_yet(error)),
        other => Ok(other?),
    });
    outcome.await.unwrap()
}

/// Two nodes with one address cannot both start. Ports that the kernel chooses repeat well within this many calls.
#[test]
fn no_address_is_handed_out_twice() {
    let addresses: BTreeSet<String> = (0..1_000).map(|_| free_address()).collect();
    assert_eq!(addresses.len(), 1_000);
}
