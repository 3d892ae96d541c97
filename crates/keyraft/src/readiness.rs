//! How this node is: starting, serving or stopping, and what its probes say.
//!
//! The management port opens before anything else is ready, so that a slow migration looks like starting, not
//! like a dead node. A database that is away leaves the node ready: people who are signed in stay so, and
//! taking every node out of rotation would sign everybody out.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use keyraft_cluster::Operators;
use keyraft_core::loops::Pulse;
use tokio::sync::watch;

/// What a node is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Migrating, reading, joining.
    Starting,
    /// Answering requests.
    Serving,
    /// Told to stop: finishing what it has, wanting no more.
    Stopping,
}

/// What the rooms below say about themselves. Asked at every probe, so answers come from memory.
pub(crate) trait Probe: Send + Sync + 'static {
    /// Whether the database answered lately.
    fn database(&self) -> bool;

    /// Why sessions cannot be read and written here: no leader is known, this node is behind, or its word does not
    /// count. `None`: they can.
    fn unready(&self) -> Option<String>;

    /// What has stopped in the background and would go on after a restart. Never asks for a quorum or the database: a
    /// restart mends neither.
    fn stuck(&self) -> Option<String>;
}

/// How often it is looked whether this node is ready.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The time for which a starting node may be unready without a warning: it migrates and waits for the other nodes.
const START_GRACE: Duration = Duration::from_mins(2);

/// What the log has not heard yet.
#[derive(Debug, PartialEq, Eq)]
enum News {
    Starting(String),
    Unready(String),
    ReadyAgain,
}

/// What was logged last.
#[derive(Default)]
struct Told {
    reason: Option<String>,
    is_starting: bool,
}

impl Told {
    fn starting() -> Self {
        Self { reason: None, is_starting: true }
    }

    /// Makes every reason from now on a warning, including the current one.
    fn end_start(&mut self) {
        if self.is_starting {
            *self = Self::default();
        }
    }

    /// What is new about why this node is not ready: numbers in the reason are not, they move all the time.
    fn news(&mut self, unready: Option<String>) -> Option<News> {
        let kind = |why: &String| why.replace(|sign: char| sign.is_ascii_digit(), "");
        let is_new = self.reason.as_ref().map(kind) != unready.as_ref().map(kind);
        self.reason.clone_from(&unready);
        if self.is_starting {
            return unready.filter(|_| is_new).map(News::Starting);
        }
        is_new.then(|| unready.map_or(News::ReadyAgain, News::Unready))
    }
}

/// The state that the probes read. Clones share it.
#[derive(Clone)]
pub(crate) struct Readiness {
    phase: watch::Sender<Phase>,
    probe: Arc<OnceLock<Box<dyn Probe>>>,
    operators: Option<Operators>,
}

impl Readiness {
    /// A node that is starting; with the way to it when others share its sessions.
    pub(crate) fn starting(operators: Option<Operators>) -> Self {
        Self { phase: watch::Sender::new(Phase::Starting), probe: Arc::default(), operators }
    }

    /// The rooms are open: requests may come.
    pub(crate) fn serving(&self, probe: Box<dyn Probe>) {
        // A second probe would come from a second assembly, which there is not: the first one stays.
        let _ = self.probe.set(probe);
        self.phase.send_replace(Phase::Serving);
    }

    /// No more requests, please.
    pub(crate) fn stopping(&self) {
        self.phase.send_replace(Phase::Stopping);
    }

    /// Returns when this node is told to stop.
    pub(crate) async fn stopped(&self) {
        // The sender lives in `self`, so waiting ends with the word alone.
        let _ = self.phase.subscribe().wait_for(|phase| *phase == Phase::Stopping).await;
    }

    /// Logs each new reason for which this node is not ready, and when there is none any more, until it stops. Probes
    /// show the moment alone, and nobody may have looked.
    pub(crate) async fn tell(self, pulse: Pulse) {
        let (began, mut told) = (Instant::now(), Told::starting());
        while self.phase() != Phase::Stopping {
            let probe = self.probe();
            let unready = probe.map_or_else(|| self.waits_for(), Probe::unready);
            if probe.is_some() && unready.is_none() || began.elapsed() > START_GRACE {
                told.end_start();
            }
            match told.news(unready) {
                Some(News::Starting(why)) => tracing::info!(why, "not ready yet"),
                Some(News::Unready(why)) => tracing::warn!(why, "not ready"),
                Some(News::ReadyAgain) => tracing::info!("ready again"),
                None => {}
            }
            pulse.tick();
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// What this node is doing.
    pub(crate) fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Whether others share this node's sessions.
    pub(crate) fn is_clustered(&self) -> bool {
        self.operators.is_some()
    }

    /// What a node of a cluster waits for before it has its place.
    pub(crate) fn waits_for(&self) -> Option<String> {
        self.operators.as_ref().and_then(Operators::unready)
    }

    /// What the rooms say; nothing before they are open.
    pub(crate) fn probe(&self) -> Option<&dyn Probe> {
        self.probe.get().map(AsRef::as_ref)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_becomes_a_warning_only_after_the_start() {
        let (mut told, why) = (Told::starting(), "2 of 3 nodes are here".to_owned());

        assert_eq!(told.news(Some(why.clone())), Some(News::Starting(why.clone())));
        assert_eq!(told.news(Some(why.clone())), None);
        told.end_start();
        assert_eq!(told.news(Some(why.clone())), Some(News::Unready(why.clone())));
        told.end_start();
        assert_eq!(told.news(Some(why)), None);
    }

    #[test]
    fn a_reason_is_told_when_it_changes_and_not_when_its_numbers_do() {
        let mut told = Told::default();
        let why = |text: &str| Some(text.to_owned());

        assert_eq!(told.news(None), None);
        assert_eq!(
            told.news(why("catching up: 1 of 9")),
            Some(News::Unready("catching up: 1 of 9".to_owned()))
        );
        assert_eq!(told.news(why("catching up: 10 of 12")), None);
        assert_eq!(
            told.news(why("no leader is known")),
            Some(News::Unready("no leader is known".to_owned()))
        );
        assert_eq!(told.news(None), Some(News::ReadyAgain));
        assert_eq!(told.news(None), None);
    }
}
