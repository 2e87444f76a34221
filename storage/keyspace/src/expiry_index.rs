//! The keys of a database that expire, in order of time.
//!
//! An item is twelve bytes: the time, and enough of the key's hash to find its bucket. Items lie in sorted chunks that are allocated
//! to fit, and a B-tree finds the chunk. A B-tree of items would take twice the memory, because times mostly arrive in order, which
//! leaves its nodes half full.
//!
//! Several keys may have equal items. Each key has its own, and equal items are always in one chunk.

use simurgh_processor::prefetch::prefetch_slice;
use simurgh_protocol::knobs::Knob;
use simurgh_values::primitives::key_hash::BucketKey;
use std::collections::BTreeMap;
use std::ops::Bound;

/// A full chunk fills a size class of 1,536 bytes.
const CHUNK_ITEMS: usize = 128;
/// A chunk grows by this many items at a time.
const GROWTH_ITEMS: usize = 16;
/// The memory of an item, with its share of the unused room and of the tree.
pub(crate) const ITEM_BYTES: usize = 15;

/// When a key expires, and where it lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C, packed(4))]
pub(crate) struct ExpiryItem {
    pub at: i64,
    pub bucket: BucketKey,
}

impl ExpiryItem {
    const MIN: Self = Self { at: i64::MIN, bucket: BucketKey::MIN };

    pub fn new(at: i64, hash: u64) -> Self {
        Self { at, bucket: BucketKey::of(hash) }
    }
}

/// A sorted multiset of items.
#[derive(Debug, Default)]
pub(crate) struct ExpiryIndex {
    /// No chunk is empty. Its items are at least its key, and below the next chunk's key.
    chunks: BTreeMap<ExpiryItem, Vec<ExpiryItem>>,
    len: usize,
}

impl ExpiryIndex {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn first(&self) -> Option<ExpiryItem> {
        self.chunks.first_key_value().map(|(_, chunk)| chunk[0])
    }

    pub fn iter(&self) -> impl Iterator<Item = ExpiryItem> + '_ {
        self.chunks.values().flatten().copied()
    }

    pub fn contains(&self, item: ExpiryItem) -> bool {
        self.chunks.range(..=item).next_back().is_some_and(|(_, chunk)| chunk.binary_search(&item).is_ok())
    }

    pub fn insert(&mut self, item: ExpiryItem) {
        self.len += 1;
        let chunk = self.chunk_for(item);
        if chunk.len() < Knob::ExpiryChunk.or(CHUNK_ITEMS) {
            return insert_sorted(chunk, item);
        }
        if let Some(upper) = split(chunk, item) {
            self.chunks.insert(upper[0], upper);
        }
        insert_sorted(self.chunk_for(item), item);
    }

    /// The chunk that takes `item`. The first chunk takes everything that is below all others.
    fn chunk_for(&mut self, item: ExpiryItem) -> &mut Vec<ExpiryItem> {
        if self.chunks.first_key_value().is_none_or(|(first, _)| item < *first) {
            let first = self.chunks.pop_first().map(|(_, chunk)| chunk).unwrap_or_default();
            self.chunks.insert(ExpiryItem::MIN, first);
        }
        let is_last = self.chunks.last_key_value().is_some_and(|(last, _)| *last <= item);
        let chunk = match is_last {
            true => self.chunks.values_mut().next_back(),
            false => self.chunks.range_mut(..=item).next_back().map(|(_, chunk)| chunk),
        };
        chunk.expect("the first chunk begins at or below the item")
    }

    /// Removes one such item, if there is any.
    pub fn remove(&mut self, item: ExpiryItem) {
        let Some((&key, chunk)) = self.chunks.range_mut(..=item).next_back() else { return };
        let Ok(place) = chunk.binary_search(&item) else { return };
        chunk.remove(place);
        self.len -= 1;
        if chunk.is_empty() {
            self.chunks.remove(&key);
        } else if chunk.capacity() - chunk.len() >= 2 * GROWTH_ITEMS {
            chunk.shrink_to(chunk.len().next_multiple_of(GROWTH_ITEMS));
            self.merge_with_next(key);
        }
    }

    /// Joins a chunk with its successor if both are small, so that few scattered items do not keep many chunks.
    fn merge_with_next(&mut self, key: ExpiryItem) {
        let mut pair = self.chunks.range_mut((Bound::Included(key), Bound::Unbounded));
        let (Some((_, chunk)), Some((&next_key, next))) = (pair.next(), pair.next()) else { return };
        if chunk.len() + next.len() <= CHUNK_ITEMS * 3 / 4 {
            chunk.reserve_exact(next.len());
            chunk.append(next);
            self.chunks.remove(&next_key);
        }
    }
}

