//! Limits the work and the memory of one evaluation.

use keyraft_model::MultiAttributes;

use super::Error;

/// The most steps of one evaluation. A step reads one entity or reference, or a few bytes of a claim.
pub const MAX_STEPS: usize = 10_000_000;
/// The most levels of policies below a permission. A policy that is nested deeper cannot be evaluated.
pub const MAX_DEPTH: usize = 64;

/// The steps taken so far.
#[derive(Default)]
pub(super) struct Budget {
    pub(super) steps: usize,
}

impl Budget {
    /// Counts steps. The next [`Self::spend`] fails if they were too many.
    pub(super) fn count(&mut self, steps: usize) {
        self.steps = self.steps.saturating_add(steps);
    }

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), Error> {
        self.count(steps);
        if self.steps > MAX_STEPS { Err(Error::OverBudget) } else { Ok(()) }
    }

    /// Copies claims. Every granted resource has its own copy, which would otherwise multiply a request's size.
    pub(super) fn copy(&mut self, claims: &MultiAttributes) -> Result<MultiAttributes, Error> {
        let texts = claims.keys().chain(claims.values().flatten());
        self.spend(texts.map(|text| 4 + text.len() / 8).sum())?;
        Ok(claims.clone())
    }
}
