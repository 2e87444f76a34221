//! Finds what a pattern names for each element. The keys of several elements are prefetched together.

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

/// The values of one pattern, in the order of the elements.
pub(super) struct PatternValues<'a> {
    pattern: &'a SortPattern<'a>,
    /// The elements whose values are still to come.
    elements: &'a [Vec<u8>],
    names: Vec<u8>,
    /// For the first of these elements, where the key lies in `names`, and its hash.
    batch: VecDeque<(Range<usize>, u64)>,
}

impl<'a> PatternValues<'a> {
    pub fn new(pattern: &'a SortPattern<'a>, elements: &'a [Vec<u8>]) -> Self {
        Self { pattern, elements, names: Vec::new(), batch: VecDeque::new() }
    }

    /// Gives `with` the value for the next element. Call it once for each element.
    pub fn with_next<R>(&mut self, cx: &mut Context<'_>, with: impl FnOnce(Option<&[u8]>, &mut Reply) -> R) -> R {
        let elements = self.elements;
        self.elements = &elements[1..];
        let (before, after, field) = match *self.pattern {
            SortPattern::Element => return with(Some(&elements[0]), cx.reply),
            SortPattern::Nothing => return with(None, cx.reply),
            SortPattern::Key { before, after, field } => (before, after, field),
        };
        if self.batch.is_empty() {
            self.prefetch_batch(cx, elements, [before, after]);
        }
        let (name, hash) = self.batch.pop_front().expect("a batch has at least one key");
        with_value(cx, &Key { bytes: &self.names[name], hash }, field, with)
    }

    fn prefetch_batch(&mut self, cx: &mut Context<'_>, elements: &[Vec<u8>], [before, after]: [&[u8]; 2]) {
        self.names.clear();
        for element in elements.iter().take(BATCH_KEYS_MAX) {
            let start = self.names.len();
            [before, element, after].iter().for_each(|part| self.names.extend_from_slice(part));
            let key = cx.key(&self.names[start..]);
            cx.database_of(&key).prefetch_bucket(key.hash);
            self.batch.push_back((start..self.names.len(), key.hash));
            if self.names.len() >= BATCH_BYTES_MAX {
                break;
            }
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
