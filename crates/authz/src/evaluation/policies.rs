//! Combines the results of policies by logic and decision strategy.

use std::collections::HashMap;

use keyraft_model::{
    Hashing, PolicyId,
    authorization::{DecisionStrategy, Logic, Policy, Rule},
};

use super::{
    Error, EvaluationContext,
    budget::{Budget, MAX_DEPTH},
    deployed::ScriptState,
    inheritance::Inheritance,
};

/// The result of a policy. Its reason is a constant, so a decision that is not explained formats nothing.
#[derive(Clone, Copy)]
pub(super) struct Verdict {
    /// Whether it grants; `None` if it cannot be evaluated. Negative logic keeps `None`, and a permission denies on it.
    pub(super) grants: Option<bool>,
    /// The reason for the result before the policy's logic was applied.
    pub(super) reason: &'static str,
    /// Whether it depends on a script, and therefore on the resource and scopes.
    pub(super) is_scripted: bool,
}

impl Verdict {
    pub(super) const fn grant(reason: &'static str) -> Self {
        Self { grants: Some(true), reason, is_scripted: false }
    }

    pub(super) const fn deny(reason: &'static str) -> Self {
        Self { grants: Some(false), reason, is_scripted: false }
    }

    pub(super) const fn unknown(reason: &'static str) -> Self {
        Self { grants: None, reason, is_scripted: false }
    }

    pub(super) fn is_granted(self) -> bool {
        self.grants == Some(true)
    }
}

/// The state of one evaluation.
pub(super) struct Evaluator<'a> {
    pub(super) context: EvaluationContext<'a>,
    pub(super) budget: Budget,
    pub(super) inheritance: Inheritance<'a>,
    pub(super) scripts: ScriptState<'a>,
    /// The policies in `verdicts` that depend on a script.
    scripted: Vec<&'a PolicyId>,
    /// The results so far. Only scripts depend on the resource, so every other policy is evaluated once.
    verdicts: HashMap<&'a PolicyId, Verdict, Hashing>,
}

impl<'a> Evaluator<'a> {
    pub(super) fn new(context: EvaluationContext<'a>) -> Self {
        let inheritance = Inheritance::new(context.set);
        Self {
            context,
            budget: Budget::default(),
            inheritance,
            scripts: ScriptState::default(),
            scripted: Vec::new(),
            verdicts: HashMap::default(),
        }
    }

    /// Forgets the results that depend on a script.
    pub(super) fn forget_scripted(&mut self) {
        for id in self.scripted.drain(..) {
            self.verdicts.remove(id);
        }
    }

    /// Returns the result of a policy or permission that is `depth` levels below the one that was asked for.
    pub(super) fn verdict(&mut self, policy: &'a Policy, depth: usize) -> Result<Verdict, Error> {
        self.budget.spend(1)?;
        if let Some(known) = self.verdicts.get(&policy.id) {
            return Ok(*known);
        }
        if depth > MAX_DEPTH {
            return Ok(Verdict::unknown("The policy is nested too deeply."));
        }
        let of_script =
            if let Rule::Other { provider } = &policy.rule { self.script_verdict(provider)? } else { None };
        let mut verdict = if let Some(verdict) = of_script.or_else(|| self.rule(policy)) {
            verdict
        } else {
            // A cycle finds this entry, and ends there.
            self.verdicts.insert(&policy.id, Verdict::unknown("The policy applies itself."));
            self.combine(policy, depth)?
        };
        if is_inverted(policy) {
            verdict.grants = verdict.grants.map(|grants| !grants);
        }
        if verdict.is_scripted {
            self.scripted.push(&policy.id);
        }
        self.verdicts.insert(&policy.id, verdict);
        Ok(verdict)
    }

    fn combine(&mut self, policy: &'a Policy, depth: usize) -> Result<Verdict, Error> {
        let all = policy.policies.len();
        if all == 0 {
            return Ok(Verdict::deny("It applies no policy."));
        }
        let mut granted = 0;
        let mut unknown = 0;
        let mut is_scripted = false;
        for id in &policy.policies {
            let applied = self.context.set.policy(id).map(|applied| self.verdict(applied, depth + 1));
            let applied = applied.transpose()?;
            is_scripted |= applied.is_some_and(|verdict| verdict.is_scripted);
            match applied.and_then(|verdict| verdict.grants) {
                Some(true) => granted += 1,
                Some(false) => {}
                None => unknown += 1,
            }
        }
        let (needed, enough, too_few) = match policy.decision_strategy {
            DecisionStrategy::Unanimous => {
                (all, "All of its policies grant.", "Not all of its policies grant.")
            }
            DecisionStrategy::Affirmative => {
                (1, "At least one of its policies grants.", "None of its policies grants.")
            }
            DecisionStrategy::Consensus => (
                all / 2 + 1,
                "More than half of its policies grant.",
                "No more than half of its policies grant.",
            ),
        };
        let verdict = if granted >= needed {
            Verdict::grant(enough)
        } else if granted + unknown >= needed {
            Verdict::unknown("The result depends on a policy that cannot be evaluated.")
        } else {
            Verdict::deny(too_few)
        };
        Ok(Verdict { is_scripted, ..verdict })
    }
}

/// Whether a policy's result is inverted. Keycloak ignores the logic of a permission.
pub(super) fn is_inverted(policy: &Policy) -> bool {
    policy.logic == Logic::Negative && !policy.rule.is_permission()
}