fn insert_sorted(chunk: &mut Vec<ExpiryItem>, item: ExpiryItem) {
    if chunk.len() == chunk.capacity() {
        // Many databases have only one or two keys that expire.
        chunk.reserve_exact(chunk.len().clamp(2, GROWTH_ITEMS));
    }
    if chunk.last().is_none_or(|last| *last <= item) {
        return chunk.push(item);
    }
    // The search would wait for one line after the other, and the move needs the later ones anyway.
    prefetch_slice(chunk);
    chunk.insert(chunk.partition_point(|other| *other <= item), item);
}

/// Takes the upper part of a full chunk that is about to get `item`. Returns nothing if its items are all equal.
fn split(chunk: &mut Vec<ExpiryItem>, item: ExpiryItem) -> Option<Vec<ExpiryItem>> {
    let last = *chunk.last()?;
    // Later times than all others keep coming, so the lower part will get no more and should stay nearly full.
    let pivot = if item.at > last.at { last } else { chunk[chunk.len() / 2] };
    let below = chunk.partition_point(|other| *other < pivot);
    let place = if below > 0 { below } else { chunk.partition_point(|other| *other <= pivot) };
    if place == chunk.len() {
        return None;
    }
    let upper = chunk.split_off(place);
    chunk.shrink_to(chunk.len().next_multiple_of(GROWTH_ITEMS));
    Some(upper)
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_values::primitives::random::Random;

    #[test]
    fn the_index_is_a_sorted_multiset() {
        for (times, hashes) in [(1, 1), (3, 2), (40, 1000), (1 << 40, 1 << 16)] {
            let (mut random, mut index, mut model) = (Random::new(5), ExpiryIndex::default(), Vec::new());
            for step in 0..6000 {
                let fresh = ExpiryItem::new(random.below(times) as i64 - 1, random.below(hashes) as u64);
                if model.is_empty() || random.below(4) < if step < 3000 { 3 } else { 1 } {
                    index.insert(fresh);
                    model.insert(model.partition_point(|other| *other < fresh), fresh);
                } else {
                    index.remove(model.remove(random.below(model.len())));
                }
                assert_eq!((index.len(), index.first()), (model.len(), model.first().copied()));
                assert_eq!(index.contains(fresh), model.binary_search(&fresh).is_ok());
                assert!(step % 100 != 0 || index.iter().eq(model.iter().copied()));
            }
        }
    }

    #[test]
    fn an_item_takes_about_the_counted_memory_in_any_order() {
        assert_eq!(size_of::<ExpiryItem>(), 12);
        for keys_a_millisecond in [1, 50, 20_000] {
            let (mut random, mut index) = (Random::new(1), ExpiryIndex::default());
            (0..20_000).for_each(|key| index.insert(ExpiryItem::new(key / keys_a_millisecond, random.next_u64())));
            let bytes_of = |chunk: &Vec<_>| simurgh_extension::size_class(chunk.capacity() * size_of::<ExpiryItem>());
            let bytes: usize = index.chunks.values().map(bytes_of).sum();
            assert!(bytes <= index.len() * ITEM_BYTES, "{bytes} bytes at {keys_a_millisecond} keys a millisecond");
        }
    }
}
