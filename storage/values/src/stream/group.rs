//! A consumer group: its last delivered id, its pending entries, and its consumers.
//!
//! Pending entries are indexed by id for the group and again for each consumer, because commands query both. They refer
//! to a consumer by number, so a long name is stored once. A group that is read with `CLAIM` also has them by time.

use super::group_handover::PendingHandover;
use super::handover::StepProgress;
use super::id::StreamId;
use super::pending_list::{ConsumerId, PendingEntry, PendingList};
use super::released::Released;
use crate::codec::cursor::Cursor;
use crate::codec::length::{read_length, write_length};
use crate::handover::{Handover, HandoverSlot, SnapshotPiece};
use crate::paged::{PageSource, PageTree};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A consumer of a group.
#[derive(Clone, Debug)]
pub struct StreamConsumer {
    /// The name.
    pub name: Box<[u8]>,
    /// When it last tried to do something.
    pub seen_ms: i64,
    /// When it last was given an entry.
    pub active_ms: Option<i64>,
    pending: BTreeSet<StreamId>,
}

impl StreamConsumer {
    /// The entries that it holds.
    #[must_use]
    pub fn pending(&self) -> &BTreeSet<StreamId> {
        &self.pending
    }
}

/// The bytes of a pending entry in its consumer's B-tree.
const HELD_BYTES: usize = size_of::<StreamId>() * 3 / 2;
/// The bytes of a pending entry in one more B-tree.
const INDEXED_BYTES: usize = size_of::<(i64, StreamId)>() * 3 / 2;
/// A consumer's bytes besides its name.
const CONSUMER_BYTES: usize =
    (size_of::<StreamConsumer>() + 2 * size_of::<ConsumerId>() + size_of::<Box<[u8]>>()) * 3 / 2;

/// A consumer group.
#[derive(Clone, Debug, Default)]
pub struct ConsumerGroup {
    /// The last entry that it was given.
    pub last_id: StreamId,
    /// How many entries it was given, those deleted counted too; not always known.
    pub entries_read: Option<u64>,
    pending: PendingList,
    released: Released,
    /// The entries that have a consumer, by their last delivery. The first read with `CLAIM` builds it.
    by_delivery: Option<BTreeSet<(i64, StreamId)>>,
    consumers: BTreeMap<ConsumerId, StreamConsumer>,
    names: BTreeMap<Box<[u8]>, ConsumerId>,
    names_length: usize,
    next: u32,
    /// The state of a snapshot that has not finished this structure.
    pub(super) unsaved: HandoverSlot<PendingHandover>,
}

impl ConsumerGroup {
    /// A group that was given the entries up to `last_id`.
    #[must_use]
    pub fn new(last_id: StreamId, entries_read: Option<u64>) -> Self {
        Self { last_id, entries_read, ..Self::default() }
    }

