//! Finds what patterns name for each element. Several keys are prefetched together.

use super::pattern::SortPattern;
use crate::context::Context;
use simurgh_protocol::Reply;
use simurgh_values::collection::Collection;
use simurgh_values::primitives::key_hash::Key;
use std::collections::VecDeque;
use std::ops::Range;

/// A batch of keys ends at either limit.
const BATCH_KEYS_MAX: usize = 16;
const BATCH_BYTES_MAX: usize = 4096;

/// The values of all patterns for the first element, then for the second, and so on.
pub(super) struct PatternValues<'a> {
    patterns: &'a [SortPattern<'a>],
    elements: &'a [Vec<u8>],
    /// The indexes of the element and the pattern whose value comes next.
    next: (usize, usize),
    names: Vec<u8>,
    /// For the next keys, where each lies in `names`, and its hash.
    batch: VecDeque<(Range<usize>, u64)>,
}

impl<'a> PatternValues<'a> {
    pub fn new(patterns: &'a [SortPattern<'a>], elements: &'a [Vec<u8>]) -> Self {
        Self { patterns, elements, next: (0, 0), names: Vec::new(), batch: VecDeque::new() }
    }

    /// Gives `with` the next value. Call it once for each pair of an element and a pattern.
    pub fn with_next<R>(&mut self, cx: &mut Context<'_>, with: impl FnOnce(Option<&[u8]>, &mut Reply) -> R) -> R {
        let (element, pattern) = self.next;
        self.next = self.place_after(self.next);
        let field = match self.patterns[pattern] {
            SortPattern::Element => return with(Some(&self.elements[element]), cx.reply),
            SortPattern::Nothing => return with(None, cx.reply),
            SortPattern::Key { field, .. } => field,
        };
        if self.batch.is_empty() {
            self.prefetch_batch(cx, (element, pattern));
        }
        let (name, hash) = self.batch.pop_front().expect("a batch has at least one key");
        with_value(cx, &Key { bytes: &self.names[name], hash }, field, with)
    }

    fn place_after(&self, (element, pattern): (usize, usize)) -> (usize, usize) {
        if pattern + 1 < self.patterns.len() { (element, pattern + 1) } else { (element + 1, 0) }
    }

    fn prefetch_batch(&mut self, cx: &mut Context<'_>, mut place: (usize, usize)) {
        self.names.clear();
        while let Some(element) = self.elements.get(place.0)
            && self.batch.len() < BATCH_KEYS_MAX
            && self.names.len() < BATCH_BYTES_MAX
        {
            if let SortPattern::Key { before, after, .. } = self.patterns[place.1] {
                let start = self.names.len();
                [before, element, after].iter().for_each(|part| self.names.extend_from_slice(part));
                let key = cx.key(&self.names[start..]);
                cx.database_of(&key).prefetch_bucket(key.hash);
                self.batch.push_back((start..self.names.len(), key.hash));
            }
            place = self.place_after(place);
        }
        for (name, hash) in self.batch.iter().cloned() {
            cx.database_of(&Key { bytes: &self.names[name], hash }).prefetch_bucket(hash).prefetch_entry(hash);
        }
    }
}

/// Gives `with` the string at `key`, or this field of the hash there. A key of another type counts as absent.
fn with_value<R>(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    field: Option<&[u8]>,
    with: impl FnOnce(Option<&[u8]>, &mut Reply) -> R,
) -> R {
    let now_ms = cx.expiry_clock();
    if let Some(field) = field {
        crate::hash::forget_read(cx, key, std::iter::once(field));
    }
    let (entry, reply) = cx.lookup(key);
    let Some(field) = field else {
        return match entry.and_then(|entry| entry.string().ok()) {
            Some(string) => string.with_text(|text| with(Some(text), reply)),
            None => with(None, reply),
        };
    };
    let collection = entry.and_then(|entry| entry.collection());
    let Some(Collection::Hash(hash)) = collection.as_deref() else { return with(None, reply) };
    match hash.get(field, now_ms) {
        Some(row) => row.value.with_text(|text| with(Some(text), reply)),
        None => with(None, reply),
    }
}
