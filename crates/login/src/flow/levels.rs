//! Levels of authentication: through which parts of a flow a request is led (Keycloak's step-up authentication).
//!
//! A sub-flow with `conditional-level-of-authentication` reaches its level when it succeeds, and the session notes
//! when. Until that is too old the level stands, and the sub-flow is passed over.

use std::collections::BTreeMap;

use keyraft_cluster::session::UserSession;
use keyraft_model::{AuthenticatorConfig, Execution, Flow};

use super::{Facts, Flows, MAX_DEPTH, Progress, Walk, credential_of, sorted};
use crate::authenticator::Condition;

/// The note of a session that says which levels of authentication it has reached, and when: Keycloak's name.
pub(crate) const NOTE: &str = "loa-map";

/// The levels that a session has reached, and when, in seconds since 1970.
pub fn reached_in(session: &UserSession) -> BTreeMap<i64, i64> {
    session.notes.get(NOTE).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// What a login knows of levels when it begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels {
    /// The level that is asked for.
    pub asked: Option<i64>,
    /// Levels that the live session has reached, and when, in seconds since 1970. Empty where a fresh proof is asked
    /// for: then nothing counts that was proven before.
    pub reached: BTreeMap<i64, i64>,
    /// The present, in the same seconds.
    pub now_secs: i64,
}

/// Somebody who has reached nothing and asks for nothing.
pub(super) static NONE: Levels = Levels { asked: None, reached: BTreeMap::new(), now_secs: 0 };

/// The level of one condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Level {
    number: i64,
    max_age_secs: i64,
}

impl Level {
    fn of(config: Option<&AuthenticatorConfig>) -> Self {
        let number = |name: &str| config.and_then(|config| config.config.get(name)?.parse().ok());
        Self {
            number: number("loa-condition-level").unwrap_or(1),
            // Where nobody says how long a level stands, it stands for the login that reached it alone.
            max_age_secs: number("loa-max-age").unwrap_or(0),
        }
    }
}

impl Levels {
    fn stands(&self, level: Level) -> bool {
        self.reached.get(&level.number).is_some_and(|since| self.now_secs <= since + level.max_age_secs)
    }

    fn is_asked(&self, level: Level) -> bool {
        self.asked.is_some_and(|asked| asked >= level.number)
    }

    /// The level that a session stands at by itself: none where it has reached none, 0 where the lowest is too old.
    /// One that stands above one that does not counts for nothing, as in Keycloak.
    fn standing(&self, known: &[Level]) -> Option<i64> {
        let of_number = |number: i64| known.iter().find(|level| level.number == number);
        let standing =
            self.reached.keys().take_while(|number| of_number(**number).is_some_and(|l| self.stands(*l)));
        (!self.reached.is_empty()).then(|| standing.max().copied().unwrap_or(0))
    }
}

/// Whether a live session's level is enough for what is asked.
pub fn is_session_enough(flows: Flows<'_>, alias: &str, levels: &Levels) -> bool {
    let known = flows.find_by_alias(alias).map(|flow| known(flows, flow, 0)).unwrap_or_default();
    levels.asked.is_none_or(|asked| levels.standing(&known).is_some_and(|standing| standing >= asked))
}

/// The levels that somebody reached in this login: those of the sub-flows in which he proved something.
pub fn newly_reached(flows: Flows<'_>, alias: &str, progress: &Progress) -> Vec<i64> {
    let Some(top) = flows.find_by_alias(alias) else { return Vec::new() };
    Walk { flows, top, progress, facts: &super::Stranger }.passed(top, 0)
}

/// The level that a login has come to; none where its flow knows no levels.
pub fn reached(flows: Flows<'_>, alias: &str, progress: &Progress, facts: &dyn Facts) -> Option<i64> {
    let known = known(flows, flows.find_by_alias(alias)?, 0);
    let levels = facts.levels();
    let kept = known.iter().filter(|level| levels.is_asked(**level) && levels.stands(**level));
    let passed = newly_reached(flows, alias, progress);
    kept.map(|level| level.number).chain(passed).chain(levels.standing(&known)).max()
}

/// The level that somebody must have reached before he adds a credential of that kind.
///
/// It is the highest of those that he holds
/// a credential for, up to the one that the new credential would reach. Else a password would be enough to make the
/// second factor (CVE-2023-3597).
pub fn to_set_up(flows: Flows<'_>, alias: &str, kind: &str, facts: &dyn Facts) -> Option<i64> {
    let checked = credentials(flows, flows.find_by_alias(alias)?, None, 0);
    let gained = checked.iter().filter(|(_, checked)| *checked == kind).map(|(level, _)| *level).max()?;
    let held = checked.iter().filter(|(level, kind)| *level <= gained && facts.has_credential(kind));
    held.map(|(level, _)| *level).max()
}

