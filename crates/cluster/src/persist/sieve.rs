//! Which changes go into the next batch, so that a row which the database refuses holds up no other.
//!
//! After a refusal batches are halved until one row is refused alone, and that is set aside. It is never given up: it
//! stays dirty, so in memory, and those set aside are tried in turn. Only the leader knows them; the next finds out anew.

use std::{collections::BTreeMap, time::Instant};

use super::{BATCH, CHECK};
use crate::machine::dirty::{Dirty, Waiting};

/// Where so many are refused it is not for what is in them.
const ASIDE_MAX: usize = 10_000;

/// After so many rows in a row that were refused alone, the database is asked no oftener than one that is away.
const HASTY_MAX: usize = 16;

/// See the head of this file.
#[derive(Debug)]
pub(super) struct Sieve {
    /// Rows of the next batch at most.
    size: usize,
    /// What was refused alone, and when last.
    aside: BTreeMap<Waiting, Instant>,
    /// When one of those had its turn.
    retried: Instant,
    /// Rows that were newly set aside since one was taken.
    in_a_row: usize,
}

impl Sieve {
    pub(super) fn new() -> Self {
        Self { size: BATCH, aside: BTreeMap::new(), retried: Instant::now(), in_a_row: 0 }
    }

    /// The next batch, and whether more may wait behind it.
    pub(super) fn pick(&mut self, dirty: &Dirty, now: Instant) -> (Vec<Waiting>, bool) {
        if now.duration_since(self.retried) >= CHECK {
            self.retried = now;
            self.aside.retain(|change, _| dirty.contains(change));
            if let Some((change, _)) = self.aside.iter().min_by_key(|(_, at)| **at) {
                return (vec![change.clone()], true);
            }
        }
        let all = dirty.iter().map(|(rank, version, key)| (rank, version, key.clone()));
        let batch: Vec<_> = all.filter(|change| !self.aside.contains_key(change)).take(self.size).collect();
        let is_full = batch.len() == self.size;
        (batch, is_full)
    }

    /// The database took that batch.
    pub(super) fn taken(&mut self, batch: &[Waiting]) {
        self.size = (self.size * 2).min(BATCH);
        if !batch.is_empty() {
            self.in_a_row = 0;
        }
        if batch.first().is_some_and(|change| self.aside.contains_key(change)) {
            // Somebody has mended it, for the others too perhaps.
            self.aside.clear();
        }
    }

    /// The database refused that batch; says whether another is worth trying at once.
    pub(super) fn refused(&mut self, batch: &[Waiting], now: Instant) -> bool {
        match batch {
            [] => return false,
            [one] if self.aside.len() >= ASIDE_MAX && !self.aside.contains_key(one) => return false,
            [one] => {
                self.in_a_row += usize::from(self.aside.insert(one.clone(), now).is_none());
            }
            _ => self.size = batch.len() / 2,
        }
        true
    }

    /// Whether the database seems to refuse whatever it is given.
    pub(super) fn is_all_refused(&self) -> bool {
        self.in_a_row > HASTY_MAX
    }

    /// How many rows are set aside.
    pub(super) fn aside(&self) -> u64 {
        self.aside.len() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        machine::dirty::{DirtyKey, Rank},
        row::Version,
    };

    /// Writes until nothing is picked.
    fn drain(sieve: &mut Sieve, dirty: &mut Dirty, now: Instant, is_bad: fn(u64) -> bool) {
        loop {
            let (batch, _) = sieve.pick(dirty, now);
            if batch.is_empty() {
                return;
            }
            if batch.iter().any(|(_, version, _)| is_bad(version.index)) {
                assert!(sieve.refused(&batch, now));
                continue;
            }
            sieve.taken(&batch);
            for (rank, version, key) in batch {
                dirty.remove(rank, version, key);
            }
        }
    }

    #[test]
    fn a_database_that_refuses_all_is_known_until_it_takes_a_row() {
        let (mut sieve, mut dirty, now) = (Sieve::new(), Dirty::default(), Instant::now());
        for (rows, is_all) in [(0..5, false), (5..40, true), (40..41, false)] {
            for index in rows {
                dirty.add(Rank::Rest, Version { epoch: 1, index }, DirtyKey::Notice(index));
            }

            drain(&mut sieve, &mut dirty, now, |index| index < 40);

            assert_eq!(sieve.is_all_refused(), is_all);
        }
    }

    #[test]
    fn more_bad_rows_than_a_batch_hold_up_no_other_and_are_written_once_they_are_taken() {
        let (mut sieve, mut dirty, now) = (Sieve::new(), Dirty::default(), Instant::now());
        for index in 0..2_000 {
            dirty.add(Rank::Rest, Version { epoch: 1, index }, DirtyKey::Notice(index));
        }

        drain(&mut sieve, &mut dirty, now, |index| index < 600 || index == 1_234);
        assert_eq!((dirty.len(), sieve.aside()), (601, 601));

        drain(&mut sieve, &mut dirty, now + CHECK, |_| false);
        assert_eq!((dirty.len(), sieve.aside()), (0, 0));
    }
}
