//! The records that changed keys make: their heads and parts, the index of due keys, and the counts.

use super::changes::Before;
use super::checkpoint::{EncodedChange, EncodedKey};
use super::garbage::Garbage;
use super::stored_counts::{read_group, read_summary};
use super::{PrefixSums, Tier};
use bytes::Bytes;
use simurgh_engines::{BatchBuilder, Error, KeyRange, View};
use simurgh_formats::engine::counts::{GROUP_SLOTS, GroupCounts, KeyCounts, Summary, wrong_counts};
use simurgh_formats::engine::head::{APART_BYTES_MIN, Head, KeyFacts, Parts, ValuePlace};
use simurgh_formats::engine::{damaged, keys, labels};
use simurgh_values::paged::{PageWrites, StoredRoot};
use simurgh_values::primitives::key_hash::Key;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;

/// A batch in the making. It reads the old counts, and the old heads of collections, from the view that it will replace.
pub struct CheckpointBatch<'a> {
    view: &'a dyn View,
    batch: &'a mut BatchBuilder,
    /// `None` for a group that is uncounted.
    counts: BTreeMap<(u64, usize), Option<GroupCounts>>,
    summaries: BTreeMap<u64, Summary>,
    /// The parts that the old heads named, with their spaces, and the values that the new ones name.
    old_parts: Vec<(u64, Parts)>,
    kept_values: BTreeSet<u64>,
    garbage: Garbage,
    prefix_growth: PrefixSums,
}

impl std::fmt::Debug for CheckpointBatch<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("CheckpointBatch")
    }
}

/// The sizes of spaces behind a batch.
#[derive(Debug, Default)]
pub struct SpaceSizes {
    bytes: BTreeMap<u64, u64>,
    /// What the batch adds under the prefixes that are counted.
    pub prefix_growth: PrefixSums,
    /// The batch leaves dead pages to [`collect_garbage`](super::collect_garbage).
    pub has_garbage: bool,
}

impl SpaceSizes {
    /// Tells the spaces, once the batch is stored.
    pub fn publish(&self, tier: &Tier) {
        for space in tier.used_spaces() {
            self.bytes.get(&space.id).into_iter().for_each(|bytes| space.data_bytes.store(*bytes, Relaxed));
        }
    }
}

impl<'a> CheckpointBatch<'a> {
    /// Adds the records of `changes` to `batch`, and their growth to `prefix_growth`. This may block.
    pub fn build(
        view: &'a dyn View,
        batch: &'a mut BatchBuilder,
        changes: impl IntoIterator<Item = EncodedChange>,
        prefix_growth: PrefixSums,
    ) -> Result<SpaceSizes, Error> {
        let (counts, summaries, old_parts, kept_values, garbage) = Default::default();
        let mut builder = Self { view, batch, counts, summaries, old_parts, kept_values, garbage, prefix_growth };
        changes.into_iter().try_for_each(|change| builder.add(change))?;
        builder.finish()
    }

    fn add(&mut self, EncodedChange { space, key, hash, before, after, labels }: EncodedChange) -> Result<(), Error> {
        let key = Key { bytes: &key, hash };
        let mut may_have_labels = matches!(before, Before::Stored | Before::Lost);
        let old = match before {
            Before::Absent | Before::Lost => None,
            Before::Text { facts, data_bytes } => Some((facts, data_bytes)),
            Before::Unread => return Err(Error::Io("the head of an overwritten key cannot be read".to_owned())),
            Before::Stored => self.read_old(space, &key, &mut may_have_labels)?,
        };
        match labels {
            Some(labels) => self.batch.put(keys::labels(space, &key), labels::encode(key.bytes, &labels)),
            None if may_have_labels => self.batch.delete(keys::labels(space, &key)),
            None => {}
        }
        let was_there = !matches!(before, Before::Absent);
        let may_lie_apart = was_there && old.is_none_or(|(_, data_bytes)| data_bytes >= APART_BYTES_MIN);
        if may_lie_apart && after.as_ref().is_none_or(|new| new.apart.is_none()) {
            self.batch.delete(keys::value(space, &key));
        }
        let (was_due, is_due) =
            (old.and_then(|(facts, _)| facts.due_at()), after.as_ref().and_then(|it| it.facts.due_at()));
        if was_due != is_due {
            was_due.into_iter().for_each(|at| self.batch.delete(keys::due(space, at, &key)));
            is_due.into_iter().for_each(|at| self.batch.put(keys::due(space, at, &key), keys::due_value(key.bytes)));
        }
        self.count(space, key.slot(), old, after.as_ref().map(|new| (new.facts, new.data_bytes)))?;
        let (old_bytes, new_bytes) =
            (old.map_or(0, |(_, bytes)| bytes), after.as_ref().map_or(0, |new| new.data_bytes));
        self.prefix_growth.add_key(space, key.bytes, new_bytes.cast_signed() - old_bytes.cast_signed());
        match after {
            Some(new) => self.put(space, &key, new),
            None if was_there => self.batch.delete(keys::head(space, &key)),
            None => {}
        }
        Ok(())
    }

