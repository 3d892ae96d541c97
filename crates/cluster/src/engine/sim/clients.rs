//! Simulated clients, and the guarantees that their responses must satisfy.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::future::join_all;
use keyraft_model::{DurationMs, RealmId, UnixMs, UserId};

use tokio::time::Instant;

use super::{
    membership,
    world::{Running, World},
};
use crate::{
    ClusterView, Error,
    command::{Command, CommandOutcome, OnceKey, OnceKind, Reload, Reloading, StartSession},
    engine::leader_contact::CONTACT_TIMEOUT,
    handle,
    machine::Body,
    row::LogVersion,
    session::{SessionKind, SessionNotes, SessionTimeouts},
    versions,
};

/// The number of single-use keys.
const KEYS: u64 = 200;

/// The maximum delay between a response and its recording here.
const RECORDING_DELAY: Duration = Duration::from_millis(1);

/// The record of responses.
#[derive(Debug, Default)]
pub(super) struct History {
    facts: Mutex<Facts>,
    answered: AtomicU64,
    leased_reads: AtomicU64,
    is_over: AtomicBool,
}

#[derive(Debug, Default)]
struct Facts {
    /// The state of each requested single-use key.
    things: BTreeMap<u64, SingleUseKey>,
    /// Sessions whose start was acknowledged and whose end was not requested, with the time.
    live: BTreeMap<String, Instant>,
    /// The session whose end was requested last.
    ending: Option<String>,
    /// Sessions whose end was acknowledged, with the time.
    ended: BTreeMap<String, Instant>,
    /// The version at which each migrated realm was reloaded.
    reloads: BTreeMap<RealmId, LogVersion>,
    violation: Option<String>,
}

/// Live and ended sessions, each with the time since which that holds.
struct Sessions {
    live: BTreeMap<String, Instant>,
    ended: BTreeMap<String, Instant>,
}

/// A single-use key.
#[derive(Clone, Copy, Debug, Default)]
struct SingleUseKey {
    /// The number of times it was granted.
    grants: u64,
    /// Whether a request for it got no response and may have succeeded.
    is_unsure: bool,
}

impl History {
    fn lock(&self) -> MutexGuard<'_, Facts> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stops the clients.
    pub(super) fn stop(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }

    /// Whether the clients were stopped.
    pub(super) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// Returns the number of reads under a lease.
    pub(super) fn leased_reads(&self) -> u64 {
        self.leased_reads.load(Ordering::Relaxed)
    }

    /// Returns the number of commands and reads that got a response.
    pub(super) fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    /// # Errors
    /// The first violated guarantee.
    pub(super) fn check(&self) -> Result<(), String> {
        self.lock().violation.clone().map_or(Ok(()), Err)
    }

    fn facts(&self) -> Sessions {
        let facts = self.lock();
        Sessions { live: facts.live.clone(), ended: facts.ended.clone() }
    }

    /// Checks, after the clients stop, that every key whose requests all got a response was granted. A command that is
    /// applied twice reports its own key as taken.
    ///
    /// # Errors
    /// The key that was never granted.
    fn check_things(&self) -> Result<(), String> {
        let facts = self.lock();
        let lost = facts.things.iter().find(|(_, thing)| thing.grants == 0 && !thing.is_unsure);
        lost.map_or(Ok(()), |(thing, _)| Err(format!("done once: all who asked for {thing} were refused")))
    }

    /// Records a violated guarantee. The first one is reported.
    pub(super) fn report_violation(&self, what: String) {
        self.lock().violation.get_or_insert(what);
    }
}

/// Sends requests until stopped.
pub(super) async fn run(world: Arc<World>, history: Arc<History>) {
    while !history.is_over() {
        tokio::time::sleep(world.rng.millis(1, 120)).await;
        let Some(node) = world.rng.pick(&world.running()) else { continue };
        match world.rng.below(19) {
            0..4 => take(&world, &history, &node).await,
            4..8 => start(&world, &history, &node).await,
            8..12 => end(&world, &history, &node).await,
            // A burst, larger than the usual number of commands in flight.
            12 => drop(join_all((0..16).map(|_| take(&world, &history, &node))).await),
            13 => read_locally(&history, &node).await,
            14 => reload(&world, &history, &node).await,
            15 | 16 => end_again(&world, &history, &node).await,
            _ => read(&world, &history, &node).await,
        }
    }
}

