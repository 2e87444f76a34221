//! A request as the estimators see it: its numbers, and a look at its values that leaves no trace.

use super::size::{ValueSize, long_steps};
use crate::context::Context;
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::number::parse_i64;
use simurgh_values::collection::CollectionKind;
use simurgh_values::entry::{EntryRef, StoredRef};

/// A request that has not run yet.
pub(super) struct EstimatedRequest<'r, 'c> {
    pub command: DataCommand,
    pub cx: &'r mut Context<'c>,
    pub args: Args<'r>,
}

impl EstimatedRequest<'_, '_> {
    /// The entry of the key in argument `at`, unless it is cold or shrunk, or has expired.
    pub fn entry(&mut self, at: usize) -> Option<EntryRef<'_>> {
        self.stored(at)?.plain()
    }

    /// The same in any form.
    pub fn stored(&mut self, at: usize) -> Option<StoredRef<'_>> {
        let bytes = self.args.get(at)?;
        let key = if at == 1 { self.cx.first_key(&self.args) } else { self.cx.key(bytes) };
        let shard = self.cx.layout.shard_of(&key);
        // A malformed request may hold no shard for its key.
        if !self.cx.shards.held().has(shard) {
            return None;
        }
        let now_ms = self.cx.now_ms;
        let entry = self.cx.shards.view(shard).database(self.cx.database).get(&key)?;
        entry.expires_at().is_none_or(|expiry| expiry >= now_ms).then_some(entry)
    }

    pub fn size(&mut self, at: usize) -> Option<ValueSize> {
        let stored = self.stored(at)?;
        let Some(entry) = stored.plain() else { return ValueSize::of_shrunk(stored) };
        Some(match entry.string() {
            Ok(string) => ValueSize::new(1, string.text_length()),
            Err(_) => ValueSize::of(&*entry.collection()?),
        })
    }

    /// Calls `estimate` with the collection under argument `at`, if it is large enough to be worth a closer look.
    pub fn in_large<T: CollectionKind>(
        &mut self,
        at: usize,
        estimate: impl FnOnce(&T, ValueSize) -> Option<usize>,
    ) -> Option<usize> {
        let collection = self.entry(at)?.collection()?;
        let size = ValueSize::of(&collection);
        if size.steps < long_steps() {
            return None;
        }
        let (value, mut steps) = (T::of(&collection)?, None);
        let Some(tree) = collection.pages() else { return estimate(value, size) };
        // An estimate loads no page.
        tree.plan(Vec::new(), || steps = estimate(value, size));
        steps
    }
}

pub(crate) fn integer_at(args: &Args<'_>, at: usize) -> Option<i64> {
    parse_i64(args.get(at)?)
}

pub(crate) fn count_at(args: &Args<'_>, at: usize) -> Option<usize> {
    integer_at(args, at)?.try_into().ok()
}

/// The number after the last option `name`, from argument `first` on.
pub(crate) fn count_after(args: &Args<'_>, first: usize, name: &str) -> Option<usize> {
    (first..args.len()).rev().filter(|at| args.is(*at, name)).find_map(|at| count_at(args, at + 1))
}

/// For a limit where 0 means none.
pub(crate) fn all_if_zero(limit: usize) -> usize {
    if limit == 0 { usize::MAX } else { limit }
}
