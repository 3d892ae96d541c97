//! Nodes on a simulated network and disks, the faults injected into them, and the invariants checked after each fault.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use keyraft_model::UnixMs;
use openraft::{ServerState, async_runtime::WatchReceiver};
use tokio::task::{AbortHandle, JoinHandle};

use super::{
    clocks::{self, sim_us, sim_wall_us},
    disk::{Disk, Power, SimLog, SyncBehavior},
    membership,
    network::{NetworkFaults, SimNetwork, SimTransport},
    rng::SimRng,
};
use crate::{
    Member, NetworkSettings, RaftTiming,
    engine::{
        NodeParts,
        applier::Applier,
        assemble,
        fixed::FixedAdmission,
        form,
        growth::LogGrowth,
        identity::{DiskIdentity, MemberIdentity},
        incoming::Incoming,
        layout::{Entry, LogId},
        proposer::Proposer,
        read_leases,
        serve::Server,
        snapshot::{Snapshots, make_dir},
        types::SnapshotMeta,
    },
    machine::{State, skips::Skips},
    net::{Formation, Net, PeerTls},
    shared::Shared,
    time::{LeaderTime, System},
};

/// The number of nodes that form the group. A further one may join later.
const FOUNDERS: usize = 3;

/// A running node, as its callers see it.
#[derive(Clone, Debug)]
pub(super) struct Running {
    pub(super) proposer: Arc<Proposer>,
    pub(super) shared: Arc<Shared>,
}

#[derive(Debug)]
struct Up {
    running: Running,
    log: SimLog,
    power: Power,
    tasks: [AbortHandle; 2],
    /// The newest clock seen in its state.
    clock: UnixMs,
}

#[derive(Debug, Default)]
struct SimNode {
    disk: Disk,
    boots: u64,
    up: Option<Up>,
}

/// The history of leaders. Within a term, a node with a higher ID may succeed one with a lower ID, never the reverse.
#[derive(Debug, Default)]
struct LeaderHistory {
    /// The highest id that has led in a term.
    highest: BTreeMap<u64, u64>,
    /// The term in which each node was leader at the last check.
    leads: BTreeMap<u64, u64>,
}

/// The group.
#[derive(Debug)]
pub(super) struct World {
    pub(super) rng: SimRng,
    behavior: SyncBehavior,
    /// The one node with a very slow disk, if any.
    worn: Option<u64>,
    folder: PathBuf,
    network: Arc<SimNetwork>,
    pub(super) members: BTreeMap<u64, Member>,
    /// The latest change of the membership. A leader makes one at a time.
    change: Mutex<Option<JoinHandle<()>>>,
    sim_nodes: Mutex<BTreeMap<u64, SimNode>>,
    led: Mutex<LeaderHistory>,
    /// The history of faults, requests and responses, one per line.
    history: Mutex<Vec<String>>,
}

impl Drop for World {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.folder));
    }
}

impl World {
    /// Creates `count` stopped nodes. One seed in four has only slow disks, and one of the others has a single very
    /// slow disk.
    pub(super) fn new(seed: u64, count: u64, lies: bool) -> Arc<Self> {
        let rng = SimRng::new(seed);
        clocks::start(&rng);
        let behavior = match lies {
            true => SyncBehavior::Lying,
            false if seed % 4 == 3 => SyncBehavior::Slow,
            false => SyncBehavior::Quick,
        };
        let members: BTreeMap<_, _> =
            (1..=count).map(|id| (id, Member::new(format!("node-{id}"), "sim"))).collect();
        Arc::new(Self {
            network: SimNetwork::new(rng.clone()),
            rng,
            behavior,
            worn: (!lies && seed % 4 == 1).then_some(1 + seed / 4 % count),
            folder: std::env::temp_dir().join(format!("keyraft-sim-{:032x}", rand::random::<u128>())),
            sim_nodes: Mutex::new(members.keys().map(|id| (*id, SimNode::default())).collect()),
            members,
            change: Mutex::default(),
            led: Mutex::default(),
            history: Mutex::default(),
        })
    }

