//! Policies that are deployed scripts. The caller runs them; an evaluation only lists them and reads their results.
//!
//! No policy is skipped because of another's result, so one evaluation finds every call that a second one needs.

use std::collections::BTreeMap;

use keyraft_model::{
    AuthzScopeId, MultiAttributes, ResourceId,
    script::{Failure, Script, ScriptCatalog, ScriptKind},
};

use super::{
    Error, ResourceAccess,
    policies::{Evaluator, Verdict},
};

/// The most script calls of one request.
pub const MAX_SCRIPT_CALLS: usize = 1000;

/// A script's provider id, with the resource, scopes and claims that it decides on.
type Key = (&'static str, Option<ResourceId>, Vec<AuthzScopeId>, Vec<(String, Vec<String>)>);

/// A script and the request for it to decide.
#[derive(Clone, Debug)]
pub struct ScriptCall {
    /// The script.
    pub script: &'static Script,
    /// The resource.
    pub resource: Option<ResourceId>,
    /// The requested scopes.
    pub scopes: Vec<AuthzScopeId>,
    /// The claims of the permission.
    pub claims: MultiAttributes,
}

/// The decision of a script.
#[derive(Clone, Debug, Default)]
pub struct ScriptDecision {
    /// Whether it grants, before the policy's logic is applied.
    pub grants: bool,
    /// The claims of the permission that it changed, with their new values.
    pub claims: MultiAttributes,
}

/// The scripts that may run for a request, and their results. By default none may, so their policies deny.
#[derive(Clone, Debug, Default)]
pub struct PolicyScripts {
    catalog: ScriptCatalog,
    results: BTreeMap<Key, Result<ScriptDecision, Failure>>,
}

impl PolicyScripts {
    /// Allows the policies of a catalog.
    pub fn new(catalog: ScriptCatalog) -> Self {
        Self { catalog, results: BTreeMap::new() }
    }

    /// Records the result of a call.
    pub fn insert(&mut self, call: ScriptCall, result: Result<ScriptDecision, Failure>) {
        self.results
            .insert((&call.script.id, call.resource, call.scopes, call.claims.into_iter().collect()), result);
    }

    /// Returns one of the failures.
    pub fn failure(&self) -> Option<&Failure> {
        self.results.values().find_map(|result| result.as_ref().err())
    }
}

/// The part of an [`Evaluator`] that concerns scripts.
#[derive(Default)]
pub(super) struct ScriptState<'a> {
    /// The request that is being decided. It stays `None` if no script may run.
    current: Option<ResourceAccess<'a>>,
    /// The decisions that were read for it.
    used: Vec<&'a ScriptDecision>,
    missing: BTreeMap<Key, ScriptCall>,
}

impl ScriptState<'_> {
    /// Returns the calls whose results were missing.
    pub(super) fn into_calls(self) -> Vec<ScriptCall> {
        self.missing.into_values().collect()
    }
}

impl<'a> Evaluator<'a> {
    /// Turns to another request, for which scripts decide anew.
    pub(super) fn focus(&mut self, asked: &ResourceAccess<'a>) {
        if self.context.requester.scripts.catalog.of(ScriptKind::Policy).next().is_some() {
            self.scripts.current = Some(asked.clone());
            self.scripts.used.clear();
            self.forget_scripted();
        }
    }

    /// Returns the verdict of the script with this provider id; `None` if it may not run.
    pub(super) fn script_verdict(&mut self, provider: &str) -> Result<Option<Verdict>, Error> {
        let Some((script, key)) = self.script_key(provider) else { return Ok(None) };
        let verdict = match self.context.requester.scripts.results.get(&key) {
            Some(Ok(decision)) => {
                self.scripts.used.push(decision);
                if decision.grants {
                    Verdict::grant("The script grants.")
                } else {
                    Verdict::deny("The script does not grant.")
                }
            }
            Some(Err(_)) => Verdict::unknown("The script failed."),
            None => {
                let claims = self.scripts.current.as_ref().map(|asked| self.budget.copy(&asked.claims));
                let claims = claims.transpose()?.unwrap_or_default();
                let call = ScriptCall { script, resource: key.1.clone(), scopes: key.2.clone(), claims };
                self.scripts.missing.insert(key, call);
                if self.scripts.missing.len() > MAX_SCRIPT_CALLS {
                    return Err(Error::OverBudget);
                }
                Verdict::unknown("The script has not run.")
            }
        };
        Ok(Some(Verdict { is_scripted: true, ..verdict }))
    }

    /// Returns the failure of the script with this provider id for the current request.
    pub(super) fn script_failure(&self, provider: &str) -> Option<&'a Failure> {
        self.context.requester.scripts.results.get(&self.script_key(provider)?.1)?.as_ref().err()
    }

    /// Returns the claims of the request that was just decided, with the values that its scripts added and removed.
    pub(super) fn decided_claims(&mut self, asked: &ResourceAccess<'a>) -> Result<MultiAttributes, Error> {
        let mut claims = self.budget.copy(&asked.claims)?;
        for (name, values) in self.scripts.used.iter().flat_map(|decision| &decision.claims) {
            let before = asked.claims.get(name).map_or_default(Vec::as_slice);
            let kept = claims.entry(name.clone()).or_default();
            self.budget.spend((1 + kept.len() + values.len()) * (1 + before.len() + values.len()))?;
            kept.retain(|value| values.contains(value) || !before.contains(value));
            for value in values {
                if !before.contains(value) && !kept.contains(value) {
                    kept.push(value.clone());
                }
            }
            if kept.is_empty() {
                claims.shift_remove(name);
            }
        }
        Ok(claims)
    }

    fn script_key(&self, provider: &str) -> Option<(&'static Script, Key)> {
        let asked = self.scripts.current.as_ref()?;
        let script = self.context.requester.scripts.catalog.find(ScriptKind::Policy, provider)?;
        let scopes = asked.scopes.iter().map(|scope| scope.id.clone()).collect();
        Some((
            script,
            (
                script.id.as_str(),
                asked.resource.map(|resource| resource.id.clone()),
                scopes,
                asked.claims.clone().into_iter().collect(),
            ),
        ))
    }
}