async fn ask(world: &World, history: &History, node: &Running, command: Command) -> Option<CommandOutcome> {
    let id = node.proposer.id;
    let what = name(&command);
    world.note(&format!("{id} is asked to {what}"));
    let answer = node.proposer.propose(Body::Command(Box::new(command))).await;
    world.note(&format!("{id} was asked to {what}: {}", answer.as_ref().map_or("not known", describe)));
    match answer {
        Ok(CommandOutcome::Failed) => {
            history.report_violation(format!("a command failed: {what}"));
            None
        }
        Ok(outcome) => {
            history.answered.fetch_add(1, Ordering::Relaxed);
            Some(outcome)
        }
        Err(Error::NoQuorum | Error::Timeout | Error::Stopped) => None,
        Err(error) => {
            history.report_violation(format!("an error that nobody expects: {error}"));
            None
        }
    }
}

/// Describes a command for the history.
fn name(command: &Command) -> String {
    match command {
        Command::TakeOnce { key, .. } => {
            format!("take {}", u64::from_be_bytes(*key.id.first_chunk().unwrap()))
        }
        Command::StartSession(start) => format!("start {}", start.sid),
        Command::EndSession { sid, .. } => format!("end {sid}"),
        other => format!("{other:?}"),
    }
}

/// Describes an outcome for the history.
fn describe(outcome: &CommandOutcome) -> &'static str {
    match outcome {
        CommandOutcome::Taken(true) => "taken",
        CommandOutcome::Taken(false) => "refused",
        CommandOutcome::Failed => "failed",
        _ => "done",
    }
}

async fn take(world: &World, history: &History, node: &Running) {
    let thing = world.rng.below(KEYS);
    let mut id = [0; 32];
    id[..8].copy_from_slice(&thing.to_be_bytes());
    let key = OnceKey { kind: OnceKind::OtpStep, realm: "lab".into(), owner: "alice".into(), id };
    let command = Command::TakeOnce { key, lifespan: DurationMs(3_600_000) };
    let answer = ask(world, history, node, command).await;
    let times = {
        let mut facts = history.lock();
        let known = facts.things.entry(thing).or_default();
        known.grants += u64::from(answer == Some(CommandOutcome::Taken(true)));
        known.is_unsure |= answer.is_none();
        known.grants
    };
    if times > 1 {
        history.report_violation(format!("taken at most once: {thing} was given away {times} times"));
    }
}

async fn start(world: &World, history: &History, node: &Running) {
    let realm: RealmId = "lab".into();
    let user: UserId = format!("user-{}", world.rng.below(50)).into();
    let sid = handle::new_sid(&realm, &user);
    let start = StartSession {
        sid: sid.clone(),
        realm,
        user,
        limits: SessionTimeouts { max: Some(DurationMs(36_000_000)), idle: Some(DurationMs(3_600_000)) },
        remember_me: false,
        ip_address: "192.0.2.1".into(),
        notes: SessionNotes::new(),
        client: None,
        code: None,
        login: None,
    };
    if let Some(CommandOutcome::Started { .. }) =
        ask(world, history, node, Command::StartSession(start)).await
    {
        history.lock().live.insert(sid, Instant::now());
    }
}

async fn end(world: &World, history: &History, node: &Running) {
    let sid = {
        let mut facts = history.lock();
        let live: Vec<_> = facts.live.keys().cloned().collect();
        let Some(sid) = world.rng.pick(&live) else { return };
        // From now on the session may or may not exist.
        facts.live.remove(&sid);
        facts.ending = Some(sid.clone());
        sid
    };
    let command = Command::EndSession { sid: sid.clone(), kind: SessionKind::Online };
    if let Some(CommandOutcome::Ended { .. }) = ask(world, history, node, command).await {
        note_ended(world, history, sid);
    }
}

