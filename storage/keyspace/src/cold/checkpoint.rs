//! A checkpoint as the shards see it.
//!
//! | step | what happens |
//! | --- | --- |
//! | [`cut`] | All shards are held for an instant. The changed keys become *frozen* |
//! | [`Shard::collect_changes`] | Frozen keys are encoded in bounded steps. A command that changes one encodes it first |
//! | [`Shard::end_checkpoint`] | They become clean, or changed again if the batch was not stored |

use super::changes::{Before, ChangePlace, ChangeSet};
use super::series::attach_labels;
use super::stored_counts::{count_group, read_group, read_summary};
use super::values::with_head;
use super::{ColdKeys, LargeValue, Root, Space, Tier};
use crate::database::Database;
use crate::entries::Entries;
use crate::labels::labels_of;
use crate::shard::{Layout, Shard, Shards};
use bytes::Bytes;
use simurgh_engines::Error;
use simurgh_formats::engine::counts::{GROUP_SLOTS, GroupCounts};
use simurgh_formats::engine::head::{Head, KeyFacts, Parts, ValuePlace};
use simurgh_formats::rdb::paged::annex_beside_sides;
use simurgh_formats::rdb::value::write_value;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{planted, sometimes};
use simurgh_series::Labels;
use simurgh_values::entry::EntryRef;
use simurgh_values::paged::PageWrites;
use simurgh_values::primitives::key_hash::{Key, SLOTS};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, Release};

/// A value of this many bytes is stored in parts of that size.
pub(super) const PART_BYTES: usize = 64 << 10;

/// A changed key as it was at the cut.
#[derive(Debug)]
pub struct EncodedChange {
    pub(super) space: u64,
    pub(super) key: Arc<[u8]>,
    pub(super) hash: u64,
    pub(super) before: Before,
    /// `None` if it was deleted.
    pub(super) after: Option<EncodedKey>,
    /// Those of a time series that has some.
    pub(super) labels: Option<Labels>,
}

#[derive(Debug)]
pub(super) struct EncodedKey {
    pub head: Vec<u8>,
    pub facts: KeyFacts,
    pub data_bytes: u64,
    pub parts: Option<Parts>,
    /// The last of the parts, which the engine lacks.
    pub new_parts: Vec<Bytes>,
    /// The record of a value that lies apart.
    pub apart: Option<Vec<u8>>,
    pub pages: Option<Box<PageWrites>>,
}

impl EncodedKey {
    fn new(head: &Head<'_>, new_parts: Vec<Bytes>) -> Self {
        let (facts, data_bytes, parts) = (head.facts, head.data_bytes(), head.parts);
        Self { head: head.encode(), facts, data_bytes, parts, new_parts, apart: None, pages: None }
    }

    /// The same for a head that has its value, which may lie apart.
    fn with_value(head: &Head<'_>) -> Self {
        let short = head.without_value();
        Self { apart: short.map(|_| head.encode()), ..Self::new(short.as_ref().unwrap_or(head), Vec::new()) }
    }

    fn bytes(&self) -> usize {
        self.head.len() + self.apart.as_ref().map_or(0, Vec::len) + self.new_parts.iter().map(Bytes::len).sum::<usize>()
    }
}

impl ColdKeys {
    /// Encodes the frozen key at `place`, whose entry is `entry`, unless that is done. Returns about how many bytes it made.
    pub(super) fn encode(&mut self, place: ChangePlace, entry: Option<EntryRef<'_>>) -> usize {
        // After a failed read the change stays unread, and its batch fails.
        let _ = self.settle(place.0);
        let Some(change) = self.frozen.changes.get_mut(&place).filter(|change| !change.is_encoded) else { return 0 };
        change.is_encoded = true;
        let (key, before) = (change.key.clone(), change.before);
        self.frozen.unencoded -= 1;
        let after = entry.map(|entry| with_head(entry, |head| self.encode_value(self.mark(head), entry)));
        let bytes = key.len() + after.as_ref().map_or(0, EncodedKey::bytes);
        let space = self.space.as_ref().expect("the cut has given the database a space").id;
        let labels = entry.and_then(labels_of);
        self.encoded.push(EncodedChange { space, key, hash: place.0, before, after, labels });
        bytes
    }

    fn encode_value(&mut self, head: Head<'_>, entry: EntryRef<'_>) -> EncodedKey {
        if head.parts.is_some() {
            return EncodedKey::new(&head, Vec::new());
        }
        let paged = self.encode_pages(head, entry);
        if let Some(encoded) = paged.is_none().then(|| self.encode_journal(head, entry)).flatten() {
            return encoded;
        }
        // This checkpoint deletes the value's parts.
        self.large.remove(head.key);
        if let Some(encoded) = paged {
            return encoded;
        }
        match entry.string() {
            Ok(text) => text.with_text(|bytes| self.encode_whole(head, Cow::Borrowed(bytes), entry)),
            Err(_) => {
                let mut bytes = Vec::new();
                write_value(&mut bytes, entry);
                self.encode_whole(head, Cow::Owned(bytes), entry)
            }
        }
    }