/// Whether a session stands high enough to remove a credential of that kind.
///
/// It takes the level that the credential guards: else a password would be enough to remove the second factor and
/// set up another. A level counts for `at_least_secs`, since one that stands for a single login is over at once.
pub fn may_remove(flows: Flows<'_>, flow: &Flow, kind: &str, levels: &Levels, at_least_secs: i64) -> bool {
    let checked = credentials(flows, flow, None, 0);
    let guarded = checked.iter().filter(|(_, checked)| *checked == kind).map(|(level, _)| *level).max();
    let Some(guarded) = guarded else { return true };
    let mut enough = known(flows, flow, 0).into_iter().filter(|level| level.number >= guarded);
    enough.any(|level| levels.stands(Level { max_age_secs: level.max_age_secs.max(at_least_secs), ..level }))
}

/// The kinds of credential that a flow checks, each with the level that it is checked for.
fn credentials(flows: Flows<'_>, flow: &Flow, around: Option<i64>, depth: usize) -> Vec<(i64, &'static str)> {
    let level = level_of(flows, flow).or(around);
    let mut found = Vec::new();
    for execution in sorted(flow).filter(|_| depth <= MAX_DEPTH) {
        match execution.flow.as_ref().and_then(|id| flows.find(id)) {
            Some(below) => found.extend(credentials(flows, below, level, depth + 1)),
            None => found.extend(level.zip(execution.authenticator.as_deref().and_then(credential_of))),
        }
    }
    found
}

fn level_of(flows: Flows<'_>, flow: &Flow) -> Option<i64> {
    sorted(flow).find(|inner| is_level(inner)).map(|inner| Level::of(flows.config(inner)).number)
}

/// The levels that a flow knows.
fn known(flows: Flows<'_>, flow: &Flow, depth: usize) -> Vec<Level> {
    let mut found = Vec::new();
    for execution in sorted(flow).filter(|_| depth <= MAX_DEPTH) {
        if is_level(execution) {
            found.push(Level::of(flows.config(execution)));
        } else if let Some(below) = execution.flow.as_ref().and_then(|id| flows.find(id)) {
            found.extend(known(flows, below, depth + 1));
        }
    }
    found
}

fn is_level(execution: &Execution) -> bool {
    let condition = execution.authenticator.as_deref().and_then(Condition::parse);
    execution.flow.is_none() && condition == Some(Condition::LevelOfAuthentication)
}

impl<'a> Walk<'a, '_> {
    /// Whether the sub-flow of a level is to be gone through. The first one is, whatever is asked, by everybody who
    /// has reached nothing: somewhere a login has to begin.
    pub(super) fn is_level_due(&self, condition: &Execution) -> bool {
        let (level, levels) = (Level::of(self.flows.config(condition)), self.facts.levels());
        let mut passed = Vec::new();
        let begins = levels.reached.is_empty() && {
            self.pass_until(self.top, condition, 0, &mut passed);
            passed.is_empty()
        };
        begins || (levels.is_asked(level) && !levels.stands(level))
    }

    /// Collects the levels of the sub-flows that were gone through before `until`; says whether that was met.
    fn pass_until(&self, flow: &'a Flow, until: &Execution, depth: usize, passed: &mut Vec<i64>) -> bool {
        for execution in sorted(flow).filter(|_| depth <= MAX_DEPTH) {
            if execution.id == until.id {
                return true;
            }
            let Some(below) = execution.flow.as_ref().and_then(|id| self.flows.find(id)) else { continue };
            if self.pass_until(below, until, depth + 1, passed) {
                return true;
            }
            if self.is_proven(execution, depth) {
                passed.extend(level_of(self.flows, below));
            }
        }
        false
    }

    fn passed(&self, flow: &'a Flow, depth: usize) -> Vec<i64> {
        let mut levels = Vec::new();
        for execution in sorted(flow).filter(|_| depth <= MAX_DEPTH) {
            let below = execution.flow.as_ref().and_then(|id| self.flows.find(id));
            if let Some(below) = below.filter(|_| self.is_proven(execution, depth)) {
                levels.extend(level_of(self.flows, below));
                levels.extend(self.passed(below, depth + 1));
            }
        }
        levels
    }
}
