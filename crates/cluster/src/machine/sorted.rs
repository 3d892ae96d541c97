//! An ordered map made of chunks that its clones share.
//!
//! A standard tree is cloned as a whole. While a snapshot is written, nearly every slot changes too and would exist
//! twice; here a write copies one chunk of at most [`MAX_CHUNK_LEN`] entries. Chunks are allocated to fit, so an entry
//! costs little more than its own size, whereas tree nodes are a third empty.

use std::{
    ops::{Bound, RangeBounds},
    sync::Arc,
};

/// The maximum number of entries in a chunk, which bounds what a write moves or copies.
const MOST: usize = 64;

type Piece<K, V> = Vec<(K, V)>;

/// An ordered map with copy-on-write chunks. No chunk is empty.
#[derive(Clone, Debug)]
pub(crate) struct Sorted<K, V = ()> {
    pieces: Vec<Arc<Piece<K, V>>>,
}

impl<K, V> Default for Sorted<K, V> {
    fn default() -> Self {
        Self { pieces: Vec::new() }
    }
}

impl<K: Ord + Clone, V: Clone> Sorted<K, V> {
    /// Returns the value of a key.
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        let (piece, place) = self.find(key)?;
        Some(&self.pieces[piece][place].1)
    }

    /// Returns the value of a key mutably.
    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let (piece, place) = self.find(key)?;
        Some(&mut Arc::make_mut(&mut self.pieces[piece])[place].1)
    }

    /// Whether the key is present.
    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.find(key).is_some()
    }

    /// Returns the first entry.
    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// Returns the number of entries.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.pieces.iter().map(|piece| piece.len()).sum()
    }

    /// Whether the map is empty.
    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// Iterates over all entries in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.pieces.iter().flat_map(|piece| piece.iter()).map(|(key, value)| (key, value))
    }

    /// Iterates over a range of entries in order.
    pub(crate) fn range(&self, bounds: impl RangeBounds<K>) -> impl Iterator<Item = (&K, &V)> {
        let from = match bounds.start_bound() {
            Bound::Included(from) => self.place(|key| key < from),
            Bound::Excluded(from) => self.place(|key| key <= from),
            Bound::Unbounded => (0, 0),
        };
        let to = match bounds.end_bound() {
            Bound::Included(to) => self.place(|key| key <= to),
            Bound::Excluded(to) => self.place(|key| key < to),
            Bound::Unbounded => (self.pieces.len(), 0),
        };
        let pieces = self.pieces.iter().enumerate().take(to.0 + 1).skip(from.0);
        let entries = pieces.flat_map(move |(index, piece)| {
            let low = if index == from.0 { from.1 } else { 0 };
            let high = if index == to.0 { to.1 } else { piece.len() };
            piece.get(low..high).unwrap_or_default()
        });
        entries.map(|(key, value)| (key, value))
    }

    /// Inserts an entry and returns the value that it replaces.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let last = self.pieces.len().saturating_sub(1);
        let index = self.place(|other| *other < key).0.min(last);
        let Some(shared) = self.pieces.get_mut(index) else {
            self.pieces.push(Arc::new(vec![(key, value)]));
            return None;
        };
        let piece = Arc::make_mut(shared);
        match piece.binary_search_by(|(other, _)| other.cmp(&key)) {
            Ok(place) => Some(std::mem::replace(&mut piece[place].1, value)),
            Err(place) => {
                if piece.len() == piece.capacity() {
                    piece.reserve_exact(room::<(K, V)>(piece.len() + 1) - piece.len());
                }
                piece.insert(place, (key, value));
                if piece.len() > MOST {
                    // A map that only grows at its end keeps its earlier chunks full.
                    let cut = if index == last && place == MOST { MOST } else { MOST / 2 };
                    let rest = piece.split_off(cut);
                    piece.shrink_to(room::<(K, V)>(cut));
                    self.pieces.insert(index + 1, Arc::new(rest));
                }
                None
            }
        }
    }

    /// Removes an entry and returns its value.
    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let (index, place) = self.find(key)?;
        let is_alone = self.pieces.len() == 1;
        let piece = Arc::make_mut(&mut self.pieces[index]);
        let (_, old) = piece.remove(place);
        let length = piece.len();
        if length == 0 {
            self.pieces.remove(index);
            self.pieces.shrink_to(2 * self.pieces.len());
        } else if length < MOST / 4 && !is_alone {
            self.join(index.min(self.pieces.len() - 2));
        } else if 2 * length < piece.capacity() {
            piece.shrink_to(room::<(K, V)>(length));
        }
        Some(old)
    }

    /// Merges a chunk with the next one if the result has spare capacity.
    fn join(&mut self, index: usize) {
        if self.pieces[index].len() + self.pieces[index + 1].len() > MOST / 2 {
            return;
        }
        let next = self.pieces.remove(index + 1);
        let piece = Arc::make_mut(&mut self.pieces[index]);
        piece.reserve_exact(room::<(K, V)>(piece.len() + next.len()).saturating_sub(piece.len()));
        piece.extend(Arc::unwrap_or_clone(next));
    }

    fn find(&self, key: &K) -> Option<(usize, usize)> {
        let (index, place) = self.place(|other| other < key);
        let (found, _) = self.pieces.get(index)?.get(place)?;
        (found == key).then_some((index, place))
    }

    /// Returns the position of the first entry for which `is_before` is false.
    fn place(&self, is_before: impl Fn(&K) -> bool) -> (usize, usize) {
        let ends_before = |piece: &Arc<Piece<K, V>>| piece.last().is_some_and(|(key, _)| is_before(key));
        let index = self.pieces.partition_point(ends_before);
        let place =
            self.pieces.get(index).map_or(0, |piece| piece.partition_point(|(key, _)| is_before(key)));
        (index, place)
    }
}

/// Returns the capacity to allocate for `least` entries: as many as fit in the allocator's size class. There are four
/// classes between consecutive powers of two.
fn room<T>(least: usize) -> usize {
    let size = size_of::<T>().max(1);
    let bytes = (least * size).max(64);
    let step = 1 << (bytes.ilog2() - 2);
    bytes.next_multiple_of(step) / size
}

#[cfg(test)]
mod tests;