    fn sim_nodes(&self) -> MutexGuard<'_, BTreeMap<u64, SimNode>> {
        self.sim_nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Appends an event to the history, with the simulated time.
    pub(super) fn note(&self, what: &str) {
        let millis = sim_us() / 1_000;
        let line = format!("{:5}.{:03} {what}", millis / 1_000, millis % 1_000);
        self.history.lock().unwrap_or_else(PoisonError::into_inner).push(line);
    }

    /// Returns the whole history.
    pub(super) fn history(&self) -> String {
        self.history.lock().unwrap_or_else(PoisonError::into_inner).join("\n")
    }

    /// Returns the running nodes.
    pub(super) fn running(&self) -> Vec<Running> {
        self.sim_nodes()
            .values()
            .filter_map(|sim_node| sim_node.up.as_ref().map(|up| up.running.clone()))
            .collect()
    }

    fn ids(&self, are_up: bool) -> Vec<u64> {
        let sim_nodes = self.sim_nodes();
        sim_nodes.iter().filter(|(_, sim_node)| sim_node.up.is_some() == are_up).map(|(id, _)| *id).collect()
    }

    /// Starts a node on its disk.
    pub(super) async fn start(&self, id: u64) {
        self.note(&format!("start {id}"));
        let (disk, boot) = {
            let mut sim_nodes = self.sim_nodes();
            let sim_node = sim_nodes.get_mut(&id).unwrap();
            sim_node.boots += 1;
            (sim_node.disk.clone(), sim_node.boots)
        };
        let dir = self.folder.join(id.to_string());
        make_dir(&dir).unwrap();
        let snapshots = Snapshots::new(dir);
        let (meta, state) = match snapshots.current() {
            Some(file) => {
                let (head, state) = file.load().unwrap();
                (head.meta().unwrap(), state)
            }
            None => (SnapshotMeta::default(), State::default()),
        };
        let clock = state.clock;
        let time = LeaderTime::with(System { wall: sim_wall_us, boot: sim_us }, clock);
        let shared = Arc::new(Shared::at(time, state, Skips::default()));
        let behavior = if self.worn == Some(id) { SyncBehavior::Worn } else { self.behavior };
        let (log, power) = disk.open(self.rng.clone(), behavior);
        let applier = Applier::new(Arc::clone(&shared), snapshots.clone(), Arc::<LogGrowth>::default(), meta);
        let net = Net::new(Arc::new(SimTransport { id, network: Arc::clone(&self.network) }));
        let member_identity = MemberIdentity { id, ..MemberIdentity::alone() };
        let server =
            Arc::new(Server::new(self.admission(id, boot, &member_identity), Incoming::new(&snapshots)));
        let parts = NodeParts {
            member_identity,
            boot,
            net,
            timing: RaftTiming::default(),
            kept_entries: 20,
            clock: clocks::of_node(id),
        };
        let (proposer, follow) = assemble(parts, log.clone(), applier, Arc::clone(&shared)).await.unwrap();
        server.serve(&proposer);
        self.network.attach(id, server);
        let founders: BTreeMap<_, _> = self.members.clone().into_iter().take(FOUNDERS).collect();
        if founders.contains_key(&id) {
            form(&proposer.raft, &founders).await.unwrap();
        }
        let renew = tokio::spawn(read_leases::holder::renew(Arc::clone(&proposer))).abort_handle();
        let running = Running { proposer, shared };
        self.sim_nodes().get_mut(&id).unwrap().up =
            Some(Up { running, log, power, tasks: [follow, renew], clock });
    }

    fn admission(&self, id: u64, boot: u64, member_identity: &MemberIdentity) -> Arc<FixedAdmission> {
        let network = NetworkSettings {
            cluster: "blue".to_owned(),
            name: self.members[&id].name.clone(),
            listen: ([127, 0, 0, 1], 0).into(),
            advertise: "sim".to_owned(),
            tls: PeerTls::Derived(Vec::new()),
            formation: Formation::Fixed { id, members: self.members.clone() },
        };
        let identity = DiskIdentity {
            incarnation: [0; 16],
            boot,
            member_identity: Some(member_identity.clone()),
            is_formed: true,
        };
        Arc::new(FixedAdmission::new(&network, &identity))
    }

