//! Tracks levels of authentication (Keycloak's step-up authentication).
//!
//! A sub-flow with `conditional-level-of-authentication` reaches its level when it succeeds, and the session notes the
//! time. The sub-flow is skipped in later logins until that is older than the condition's maximum age.

use std::collections::BTreeMap;

use keyraft_cluster::session::UserSession;
use keyraft_model::{HasSettings as _, UnixMs, setting::flow_config};
use keyraft_realm::flows::providers::{EMAIL_FACTOR, ExecutionConfig, FlowCondition};

use super::{
    Flows,
    tree::{Node, NodeId, ROOT, Tree},
};

/// The session note that maps each level to the time at which it was reached. The name is Keycloak's.
pub(crate) const NOTE: &str = "loa-map";

/// The maximum age that the option of Keycloak 17, `loa-store-in-user-session`, stands for.
const LEGACY_MAX_AGE_SECS: i64 = 36_000;

/// The levels that a session has reached, each with its time in seconds since 1970.
pub(crate) fn reached_in(session: &UserSession) -> BTreeMap<i64, i64> {
    session.notes.get(NOTE).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// The levels that a session has reached, each with its age in seconds.
pub fn ages(session: Option<&UserSession>, now: UnixMs) -> BTreeMap<i64, i64> {
    let reached = session.map_or_default(reached_in);
    reached.into_iter().map(|(level, at)| (level, now.secs().saturating_sub(at))).collect()
}

/// The configuration of one level condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Level {
    pub(crate) number: i64,
    /// 0: the level counts only for the login that reached it.
    max_age_secs: i64,
}

impl Level {
    pub(crate) fn of(config: ExecutionConfig<'_>) -> Self {
        let legacy =
            if config.setting(flow_config::LOA_STORE_IN_USER_SESSION) { LEGACY_MAX_AGE_SECS } else { 0 };
        Self {
            number: config.setting(flow_config::LOA_CONDITION_LEVEL),
            max_age_secs: config.setting(flow_config::LOA_MAX_AGE).unwrap_or(legacy),
        }
    }

    /// Whether a session with these level ages still has this level.
    pub(crate) fn is_valid(self, ages: &BTreeMap<i64, i64>) -> bool {
        self.max_age_secs > 0 && ages.get(&self.number).is_some_and(|age| *age <= self.max_age_secs)
    }
}

/// The level of a login in progress.
#[derive(Debug, Default)]
pub(crate) struct LevelState {
    /// The level as Keycloak counts it, which decides which sub-flows run.
    pub(crate) current: Option<i64>,
    /// The highest level that a verified credential or the session backs.
    pub(crate) verified: Option<i64>,
}

impl LevelState {
    /// The level for the tokens; `None` if the flow has no levels. Outside every level, single sign-on is level 0 and
    /// any other login is level 1.
    pub(super) fn result(&self, tree: &Tree<'_>, is_single_sign_on: bool) -> Option<i64> {
        let plain = i64::from(!is_single_sign_on);
        let backed = self.verified.unwrap_or(0).max(plain);
        all(tree).next().map(|_| self.current.map_or(plain, |current| current.min(backed)))
    }
}

/// The level that a session has by itself: `None` if it has reached none, 0 if the lowest has expired. As in Keycloak,
/// a level above an expired one does not count.
pub(crate) fn of_session(tree: &Tree<'_>, ages: &BTreeMap<i64, i64>) -> Option<i64> {
    let level = |number: i64| all(tree).find(|level| level.number == number);
    // Keycloak does not note a level whose maximum age is 0.
    let mut noted = ages.keys().filter(|number| level(**number).is_none_or(|level| level.max_age_secs > 0));
    noted.clone().next()?;
    let is_valid = |number: &&i64| level(**number).is_some_and(|level| level.is_valid(ages));
    Some(noted.by_ref().take_while(is_valid).last().copied().unwrap_or(0))
}

/// The level that a user needs before adding a credential of type `kind`.
///
/// It is the highest level for which they hold a credential, up to the one that the new credential would reach.
/// Otherwise a password would be enough to enrol the second factor (CVE-2023-3597).
pub(crate) fn to_set_up(flows: Flows<'_>, alias: &str, kind: &str, held: &[&str]) -> Option<i64> {
    let tree = Tree::build(flows, alias).ok()?;
    let gained = guarded_by(&tree, kind)?;
    held.iter().flat_map(|kind| levels_of_credential(&tree, kind)).filter(|level| *level <= gained).max()
}

/// Whether a session with these level ages may remove a credential of type `kind`.
///
/// That takes the level which the credential guards; otherwise a password would be enough to replace the second
/// factor. A level counts for at least `grace_secs`, because one with a maximum age of 0 expires at once.
pub fn may_remove(
    flows: Flows<'_>,
    alias: &str,
    kind: &str,
    ages: &BTreeMap<i64, i64>,
    grace_secs: i64,
) -> bool {
    // A flow that cannot be built lets nobody in, so it has no level to protect.
    let Ok(tree) = Tree::build(flows, alias) else { return true };
    guarded_by(&tree, kind).is_none_or(|guarded| {
        let with_grace = |level: Level| Level { max_age_secs: level.max_age_secs.max(grace_secs), ..level };
        all(&tree).any(|level| level.number >= guarded && with_grace(level).is_valid(ages))
    })
}

fn guarded_by(tree: &Tree<'_>, kind: &str) -> Option<i64> {
    levels_of_credential(tree, kind).max()
}

/// The levels of the sub-flows that check a credential of type `kind`.
fn levels_of_credential(tree: &Tree<'_>, kind: &str) -> impl Iterator<Item = i64> {
    let checks = move |node: &&Node<'_>| {
        node.provider.is_some_and(|row| {
            row.credential == Some(kind) || (kind == EMAIL_FACTOR && row.verifies == Some(kind))
        })
    };
    tree.nodes.iter().filter(checks).filter_map(|node| enclosing(tree, node.parent))
}

/// The level of a sub-flow, or of the nearest one around it that has a level.
fn enclosing(tree: &Tree<'_>, flow: NodeId) -> Option<i64> {
    let node = &tree.nodes[flow];
    let own = of_flow(tree, node).next().map(|level| level.number);
    own.or_else(|| (flow != ROOT).then(|| enclosing(tree, node.parent))?)
}

/// The highest level among the sub-flows around a node.
pub(crate) fn highest_around(tree: &Tree<'_>, node: NodeId) -> Option<i64> {
    tree.around(node).flat_map(|flow| of_flow(tree, &tree.nodes[flow])).map(|level| level.number).max()
}

fn of_flow(tree: &Tree<'_>, flow: &Node<'_>) -> impl Iterator<Item = Level> {
    let conditions = flow.conditions.iter().filter(|(_, condition)| *condition == FlowCondition::Level);
    conditions.map(|(id, _)| Level::of(tree.nodes[*id].config))
}

fn all(tree: &Tree<'_>) -> impl Iterator<Item = Level> {
    tree.nodes.iter().flat_map(|flow| of_flow(tree, flow))
}