    /// Takes the changed pages of a collection. Returns `None` unless it is in pages.
    fn encode_pages(&self, head: Head<'_>, entry: EntryRef<'_>) -> Option<EncodedKey> {
        let collection = entry.collection()?;
        let (tree, cuts) = (collection.pages()?, self.space.as_ref()?.cuts());
        let writes = tree.store(cuts, annex_beside_sides(&collection), &collection.side_trees());
        let encoded = EncodedKey::new(
            &Head { place: ValuePlace::Pages(writes.stored_bytes), value: &writes.root, ..head },
            Vec::new(),
        );
        Some(EncodedKey { pages: Some(Box::new(writes)), ..encoded })
    }

    /// Adds a large value's journal to its parts. Returns `None` if the value must be written whole.
    fn encode_journal(&mut self, head: Head<'_>, entry: EntryRef<'_>) -> Option<EncodedKey> {
        let large = self.large.get_mut(head.key)?;
        let new_parts = large.seal_journal(entry)?;
        Some(EncodedKey::new(&Head { rdb_type: large.rdb_type, parts: Some(large.parts), ..head }, new_parts))
    }

    fn encode_whole(&mut self, head: Head<'_>, value: Cow<'_, [u8]>, entry: EntryRef<'_>) -> EncodedKey {
        let part_bytes = Knob::ValuePart.or(PART_BYTES);
        if value.len() < part_bytes {
            return EncodedKey::with_value(&Head { value: &value, ..head });
        }
        let value = Bytes::from(value.into_owned());
        let new_parts: Vec<Bytes> = value.chunks(part_bytes).map(|part| value.slice_ref(part)).collect();
        let (count, bytes, memory_bytes) = (new_parts.len() as u32, value.len() as u64, entry.memory() as u64);
        let parts = Parts {
            id: self.tier.new_id(),
            base_count: count,
            count,
            base_bytes: bytes,
            bytes,
            memory_bytes,
            live_bytes: bytes,
        };
        self.large.insert(head.key.into(), LargeValue::new(parts, head.rdb_type));
        EncodedKey::new(&Head { parts: Some(parts), ..head }, new_parts)
    }

    /// Lists the frozen keys as changed again. The engine still has what they were before.
    fn thaw(&mut self, frozen: ChangeSet) {
        for ((hash, _), change) in frozen.changes {
            // The parts that it counts on were not stored.
            self.large.remove(&*change.key);
            let (Ok(place) | Err(place)) = self.changed.find(&Key { bytes: &change.key, hash });
            self.changed.insert(place, change.key, change.before);
        }
    }

    fn has_uncollected_changes(&self) -> bool {
        self.frozen.unencoded > 0 || !self.encoded.is_empty()
    }

    /// Encodes frozen keys until about `bytes_max` are made, and moves all that are encoded to `out`.
    pub(crate) fn collect_changes(&mut self, entries: &Entries, bytes_max: usize, out: &mut Vec<EncodedChange>) {
        let mut bytes = 0;
        while bytes < bytes_max && self.frozen.unencoded > 0 {
            let mut later = self.frozen.changes.range(self.frozen.encoded_until..);
            let Some((&place, change)) = later.find(|(_, change)| !change.is_encoded) else { break };
            let entry = entries.get(&Key { bytes: &change.key, hash: place.0 }).and_then(|entry| entry.plain());
            bytes += size_of::<EncodedChange>() + self.encode(place, entry);
            self.frozen.encoded_until = place;
        }
        out.append(&mut self.encoded);
    }

    /// The database leaves its shard, so the checkpoint will not end in it.
    pub(crate) fn forget_frozen_keys(&mut self) {
        debug_assert!(!self.has_uncollected_changes(), "a checkpoint gets every key that its cut has frozen");
        self.frozen = ChangeSet::default();
    }
}

impl Database {
    /// The database's records, once it has some.
    #[must_use]
    pub fn space(&self) -> Option<&Arc<Space>> {
        self.cold.as_ref()?.space.as_ref()
    }
}