    /// Returns `None` if the head has been damaged since its key was loaded. That must not stop all checkpoints.
    fn read_old(
        &mut self,
        space: u64,
        key: &Key<'_>,
        may_have_labels: &mut bool,
    ) -> Result<Option<(KeyFacts, u64)>, Error> {
        let record = match stored_head(self.view, space, key) {
            Err(Error::Damaged(_)) => return Ok(None),
            found => found?.ok_or_else(wrong_counts)?,
        };
        let head = Head::decode(key.bytes, &record)?;
        *may_have_labels = head.type_name == simurgh_series::SERIES.row.name;
        self.old_parts.extend(head.parts.map(|parts| (space, parts)));
        if let ValuePlace::Pages(_) = head.place {
            self.garbage.add_old(space, &StoredRoot::decode(head.value).map_err(|_| damaged("the root of a value"))?);
        }
        Ok(Some((head.facts, head.data_bytes())))
    }

    fn put(&mut self, space: u64, key: &Key<'_>, new: EncodedKey) {
        self.batch.put(keys::head(space, key), new.head);
        new.apart.into_iter().for_each(|record| self.batch.put(keys::value(space, key), record));
        new.pages.into_iter().for_each(|pages| self.put_pages(space, *pages));
        let Some(parts) = new.parts else { return };
        self.kept_values.insert(parts.id);
        for (number, part) in (parts.count - new.new_parts.len() as u32..).zip(new.new_parts) {
            self.batch.put(keys::part(space, parts.id, number.into()), part);
        }
    }

    fn put_pages(&mut self, space: u64, PageWrites { value, pieces, kept, sides, .. }: PageWrites) {
        self.garbage.keep(value, &kept);
        pieces.into_iter().for_each(|(number, piece)| self.batch.put(keys::part(space, value, number), piece));
        sides.into_iter().for_each(|side| self.put_pages(space, side));
    }

    /// `old` and `new` are a key's facts and its share of the data's bytes.
    fn count(
        &mut self,
        space: u64,
        slot: usize,
        old: Option<(KeyFacts, u64)>,
        new: Option<(KeyFacts, u64)>,
    ) -> Result<(), Error> {
        let [old_counts, new_counts] =
            [old, new].map(|it| it.map(|(facts, _)| KeyCounts::of_key(&facts)).unwrap_or_default());
        if old_counts != new_counts {
            let group = match self.counts.entry((space, slot / GROUP_SLOTS)) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(place) => place.insert(read_group(self.view, space, slot / GROUP_SLOTS)?),
            };
            if let Some(counts) = group.as_mut().map(|group| &mut group.0[slot % GROUP_SLOTS]) {
                *counts = counts.minus(old_counts)?.plus(new_counts)?;
            }
        }
        let summary = match self.summaries.entry(space) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => place.insert(read_summary(self.view, space)?),
        };
        for (facts, bytes, sign) in
            [(old, -1), (new, 1)].into_iter().filter_map(|(it, sign)| Some((it?.0, it?.1, sign)))
        {
            // A summary that was made anew lacks the keys that were damaged then. It only has figures, and must not stop checkpoints.
            let adjust = |sum: &mut u64, amount: u64| *sum = sum.saturating_add_signed(amount.cast_signed() * sign);
            adjust(&mut summary.data_bytes, bytes);
            facts.bin.into_iter().for_each(|bin| adjust(summary.bins.entry(bin).or_default(), 1));
        }
        Ok(())
    }

    fn finish(self) -> Result<SpaceSizes, Error> {
        let has_garbage = self.garbage.delete(self.view, self.batch)?;
        for (space, parts) in self.old_parts.iter().filter(|(_, parts)| !self.kept_values.contains(&parts.id)) {
            (0..parts.count).for_each(|number| self.batch.delete(keys::part(*space, parts.id, number.into())));
        }
        for ((space, group), counts) in &self.counts {
            match (
                keys::counts(*space, *group),
                counts.as_ref().map_or(GroupCounts::UNCOUNTED.into(), GroupCounts::encode),
            ) {
                (key, record) if record.is_empty() => self.batch.delete(key),
                (key, record) => self.batch.put(key, record),
            }
        }
        for (space, summary) in &self.summaries {
            match summary.data_bytes {
                0 => self.batch.delete(keys::summary(*space)),
                _ => self.batch.put(keys::summary(*space), summary.encode()),
            }
        }
        let bytes = self.summaries.iter().map(|(space, summary)| (*space, summary.data_bytes)).collect();
        Ok(SpaceSizes { bytes, prefix_growth: self.prefix_growth, has_garbage })
    }
}

/// The record with a key's head. If that is damaged, the record of a value that lies apart stands in.
pub(super) fn stored_head(view: &dyn View, space: u64, key: &Key<'_>) -> Result<Option<Bytes>, Error> {
    match view.get(&keys::head(space, key)) {
        Err(damage @ Error::Damaged(_)) => view.get(&keys::value(space, key)).ok().flatten().map(Some).ok_or(damage),
        found => found,
    }
}

/// The lowest space behind `after` that has a record. This may block.
pub fn next_space(view: &dyn View, after: Option<u64>) -> Result<Option<u64>, Error> {
    let Some(first) = after.map_or(Some(keys::FIRST_SPACE), |space| space.checked_add(1)) else { return Ok(None) };
    Ok(view.salvage(&keys::spaces_from(first), 0)?.records.first().and_then(|record| keys::space_of(&record.key)))
}

/// All records of a space.
#[must_use]
pub fn range_of_space(space: u64) -> KeyRange {
    keys::whole_space(space)
}
