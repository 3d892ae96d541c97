//! Works out whether the workflows that react to the loss of a role or group only take more access away.

use keyraft_model::workflow::{EventKind, Expression, ExpressionCall, NameKind, Reaction, Trigger};

use super::{Footprint, ResolvedWorkflow, facts::Fact, is_loss};
use crate::{RealmView, UserRecord};

/// A set of losses of roles and groups.
#[derive(Debug, Default)]
struct Losses {
    facts: Vec<Fact>,
    /// The kinds of which every loss counts.
    kinds: Vec<NameKind>,
}

impl Losses {
    fn add_events(&mut self, resolved: &ResolvedWorkflow<'_>, calls: &[ExpressionCall<EventKind>]) {
        for call in calls {
            if call.is_negated {
                self.kinds.extend([NameKind::Role, NameKind::Group]);
            } else if is_loss(call.kind) {
                match resolved.awaited(call) {
                    Some(fact) => self.facts.push(fact),
                    None => self.kinds.extend(call.kind.parameter()),
                }
            }
        }
    }

    fn include(&self, realm: &RealmView, lost: &UserRecord) -> bool {
        super::names_any(realm, &self.facts, &self.kinds, lost)
    }
}

/// The losses to which one workflow reacts.
#[derive(Debug, Default)]
pub(super) struct LossReactions {
    /// Those that help to start a run.
    starting: Losses,
    /// Those that prevent, postpone or cancel one.
    hindering: Losses,
}

impl LossReactions {
    pub(super) fn of(resolved: &ResolvedWorkflow<'_>) -> Self {
        let workflow = resolved.workflow;
        let mut found = Self::default();
        if let Some(on) = &workflow.on {
            found.starting.add_events(resolved, on.calls());
            // With `cancel-in-progress: true`, the event that starts a run also cancels one.
            if workflow
                .react(Trigger::Activation, true, true)
                .is_some_and(|reaction| reaction != Reaction::Start)
            {
                found.hindering.add_events(resolved, on.calls());
            }
        }
        for interrupting in workflow.events().skip(usize::from(workflow.on.is_some())) {
            found.hindering.add_events(resolved, interrupting.calls());
        }
        for call in workflow.condition.iter().flat_map(Expression::calls) {
            let losses = if call.is_negated { &mut found.starting } else { &mut found.hindering };
            losses.facts.extend(resolved.tested(call));
        }
        found
    }
}

/// Adds to a stand-in for lost roles and groups those that workflows may take next.
///
/// Returns `None` if a workflow may then do more than take access away, or may no longer take it.
pub(in crate::identity) fn with_consequences(
    realm: &RealmView,
    all: &[Footprint],
    mut lost: UserRecord,
) -> Option<UserRecord> {
    let mut idle: Vec<_> = all.iter().collect();
    while let Some(at) = idle.iter().position(|workflow| workflow.on_loss.starting.include(realm, &lost)) {
        for effect in &idle.swap_remove(at).effects {
            if effect.is_gain {
                return None;
            }
            lost.roles.extend_from_slice(&effect.objects.roles);
            lost.groups.extend_from_slice(&effect.objects.groups);
        }
    }
    let keeps_access = all.iter().any(|workflow| {
        workflow.effects.iter().any(|effect| !effect.is_gain)
            && workflow.on_loss.hindering.include(realm, &lost)
    });
    (!keeps_access).then_some(lost)
}