    /// Approximate allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>()
            + self.pending.bytes()
            + self.pending.len() * HELD_BYTES
            + (self.released.len() * 2 + self.by_delivery.as_ref().map_or(0, BTreeSet::len)) * INDEXED_BYTES
            + self.consumers.len() * CONSUMER_BYTES
            + self.names_length * 2
    }

    /// The entries that are pending, by id.
    #[must_use]
    pub fn pending(&self) -> &PendingList {
        &self.pending
    }

    /// The pending entries that have no consumer.
    #[must_use]
    pub fn released(&self) -> &Released {
        &self.released
    }

    /// The name of the consumer that holds an entry; empty for a released one.
    #[must_use]
    pub fn holder_name(&self, pending: &PendingEntry) -> &[u8] {
        pending.consumer.map_or(&[], |consumer| &self.consumer(consumer).name)
    }

    /// The pending entries in the order in which a read with `CLAIM` takes them: the released ones, then the longest idle.
    pub fn claim_order(&mut self) -> impl Iterator<Item = (StreamId, PendingEntry)> {
        let pending = &self.pending;
        let by_delivery = self.by_delivery.get_or_insert_with(|| {
            let held = pending.iter().filter(|(_, pending)| pending.consumer.is_some());
            held.map(|(id, pending)| (pending.delivered_ms, id)).collect()
        });
        self.released
            .iter()
            .chain(by_delivery.iter().map(|(_, id)| *id))
            .filter_map(move |id| Some((id, pending.get(id)?)))
    }

    /// The ids of [`ConsumerGroup::claim_order`]. This sorts them unless that order has been used before.
    pub fn ids_in_claim_order(&self) -> impl Iterator<Item = StreamId> {
        let held = self.by_delivery.is_none().then(|| self.pending.iter()).into_iter().flatten();
        let held = held.filter(|(_, pending)| pending.consumer.is_some());
        let sorted: BTreeSet<_> = held.map(|(id, pending)| (pending.delivered_ms, id)).collect();
        self.released.iter().chain(self.by_delivery.iter().flatten().copied().chain(sorted).map(|(_, id)| id))
    }

    /// The consumers, by name.
    pub fn consumers(&self) -> impl ExactSizeIterator<Item = &StreamConsumer> {
        self.names.values().map(|id| self.consumer(*id))
    }

    /// The consumers with their ids.
    pub(super) fn numbered_consumers(&self) -> impl Iterator<Item = (ConsumerId, &StreamConsumer)> {
        self.names.values().map(|id| (*id, self.consumer(*id)))
    }

    /// The consumer with this number, if it is there.
    pub(super) fn find_consumer(&self, id: ConsumerId) -> Option<&StreamConsumer> {
        self.consumers.get(&id)
    }

    /// Keeps a pending entry for the snapshot before it changes.
    fn hand_over(&mut self, entry: StreamId) {
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.keep(entry, self.pending.get(entry));
        }
    }

    /// Takes a step of a snapshot; whether all of it is written.
    pub(super) fn visit(&mut self, record: &mut Handover, pace: &mut StepProgress, piece: &mut SnapshotPiece) -> bool {
        let Some(mut unsaved) = self.unsaved.take() else { return true };
        let is_done = unsaved.visit(self, record, pace, piece);
        if !is_done {
            self.unsaved.put_back(unsaved);
        }
        is_done
    }

    /// The number of the consumer of this name.
    #[must_use]
    pub fn consumer_named(&self, name: &[u8]) -> Option<ConsumerId> {
        self.names.get(name).copied()
    }

    /// The consumer with this number, which must be one of the group's.
    #[must_use]
    pub fn consumer(&self, id: ConsumerId) -> &StreamConsumer {
        self.consumers.get(&id).expect("a number is its consumer's for as long as that is there")
    }

    /// As [`ConsumerGroup::consumer`], to be changed.
    pub fn consumer_mut(&mut self, id: ConsumerId) -> &mut StreamConsumer {
        self.consumers.get_mut(&id).expect("a number is its consumer's for as long as that is there")
    }

    /// Makes a consumer. `None` if there is one of this name.
    pub fn create_consumer(&mut self, name: &[u8], now_ms: i64) -> Option<ConsumerId> {
        if self.names.contains_key(name) {
            return None;
        }
        let id = ConsumerId(self.next);
        self.next = self.next.checked_add(1).expect("no group lives to see four billion consumers");
        let name: Box<[u8]> = name.into();
        self.names_length += name.len();
        self.names.insert(name.clone(), id);
        let consumer = StreamConsumer { name, seen_ms: now_ms, active_ms: None, pending: BTreeSet::new() };
        self.consumers.insert(id, consumer);
        Some(id)
    }

    /// Removes a consumer with all that it holds. How many entries that was, if the consumer was there.
    pub fn remove_consumer(&mut self, name: &[u8]) -> Option<usize> {
        let id = self.names.remove(name)?;
        self.names_length -= name.len();
        let consumer = self.consumers.remove(&id)?;
        for entry in &consumer.pending {
            self.hand_over(*entry);
            if let (Some(pending), Some(by_delivery)) = (self.pending.remove(*entry), &mut self.by_delivery) {
                by_delivery.remove(&(pending.delivered_ms, *entry));
            }
        }
        Some(consumer.pending.len())
    }

    /// Assigns an entry to a consumer, taking it from its previous one. Without a consumer it becomes the last released entry.
    pub fn assign(&mut self, entry: StreamId, pending: PendingEntry) {
        self.hand_over(entry);
        if let Some(before) = self.pending.insert(entry, pending) {
            self.unindex(entry, before);
        }
        let Some(consumer) = pending.consumer else { return self.released.push(entry) };
        self.consumer_mut(consumer).pending.insert(entry);
        if let Some(by_delivery) = &mut self.by_delivery {
            by_delivery.insert((pending.delivered_ms, entry));
        }
    }

    /// The entry is pending no more. Whether it was.
    pub fn forget(&mut self, entry: StreamId) -> bool {
        self.hand_over(entry);
        let Some(pending) = self.pending.remove(entry) else { return false };
        self.unindex(entry, pending);
        true
    }

    /// Removes an entry from its consumer or from the released ones.
    fn unindex(&mut self, entry: StreamId, pending: PendingEntry) {
        if let Some(consumer) = pending.consumer {
            self.consumer_mut(consumer).pending.remove(&entry);
            if let Some(by_delivery) = &mut self.by_delivery {
                by_delivery.remove(&(pending.delivered_ms, entry));
            }
        } else if let (Some(turn), Some(unsaved)) = (self.released.remove(entry), &mut *self.unsaved) {
            unsaved.keep_released(turn, entry);
        }
    }

    /// The pending entries in an interval, with their consumers.
    pub fn pending_in(&self, interval: RangeInclusive<StreamId>) -> impl Iterator<Item = (StreamId, PendingEntry)> {
        self.pending.range(interval)
    }

    /// The entries in an interval that one consumer holds.
    pub fn held_in(
        &self,
        consumer: ConsumerId,
        interval: RangeInclusive<StreamId>,
    ) -> impl Iterator<Item = (StreamId, PendingEntry)> {
        let interval = (!interval.is_empty()).then_some(interval);
        let held = &self.consumer(consumer).pending;
        interval
            .into_iter()
            .flat_map(|interval| held.range(interval))
            .filter_map(|id| Some((*id, self.pending.get(*id)?)))
    }

    pub(super) fn page_pending(&mut self, source: &Arc<dyn PageSource>) {
        self.pending.page(source);
    }

    /// If its pending entries are in pages: a copy without them.
    #[must_use]
    pub fn without_paged(&self) -> Option<Self> {
        self.pending.pages()?;
        let bare = |it: &StreamConsumer| StreamConsumer { name: it.name.clone(), pending: BTreeSet::new(), ..*it };
        let consumers = self.consumers.iter().map(|(id, consumer)| (*id, bare(consumer))).collect();
        Some(Self { consumers, names: self.names.clone(), ..Self::new(self.last_id, self.entries_read) })
    }

    /// Writes what neither that copy nor the pages hold: the numbers of the consumers, and the order of the released entries.
    pub fn write_page_notes(&self, out: &mut Vec<u8>) {
        self.names.values().for_each(|id| write_length(out, id.0.into()));
        write_length(out, self.released.len() as u64);
        self.released.iter().for_each(|id| out.extend_from_slice(&id.to_bytes()));
    }

    /// Gives such a copy its pages, which are all in memory. Returns `None` if they do not match the notes.
    pub fn attach_pages(&mut self, tree: PageTree, notes: &mut Cursor<'_>) -> Option<()> {
        let mut consumers = BTreeMap::new();
        for id in self.names.values_mut() {
            let stored = ConsumerId(read_length(notes).ok()?.try_into().ok()?);
            consumers.insert(stored, self.consumers.remove(id)?);
            (*id, self.next) = (stored, self.next.max(stored.0.checked_add(1)?));
        }
        let (pending, mut unheld) = (PendingList::of_pages(tree)?, BTreeSet::new());
        for (id, entry) in pending.iter() {
            match entry.consumer {
                Some(consumer) => consumers.get_mut(&consumer)?.pending.insert(id),
                None => unheld.insert(id),
            };
        }
        for _ in 0..read_length(notes).ok()? {
            self.released.push(unheld.take(&StreamId::from_bytes(notes.array().ok()?))?);
        }
        let is_sound = unheld.is_empty() && consumers.len() == self.names.len() && !pending.is_empty();
        (self.consumers, self.pending) = (consumers, pending);
        is_sound.then_some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(ms: u64) -> StreamId {
        StreamId::new(ms, 0)
    }

    #[test]
    fn a_pending_entry_has_one_consumer() {
        let mut group = ConsumerGroup::new(StreamId::MIN, Some(0));
        let one = group.create_consumer(b"one", 5).unwrap();
        let other = group.create_consumer(b"other", 6).unwrap();
        assert_eq!(group.create_consumer(b"one", 7), None);
        for (entry, consumer) in [(1, one), (2, one), (3, other), (2, other)] {
            group.assign(id(entry), PendingEntry { consumer: Some(consumer), delivered_ms: 1, deliveries: 1 });
        }
        assert_eq!(group.consumer(one).pending().len(), 1);
        assert_eq!(group.held_in(other, id(0)..=id(9)).map(|(id, _)| id.ms).collect::<Vec<_>>(), [2, 3]);
        assert_eq!(group.pending_in(id(9)..=id(0)).count(), 0);
        assert!(group.forget(id(3)) && !group.forget(id(3)));
        assert_eq!(group.remove_consumer(b"other"), Some(1));
        assert_eq!(group.remove_consumer(b"other"), None);
        assert_eq!(group.pending().iter().map(|(id, _)| id).collect::<Vec<_>>(), [id(1)]);
    }

    #[test]
    fn the_memory_count_follows_changes() {
        let mut group = ConsumerGroup::default();
        let before = group.bytes();
        let consumer = group.create_consumer(b"name", 0).unwrap();
        group.assign(id(1), PendingEntry { consumer: Some(consumer), delivered_ms: 1, deliveries: 1 });
        assert!(group.bytes() > before + HELD_BYTES);
        group.remove_consumer(b"name");
        assert_eq!(group.bytes(), before);
    }
}