/// Freezes the changed keys of all shards, which are held. Returns the space of each database that has one.
pub fn cut(shards: &mut dyn Shards, layout: &Layout) -> BTreeMap<usize, Arc<Space>> {
    let Some(tier) = &layout.tier else { return BTreeMap::new() };
    let mut used: BTreeMap<usize, Option<Arc<Space>>> = BTreeMap::new();
    for index in 0..layout.shards {
        for (number, database) in shards.shard(index).databases.used_from(0) {
            if database.cold.as_ref().is_some_and(|cold| !cold.is_unused()) {
                used.entry(number).or_insert_with(|| database.space().cloned());
            }
        }
    }
    let new_space = || tier.open_space(tier.new_id());
    let spaces: BTreeMap<_, _> =
        used.into_iter().map(|(number, space)| (number, space.unwrap_or_else(new_space))).collect();
    spaces.values().for_each(|space| _ = space.begun_cuts.fetch_add(1, Relaxed));
    for index in 0..layout.shards {
        for (number, space) in &spaces {
            let Some(cold) = &mut shards.shard(index).database_mut(*number).cold else { continue };
            assert!(cold.frozen.is_empty(), "one checkpoint at a time");
            let own = cold.space.get_or_insert_with(|| space.clone());
            assert_eq!(own.id, space.id, "a flush or a swap takes the space in all shards");
            cold.frozen = std::mem::take(&mut cold.changed);
        }
    }
    spaces
}

/// Gives empty shards the keys of a root, all of them cold. Every database of the root must exist.
pub fn attach(shards: &mut dyn Shards, layout: &Layout, tier: &Tier, root: &Root) -> Result<(), Error> {
    let view = tier.view();
    for (&number, &id) in &root.spaces {
        let (space, summary) = (tier.open_space(id), read_summary(&*view, id)?);
        space.data_bytes.store(summary.data_bytes, Relaxed);
        summary.bins.iter().for_each(|(bin, count)| space.count_size(Some(*bin), count.cast_signed()));
        for index in 0..layout.shards {
            shards.shard(index).database_mut(number).cold.iter_mut().for_each(|cold| cold.space = Some(space.clone()));
        }
        match attach_labels(shards, layout, &*view, (number, id)) {
            // The keys are whole without these records.
            Err(Error::Damaged(_)) => space.lacks_labels.store(true, Relaxed),
            outcome => outcome?,
        }
        for group in 0..SLOTS / GROUP_SLOTS {
            let stored = read_group(&*view, id, group)?.map(|counts| Ok((counts, true)));
            let (GroupCounts(slots), is_whole) = stored.unwrap_or_else(|| count_group(&*view, id, group))?;
            for (slot, counts) in (group * GROUP_SLOTS..).zip(slots).filter(|(_, counts)| counts.keys > 0 || !is_whole)
            {
                if let Some(cold) = &mut shards.shard(layout.shard_of_slot(slot)).database_mut(number).cold {
                    cold.has_uncounted_keys |= !is_whole;
                    cold.count_cold(slot, counts)?;
                }
            }
        }
    }
    Ok(())
}

impl Shard {
    /// Takes a step of the checkpoint. Returns true once `out` has all of the shard's frozen keys.
    pub fn collect_changes(&mut self, bytes_max: usize, out: &mut Vec<EncodedChange>) -> bool {
        sometimes!(FlushInCheckpoint if !self.flushed_changes.is_empty());
        out.append(&mut self.flushed_changes);
        let has_changes = |database: &Database| database.cold.as_deref().is_some_and(ColdKeys::has_uncollected_changes);
        let next = self.databases.used_from(0).find(|(_, database)| has_changes(database));
        let Some((number, _)) = next else { return true };
        let database = self.database_mut(number);
        if let Some(cold) = &mut database.cold {
            cold.collect_changes(&database.entries, bytes_max, out);
        }
        false
    }

    /// Ends the checkpoint in this shard. Returns its lists, which the caller frees once it has given the shard up.
    pub fn end_checkpoint(&mut self, is_stored: bool) -> impl Send + use<> {
        self.flushed_changes.clear();
        let is_frozen = |database: &Database| database.cold.as_ref().is_some_and(|cold| !cold.frozen.is_empty());
        let numbers: Vec<_> =
            self.databases.used_from(0).filter(|(_, it)| is_frozen(it)).map(|(number, _)| number).collect();
        let mut lists = Vec::new();
        for number in numbers {
            let Some(cold) = &mut self.database_mut(number).cold else { continue };
            cold.encoded.clear();
            let frozen = std::mem::take(&mut cold.frozen);
            if !is_stored {
                cold.thaw(frozen);
                continue;
            }
            cold.space.iter().for_each(|space| space.stored_cuts.store(space.cuts().begun, Release));
            planted!(ChangedMarkedClean, {
                cold.changed.changes.retain(|place, _| !frozen.changes.contains_key(place));
                cold.changed.unencoded = cold.changed.changes.len();
            });
            lists.push(frozen);
        }
        lists
    }
}