    /// Cuts a node's power.
    pub(super) fn crash(&self, id: u64) {
        let Some(up) = self.sim_nodes().get_mut(&id).and_then(|sim_node| sim_node.up.take()) else { return };
        self.note(&format!("crash {id}"));
        self.network.detach(id);
        up.power.cut(&self.rng);
        up.tasks.iter().for_each(AbortHandle::abort);
        tokio::spawn(async move { drop(up.running.proposer.raft.shutdown().await) });
    }

    fn with_power<T>(&self, id: u64, ask: impl FnOnce(&Power) -> T) -> Option<T> {
        self.sim_nodes().get(&id)?.up.as_ref().map(|up| ask(&up.power))
    }

    /// Injects one random fault or operation.
    pub(super) async fn disturb(self: &Arc<Self>) {
        let rng = &self.rng;
        match rng.below(14) {
            0 => {
                let ids: Vec<_> = self.members.keys().copied().collect();
                if let (Some(from), Some(to)) = (rng.pick(&ids), rng.pick(&ids)) {
                    self.note(&format!("cut {from} to {to}"));
                    self.network.cut(from, to);
                }
            }
            1 => {
                let ids: Vec<_> = self.members.keys().copied().collect();
                if let Some(alone) = rng.pick(&ids) {
                    self.note(&format!("cut off {alone}"));
                    for other in ids {
                        self.network.cut(alone, other);
                        self.network.cut(other, alone);
                    }
                }
            }
            2 | 3 => {
                self.note("heal");
                self.network.heal();
            }
            4 => {
                let up = self.ids(true);
                if rng.percent(25) {
                    for id in up {
                        self.crash(id);
                    }
                } else if let Some(id) = rng.pick(&up) {
                    self.crash(id);
                }
            }
            5 | 6 => {
                if let Some(id) = rng.pick(&self.ids(false)) {
                    self.start(id).await;
                }
            }
            7 => {
                let drop = rng.below(20);
                let double = rng.below(20);
                let faults = NetworkFaults { drop, double, delay: 1 + rng.below(60) };
                self.note(&format!("{faults:?}"));
                self.network.set_faults(faults);
            }
            8 => {
                if let Some(id) = rng.pick(&self.ids(true)) {
                    self.note(&format!("the disk of {id} breaks"));
                    self.with_power(id, Power::break_disk);
                }
            }
            9 => {
                if let Some(node) = rng.pick(&self.running()) {
                    self.note(&format!("snapshot at {}", node.proposer.id));
                    drop(node.proposer.raft.trigger().snapshot().await);
                }
            }
            10 => {
                if let Some(id) = rng.pick(&self.ids(true)) {
                    let span = rng.millis(200, 2_500);
                    self.note(&format!("the messages of {id} are held for {span:?}"));
                    self.network.stall(id, span);
                }
            }
            11 | 12 => self.change_membership(),
            _ => {
                let ids: Vec<_> = self.members.keys().copied().collect();
                if let (Some(node), Some(to)) = (rng.pick(&self.running()), rng.pick(&ids)) {
                    self.note(&format!("transfer from {} to {to}", node.proposer.id));
                    drop(node.proposer.raft.trigger().transfer_leader(to).await);
                }
            }
        }
    }

    /// Starts a change of the membership, if there is a spare node and no change is in progress.
    fn change_membership(self: &Arc<Self>) {
        let mut change = self.change.lock().unwrap_or_else(PoisonError::into_inner);
        if self.members.len() > FOUNDERS && change.as_ref().is_none_or(JoinHandle::is_finished) {
            *change = Some(tokio::spawn(membership::change(Arc::clone(self))));
        }
    }

    /// Ends all faults and starts all nodes.
    pub(super) async fn recover(&self) {
        self.note("recover");
        let change = self.change.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(change) = change {
            change.await.unwrap();
        }
        self.network.heal();
        self.network.set_faults(NetworkFaults::default());
        for id in self.ids(true) {
            // Only a restart helps a node whose log has stopped.
            if self.with_power(id, Power::has_broken_disk) == Some(true) {
                self.crash(id);
            }
        }
        for id in self.ids(false) {
            self.start(id).await;
        }
    }