/// Repeats a logout that may still be unanswered. If the session is gone already, it writes nothing.
async fn end_again(world: &World, history: &History, node: &Running) {
    let Some(sid) = history.lock().ending.clone() else { return };
    if node.proposer.read().await.is_err() {
        return;
    }

    let is_gone = ClusterView::new(Arc::clone(&node.shared)).session(&sid, SessionKind::Online).is_none();
    if is_gone && node.proposer.settle_endings().await.is_ok() {
        world.note(&format!("{} finds {sid} ended", node.proposer.id));
        note_ended(world, history, sid);
    }
}

/// Records an answered logout, and presents the session at once to every node that would accept it by itself.
fn note_ended(world: &World, history: &History, sid: String) {
    for node in world.running().iter().filter(|node| node.proposer.holds_lease()) {
        history.leased_reads.fetch_add(1, Ordering::Relaxed);
        if ClusterView::new(Arc::clone(&node.shared)).session(&sid, SessionKind::Online).is_some() {
            let id = node.proposer.id;
            history.report_violation(format!("answered means ended: {id} accepts {sid} under its lease"));
        }
    }
    history.lock().ended.entry(sid).or_insert_with(Instant::now);
}

/// Reloads a realm beside that of the sessions, as any number of leaders may for one run.
async fn reload(world: &World, history: &History, node: &Running) {
    if node.shared.read().cluster_version < versions::MIGRATION {
        drop(node.proposer.propose(Body::Version(versions::MIGRATION)).await);
        return;
    }
    let realm = RealmId::from(format!("migrated-{}", world.rng.below(2)));
    let reload = Reload {
        realm: realm.clone(),
        run: "final".into(),
        stored_until: UnixMs(0),
        read_at: LogVersion::default(),
    };
    if let Some(CommandOutcome::Reloaded(Reloading::Done(version))) =
        ask(world, history, node, Command::Reload(reload)).await
    {
        let first = *history.lock().reloads.entry(realm).or_insert(version);
        if first != version {
            history.report_violation(format!("reloaded once: at {first:?} and at {version:?}"));
        }
    }
}

async fn read(world: &World, history: &History, node: &Running) {
    let facts = history.facts();
    if node.proposer.read().await.is_err() {
        return;
    }
    history.answered.fetch_add(1, Ordering::Relaxed);
    world.note(&format!("{} reads", node.proposer.id));
    compare(history, node, &facts);
}

/// Reads locally. A node that claims to be current must reflect everything older than the contact timeout.
async fn read_locally(history: &History, node: &Running) {
    let mut facts = history.facts();
    if !node.proposer.wait_until_current().await {
        return;
    }
    // A slow clock stretches the timeout.
    let is_old = |_: &String, at: &mut Instant| at.elapsed() > CONTACT_TIMEOUT * 5 / 4 + RECORDING_DELAY;
    facts.live.retain(is_old);
    facts.ended.retain(is_old);
    compare(history, node, &facts);
}

fn compare(history: &History, node: &Running, facts: &Sessions) {
    let view = ClusterView::new(Arc::clone(&node.shared));
    if let Some(sid) = facts.ended.keys().find(|sid| view.session(sid, SessionKind::Online).is_some()) {
        history.report_violation(format!(
            "tombstones win: {sid} was seen at node {} after its end",
            node.proposer.id
        ));
    }
    let lost = facts.live.keys().find(|sid| view.session(sid, SessionKind::Online).is_none());
    // A client may have requested its end in the meantime.
    if let Some(sid) = lost.filter(|sid| history.lock().live.contains_key(*sid)) {
        history
            .report_violation(format!("acked never lost: {sid} was not seen at node {}", node.proposer.id));
    }
}

/// Waits until every node serves reads and all hold the same state.
pub(super) async fn settle(world: &World, history: &History) -> Result<(), String> {
    membership::admit_all(world).await;
    for node in world.running() {
        while node.proposer.read().await.is_err() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        read(world, history, &node).await;
        history.check()?;
    }
    history.check_things()?;
    while !world.agree() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
