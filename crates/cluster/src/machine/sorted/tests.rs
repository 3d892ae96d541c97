use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum Step {
    Put(u16, u32),
    Change(u16, u32),
    Remove(u16),
    /// Removes every lower key, which empties and merges chunks.
    RemoveBelow(u16),
    /// Appends this many keys.
    Append(u8),
    Copy,
}

fn step() -> impl Strategy<Value = Step> {
    let key = 0..600_u16;
    prop_oneof![
        8 => (key.clone(), any::<u32>()).prop_map(|(key, value)| Step::Put(key, value)),
        2 => (key.clone(), any::<u32>()).prop_map(|(key, value)| Step::Change(key, value)),
        4 => key.clone().prop_map(Step::Remove),
        1 => (0..200_u16).prop_map(Step::RemoveBelow),
        1 => any::<u8>().prop_map(Step::Append),
        1 => Just(Step::Copy),
    ]
}

type Pair = (Sorted<u16, u32>, BTreeMap<u16, u32>);

fn take((sorted, tree): &mut Pair, step: &Step) {
    match *step {
        Step::Put(key, value) => assert_eq!(sorted.insert(key, value), tree.insert(key, value)),
        Step::Change(key, value) => {
            assert_eq!(sorted.get(&key), tree.get(&key));
            if let (Some(one), Some(other)) = (sorted.get_mut(&key), tree.get_mut(&key)) {
                (*one, *other) = (value, value);
            }
        }
        Step::Remove(key) => assert_eq!(sorted.remove(&key), tree.remove(&key)),
        Step::RemoveBelow(key) => {
            for key in 0..key {
                assert_eq!(sorted.remove(&key), tree.remove(&key));
            }
        }
        Step::Append(count) => {
            let from = tree.last_key_value().map_or(0, |(key, _)| key + 1);
            for key in from..from.saturating_add(count.into()) {
                assert_eq!(sorted.insert(key, 0), tree.insert(key, 0));
            }
        }
        Step::Copy => {}
    }
}

fn assert_equal((sorted, tree): &Pair) {
    assert!(sorted.iter().eq(tree.iter()));
    assert_eq!(sorted.first(), tree.first_key_value());
    assert!(sorted.chunks.iter().all(|chunk| (1..=MAX_CHUNK_LEN).contains(&chunk.len())));
}

proptest! {
    #[test]
    fn sorted_map_matches_btreemap_and_clones_are_independent(
        steps in prop::collection::vec(step(), 1..400),
        bounds in prop::collection::vec((0..700_u16, 0..700_u16), 8),
    ) {
        let mut pair = Pair::default();
        let mut copies = Vec::new();
        for step in &steps {
            take(&mut pair, step);
            if matches!(step, Step::Copy) {
                copies.push(pair.clone());
            }
        }
        assert_equal(&pair);
        copies.iter().for_each(assert_equal);
        let (sorted, tree) = &pair;
        for (one, other) in bounds {
            let low = one.min(other);
            let high = one.max(other);
            prop_assert!(sorted.range(low..high).eq(tree.range(low..high)));
            prop_assert!(sorted.range(low..=high).eq(tree.range(low..=high)));
            prop_assert!(sorted.range(low..).eq(tree.range(low..)));
            let behind = (Bound::Excluded(low), Bound::Unbounded);
            prop_assert!(sorted.range(behind).eq(tree.range(behind)));
            prop_assert_eq!(sorted.contains_key(&low), tree.contains_key(&low));
        }
    }
}

#[test]
fn write_to_a_clone_copies_one_chunk() {
    let mut sorted = Sorted::default();
    for key in 0..1_000_u32 {
        sorted.insert(key.reverse_bits(), key);
    }
    let copy = sorted.clone();

    sorted.insert(5_u32.reverse_bits(), 0);

    let shared = sorted.chunks.iter().filter(|chunk| copy.chunks.iter().any(|one| Arc::ptr_eq(one, chunk)));
    assert_eq!(shared.count(), sorted.chunks.len() - 1);
    assert_eq!(copy.get(&5_u32.reverse_bits()), Some(&5));
}

#[test]
fn chunks_are_allocated_to_fit() {
    let mut sorted = Sorted::default();
    for key in 0..20_000_u32 {
        sorted.insert(key.reverse_bits(), [0_u64; 12]);
    }

    let capacity_for: usize = sorted.chunks.iter().map(|chunk| chunk.capacity()).sum();

    assert!(capacity_for * 100 < 20_000 * 118, "{capacity_for} places for 20,000 entries");
}