    /// Checks the invariants that must always hold.
    ///
    /// # Errors
    /// The name of the violated invariant, with details.
    pub(super) fn check(&self) -> Result<(), String> {
        self.check_election_safety()?;
        self.check_expiry_monotone()?;
        self.check_log_matching()
    }

    fn check_election_safety(&self) -> Result<(), String> {
        let mut led = self.led.lock().unwrap_or_else(PoisonError::into_inner);
        let leads: BTreeMap<u64, u64> = self
            .running()
            .iter()
            .filter_map(|node| {
                let metrics = node.proposer.raft.server_metrics();
                let metrics = metrics.borrow_watched();
                let is_own = metrics.vote.leader_id.node_id == metrics.id;
                let leads = metrics.state == ServerState::Leader && is_own;
                leads.then_some((metrics.id, metrics.vote.leader_id.term))
            })
            .collect();
        for (id, term) in leads.iter().filter(|(id, term)| led.leads.get(id) != Some(term)) {
            if let Some(before) = led.highest.get(term).filter(|before| *before >= id) {
                return Err(format!("election safety: {id} leads in term {term} after {before}"));
            }
        }
        for (id, term) in &leads {
            let highest = led.highest.entry(*term).or_default();
            *highest = (*highest).max(*id);
        }
        led.leads = leads;
        Ok(())
    }

    /// Checks that the clock used for expiry never goes back on any node.
    fn check_expiry_monotone(&self) -> Result<(), String> {
        for (id, sim_node) in self.sim_nodes().iter_mut() {
            if let Some(up) = &mut sim_node.up {
                let clock = up.running.shared.read().clock;
                if clock < up.clock {
                    return Err(format!("expiry monotone: the clock of {id} went back"));
                }
                up.clock = clock;
            }
        }
        Ok(())
    }

    /// Checks Raft's Log Matching property: if two logs share an entry's index and term, all earlier entries are
    /// identical.
    fn check_log_matching(&self) -> Result<(), String> {
        let sim_nodes = self.sim_nodes();
        let logs: Vec<_> = sim_nodes
            .iter()
            .filter_map(|(id, sim_node)| Some((*id, sim_node.up.as_ref()?.log.entries())))
            .collect();
        for (number, (one, of_one)) in logs.iter().enumerate() {
            for (other, of_other) in &logs[number + 1..] {
                if !match_each_other(of_one, of_other) {
                    return Err(format!("log matching: {one} and {other} differ before a common entry"));
                }
            }
        }
        Ok(())
    }

    /// Whether all nodes have applied the same entries and reached the same state.
    pub(super) fn agree(&self) -> bool {
        let states: Vec<_> = self.running().iter().map(|node| bytes_of(&node.shared.read())).collect();
        states.windows(2).all(|pair| pair[0] == pair[1])
    }
}

/// Returns everything that a snapshot of the state would hold.
fn bytes_of(state: &State) -> Vec<u8> {
    let image = state.image();
    let mut bytes = postcard::to_vec(&image.globals).unwrap();
    for slot in image.into_slots() {
        postcard::to_extend(&slot, &mut bytes).unwrap();
    }
    bytes
}

fn match_each_other(one: &[Entry], other: &[Entry]) -> bool {
    let by_index = |log: &[Entry]| -> BTreeMap<u64, Entry> {
        log.iter().map(|entry| (entry.id.index, entry.clone())).collect()
    };
    let one = by_index(one);
    let other = by_index(other);
    let common: BTreeSet<_> = one.keys().filter(|index| other.contains_key(index)).copied().collect();
    let last_same = common.iter().rev().find(|index| one[index].id == other[index].id).copied();
    let Some(last_same) = last_same else { return true };
    common.range(..=last_same).all(|index| {
        let ids: (LogId, LogId) = (one[index].id, other[index].id);
        ids.0 == ids.1 && one[index].body == other[index].body
    })
}
