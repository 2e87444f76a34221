//! The pending entries of a group, by their ids.
//!
//! With a storage engine, a long list is a tree of pages, so that a checkpoint writes only the pages that have changed. All of them
//! are in memory while the stream is, because each consumer's entries and the order of claims are built from them.
//!
//! ```text
//! record: the id (16 bytes)  ->  the last delivery (8), the deliveries (8), the consumer's number (4) unless it is released
//! ```

use super::id::StreamId;
use crate::paged::{PageRecord, PageRecords, PageSource, PageTree, TreeKind};
use simurgh_processor::prefetch::prefetch_later_nodes;
use std::collections::{BTreeMap, btree_map};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A consumer's number in its group. It is never given again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConsumerId(pub(super) u32);

/// An entry that was delivered and not acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingEntry {
    /// The consumer that it was delivered to; none after XNACK.
    pub consumer: Option<ConsumerId>,
    /// When it was last delivered, in milliseconds of Unix time.
    pub delivered_ms: i64,
    /// How often it was delivered.
    pub deliveries: u64,
}

impl PendingEntry {
    /// The greatest count of deliveries. `XNACK FATAL` sets it, and further deliveries keep it.
    pub const DELIVERIES_MAX: u64 = i64::MAX as u64;

    /// The count of deliveries after one more.
    #[must_use]
    pub fn one_more_delivery(&self) -> u64 {
        self.deliveries.saturating_add(1).min(Self::DELIVERIES_MAX)
    }

    /// Whether XCLAIM and XAUTOCLAIM may take it. A released entry is idle for longer than any `min_idle`.
    #[must_use]
    pub fn is_idle_for(&self, min_idle: i64, now_ms: i64) -> bool {
        min_idle <= 0 || self.consumer.is_none() || now_ms.saturating_sub(self.delivered_ms) >= min_idle
    }
}

/// The bytes of an entry in a B-tree.
const ENTRY_BYTES: usize = size_of::<(StreamId, PendingEntry)>() * 3 / 2;
const VALUE_BYTES_MAX: usize = 20;

/// The list. It has its entries either in `in_memory` or in `pages`.
#[derive(Clone, Debug, Default)]
pub struct PendingList {
    in_memory: BTreeMap<StreamId, PendingEntry>,
    pages: Option<Box<PageTree>>,
}

fn decode(record: PageRecord<'_>) -> Option<(StreamId, PendingEntry)> {
    let (delivered, rest) = record.value.split_first_chunk()?;
    let (deliveries, number) = rest.split_first_chunk()?;
    let consumer = if number.is_empty() { None } else { Some(ConsumerId(u32::from_le_bytes(number.try_into().ok()?))) };
    let (delivered_ms, deliveries) = (i64::from_le_bytes(*delivered), u64::from_le_bytes(*deliveries));
    Some((StreamId::from_bytes(record.key.try_into().ok()?), PendingEntry { consumer, delivered_ms, deliveries }))
}

fn store(tree: &mut PageTree, id: StreamId, pending: PendingEntry) {
    let mut value = [0; VALUE_BYTES_MAX];
    value[..8].copy_from_slice(&pending.delivered_ms.to_le_bytes());
    value[8..16].copy_from_slice(&pending.deliveries.to_le_bytes());
    value[16..].copy_from_slice(&pending.consumer.map_or(0, |consumer| consumer.0).to_le_bytes());
    tree.insert(PageRecord::new(&id.to_bytes(), if pending.consumer.is_some() { &value } else { &value[..16] }));
}

impl PendingList {
    /// Returns `None` if a record is malformed. All pages must be in memory.
    pub(super) fn of_pages(tree: PageTree) -> Option<Self> {
        let is_sound = tree.records(0..tree.len()).all(|record| decode(record).is_some());
        is_sound.then(|| Self { in_memory: BTreeMap::new(), pages: Some(Box::new(tree)) })
    }

    /// Its pages, if that is its form.
    #[must_use]
    pub fn pages(&self) -> Option<&PageTree> {
        self.pages.as_deref()
    }

    /// Moves its entries into pages. The list leaves those when it becomes empty.
    pub(super) fn page(&mut self, source: &Arc<dyn PageSource>) {
        for (id, pending) in std::mem::take(&mut self.in_memory) {
            store(self.pages.get_or_insert_with(|| Box::new(PageTree::new(TreeKind::Map, source))), id, pending);
        }
    }

    /// How many entries it has.
    #[must_use]
    pub fn len(&self) -> usize {
        self.pages().map_or(self.in_memory.len(), PageTree::len)
    }

    /// Whether it has none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many entries it has outside of pages.
    pub(super) fn unpaged(&self) -> usize {
        self.in_memory.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.pages().map_or(self.in_memory.len() * ENTRY_BYTES, PageTree::bytes)
    }

    /// The entry with this id.
    #[must_use]
    pub fn get(&self, id: StreamId) -> Option<PendingEntry> {
        let Some(tree) = self.pages() else { return self.in_memory.get(&id).copied() };
        Some(decode(tree.get(&id.to_bytes())?)?.1)
    }

    /// Returns the entry that it replaces.
    pub(super) fn insert(&mut self, id: StreamId, pending: PendingEntry) -> Option<PendingEntry> {
        if self.pages.is_none() {
            return self.in_memory.insert(id, pending);
        }
        let old = self.get(id);
        self.pages.iter_mut().for_each(|tree| store(tree, id, pending));
        old
    }

    pub(super) fn remove(&mut self, id: StreamId) -> Option<PendingEntry> {
        if self.pages.is_none() {
            return self.in_memory.remove(&id);
        }
        let old = self.get(id)?;
        self.pages.take_if(|tree| tree.remove(&id.to_bytes()) && tree.is_empty());
        Some(old)
    }

    /// The lowest id and the highest.
    #[must_use]
    pub fn bounds(&self) -> Option<(StreamId, StreamId)> {
        let last = match self.pages() {
            Some(tree) => decode(tree.nth(tree.len() - 1)?)?.0,
            None => *self.in_memory.last_key_value()?.0,
        };
        Some((self.iter().next()?.0, last))
    }

    /// All entries.
    #[must_use]
    pub fn iter(&self) -> PendingRange<'_> {
        self.range(StreamId::MIN..=StreamId::MAX)
    }

    /// The entries in an interval, which may end before it starts.
    #[must_use]
    pub fn range(&self, ids: RangeInclusive<StreamId>) -> PendingRange<'_> {
        let Some(tree) = self.pages() else {
            let range = if ids.is_empty() { btree_map::Range::default() } else { self.in_memory.range(ids) };
            return PendingRange(Source::InMemory(range));
        };
        let (first, last) = (ids.start().to_bytes(), ids.end().to_bytes());
        let ranks = tree.partition_point(&|key| *key < first[..])..tree.partition_point(&|key| *key <= last[..]);
        PendingRange(Source::Paged(tree.records(ranks)))
    }
}

/// Pending entries in the order of their ids.
pub struct PendingRange<'a>(Source<'a>);

enum Source<'a> {
    InMemory(btree_map::Range<'a, StreamId, PendingEntry>),
    Paged(PageRecords<'a>),
}

impl Iterator for PendingRange<'_> {
    type Item = (StreamId, PendingEntry);

    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            Source::InMemory(range) => {
                let (id, pending) = range.next()?;
                prefetch_later_nodes(id);
                prefetch_later_nodes(pending);
                Some((*id, *pending))
            }
            Source::Paged(records) => decode(records.next()?),
        }
    }
}
