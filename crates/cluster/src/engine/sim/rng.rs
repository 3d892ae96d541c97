//! A seeded random number generator.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

/// A random number generator; clones share its state.
#[derive(Clone, Debug)]
pub(super) struct SimRng(Arc<Mutex<u64>>);

impl SimRng {
    pub(super) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)))
    }

    fn next(&self) -> u64 {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *state ^= *state << 13;
        *state ^= *state >> 7;
        *state ^= *state << 17;
        state.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 16
    }

    /// Returns a number below `bound`.
    pub(super) fn below(&self, bound: u64) -> u64 {
        self.next() % bound.max(1)
    }

    /// Returns true with a probability of `share` percent.
    pub(super) fn percent(&self, share: u64) -> bool {
        self.below(100) < share
    }

    /// Returns a duration between `from` and `to` milliseconds.
    pub(super) fn millis(&self, from: u64, to: u64) -> Duration {
        Duration::from_micros(1_000 * from + self.below(1_000 * (to - from) + 1))
    }

    /// Picks a random element.
    pub(super) fn pick<T: Clone>(&self, from: &[T]) -> Option<T> {
        let index = usize::try_from(self.below(from.len() as u64)).ok()?;
        from.get(index).cloned()
    }
}
