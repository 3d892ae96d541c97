//! A linearizability checker for histories of single keys.
//!
//! An operation takes effect at one moment between its beginning and its end (Herlihy and Wing, "Linearizability",
//! 1990). One that was never answered may take effect at any time after it began, or never. The search goes
//! through the orders that are possible and forgets what it has seen (Lowe, "Testing for linearizability", 2017).

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

/// An operation on a key. A key holds a number, initially 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Did {
    /// The number was set.
    Write(u64),
    /// The number was read.
    Read(u64),
    /// A single-use value was consumed: 0 became 1.
    Took,
    /// A single-use value was rejected because it had been consumed.
    Refused,
}

/// An operation as its caller saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Seen {
    /// The key.
    pub key: String,
    /// The index of the node.
    pub place: usize,
    /// The operation; without a response, its intended effect.
    pub did: Did,
    /// The time of the request, in microseconds.
    pub from: u64,
    /// The time of the response, if there was one.
    pub until: Option<u64>,
}

/// Returns the first key whose history is not linearizable, with that history.
pub fn violation(history: &[Seen]) -> Option<(String, Vec<Seen>)> {
    let mut keys: BTreeMap<&str, Vec<Seen>> = BTreeMap::new();
    for seen in history {
        // A read without a response gives no information.
        if seen.until.is_some() || !matches!(seen.did, Did::Read(_) | Did::Refused) {
            keys.entry(&seen.key).or_default().push(seen.clone());
        }
    }
    keys.into_iter().find_map(|(key, mut seen)| {
        seen.sort_by_key(|seen| seen.from);
        (!is_linear(&seen)).then(|| (key.to_owned(), seen))
    })
}

/// Whether the operations of one key, sorted by start time, are linearizable.
fn is_linear(seen: &[Seen]) -> bool {
    let mut been: BTreeSet<(Vec<u64>, u64)> = BTreeSet::new();
    let mut open = vec![(vec![0_u64; seen.len().div_ceil(64)], 0)];
    while let Some((done, value)) = open.pop() {
        let is_done = |place: usize| done[place / 64] >> (place % 64) & 1 == 1;
        let left = || (0..seen.len()).filter(|place| !is_done(*place));
        let Some(first_end) = left().filter_map(|place| seen[place].until).min() else { return true };
        for place in left().take_while(|place| seen[*place].from <= first_end) {
            let Some(after) = after(seen[place].did, value) else { continue };
            if after != value && is_missed(left().map(|place| seen[place].did), value) {
                continue;
            }
            let mut done = done.clone();
            done[place / 64] |= 1 << (place % 64);
            if been.insert((done.clone(), after)) {
                open.push((done, after));
            }
        }
    }
    false
}

/// Whether a remaining operation read a value that no remaining one writes again, so that overwriting it is a dead end.
fn is_missed(mut left: impl Iterator<Item = Did> + Clone, value: u64) -> bool {
    left.clone().any(|did| did == Did::Read(value))
        && !left.any(|did| did == Did::Write(value) || (did == Did::Took && value == 1))
}

/// Returns the value after an operation, or `None` if the operation is impossible at this value.
fn after(did: Did, value: u64) -> Option<u64> {
    match did {
        Did::Write(new) => Some(new),
        Did::Read(seen) => (seen == value).then_some(value),
        Did::Took => (value == 0).then_some(1),
        Did::Refused => (value == 1).then_some(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(did: Did, from: u64, until: impl Into<Option<u64>>) -> Seen {
        Seen { key: "k".to_owned(), place: 0, did, from, until: until.into() }
    }

    fn holds(history: &[Seen]) -> bool {
        violation(history).is_none()
    }

    #[test]
    fn what_was_answered_is_seen_by_whoever_asks_later() {
        let write = seen(Did::Write(1), 0, 10);

        assert!(holds(&[write.clone(), seen(Did::Read(1), 11, 20)]));
        assert!(!holds(&[write.clone(), seen(Did::Read(0), 11, 20)]));
        assert!(holds(&[write.clone(), seen(Did::Read(0), 9, 20)]), "at the same time: either");
        assert!(!holds(&[write, seen(Did::Read(1), 2, 5), seen(Did::Read(0), 6, 9)]), "seen and gone again");
    }

    #[test]
    fn what_was_not_answered_may_have_happened_and_may_not() {
        let write = seen(Did::Write(1), 0, None);

        assert!(holds(&[write.clone(), seen(Did::Read(0), 11, 20), seen(Did::Read(1), 21, 30)]));
        assert!(holds(&[write.clone(), seen(Did::Read(0), 11, 20)]));
        assert!(!holds(&[write, seen(Did::Read(1), 11, 20), seen(Did::Read(0), 21, 30)]));
    }

    #[test]
    fn what_may_be_taken_once_is_taken_once() {
        assert!(holds(&[seen(Did::Took, 0, 10), seen(Did::Refused, 5, 9)]));
        assert!(!holds(&[seen(Did::Took, 0, 10), seen(Did::Took, 20, 30)]));
        assert!(!holds(&[seen(Did::Refused, 0, 10), seen(Did::Took, 20, 30)]), "refused before it was taken");
        assert!(holds(&[seen(Did::Took, 0, None), seen(Did::Refused, 20, 30)]));
        assert!(!holds(&[seen(Did::Refused, 20, 30)]), "nobody can have taken it");
    }

    #[test]
    fn a_number_that_is_written_again_can_be_seen_again() {
        let mut history =
            vec![seen(Did::Write(1), 0, 1), seen(Did::Write(2), 2, 3), seen(Did::Read(1), 6, 7)];
        assert!(!holds(&history));

        history.push(seen(Did::Write(1), 4, 5));
        assert!(holds(&history));
    }

    #[test]
    fn keys_are_judged_by_themselves_and_many_at_once_are_no_trouble() {
        let mut history: Vec<_> = (0..40).map(|n| seen(Did::Write(n), 0, 1_000)).collect();
        history.push(seen(Did::Read(17), 1_001, 1_002));
        history.push(Seen { key: "other".to_owned(), ..seen(Did::Read(0), 1_001, 1_002) });
        assert!(holds(&history));

        history.push(Seen { key: "other".to_owned(), ..seen(Did::Read(17), 1_001, 1_002) });
        assert_eq!(violation(&history).map(|(key, _)| key), Some("other".to_owned()));
    }
}
