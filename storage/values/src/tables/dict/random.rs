//! Picks elements of a [`Dict`] at random, each as likely as any other.
//!
//! A random hash leads to a bucket, and the more elements are there the more often one of them is taken, up to a bucket of
//! four times the average. A table that is mostly empty is counted through instead.

use super::{Dict, DictPart};
use crate::handover::SnapshotElement;
use crate::primitives::random::Random;
use crate::tables::slot_table::UnreadElement;

/// A random pick among at most this many elements counts them.
const COUNTED_MAX: usize = 128;

/// How often a pick among more tries a bucket before it counts too.
const TRIES: usize = 64;

/// The average number of tries for one element.
const TRIES_PER_PICK: usize = 4;

impl<E: SnapshotElement> Dict<E> {
    /// One element.
    #[must_use]
    pub fn random(&self, random: &mut Random) -> Option<E::View<'_>> {
        for _ in 0..if self.len > COUNTED_MAX { TRIES } else { 0 } {
            let hash = random.next_u64();
            if let Some(element) = self.try_bucket(&self.parts[self.index(hash)], hash as usize, random) {
                return Some(element.view());
            }
        }
        (self.len > 0).then(|| random.below(self.len)).and_then(|rank| self.nth(rank))
    }

    /// Offers elements, with repetition, until `accept` has taken `count`. The table must have enough that it takes.
    ///
    /// Many buckets are tried at once, so that their cache misses overlap.
    pub fn draw<'a>(&'a self, mut count: usize, random: &mut Random, mut accept: impl FnMut(E::View<'a>) -> bool) {
        let (mut places, mut picked) = (Vec::with_capacity(TRIES), Vec::with_capacity(TRIES));
        while count > 0 {
            let tries = if self.len > COUNTED_MAX { count.saturating_add(1).saturating_mul(TRIES_PER_PICK) } else { 0 };
            let hashes = (0..tries.min(TRIES)).map(|_| random.next_u64());
            places.extend(hashes.map(|hash| (&self.parts[self.index(hash)], hash as usize)));
            places.iter().for_each(|(part, bucket)| part.table.prefetch_bucket_at(*bucket));
            places.iter().for_each(|(part, bucket)| part.table.prefetch_chained_at(*bucket));
            picked.extend(
                places.drain(..).filter_map(|(part, bucket)| self.try_bucket(part, bucket, random)).take(count),
            );
            if picked.is_empty() {
                let Some(element) = self.random(random) else { return };
                count -= usize::from(accept(element));
            }
            picked.drain(..).for_each(|element| count -= usize::from(accept(element.view())));
        }
    }

    #[inline]
    fn try_bucket<'a>(
        &self,
        part: &'a DictPart<E>,
        bucket: usize,
        random: &mut Random,
    ) -> Option<UnreadElement<'a, E>> {
        let count = part.table.count_at(bucket);
        // How many such buckets would make up the whole space of hashes.
        let buckets = part.table.bucket_count() << part.depth;
        let drawn = random.below(TRIES_PER_PICK * self.len) / buckets.max(1);
        if drawn < count { part.table.nth_at(bucket, random.below(count)) } else { None }
    }
}
