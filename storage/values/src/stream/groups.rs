//! The consumer groups of a stream, by name.

use super::group::ConsumerGroup;
use super::group_handover::GroupsHandover;
use super::group_index::{GroupIndex, Marks};
use super::id::StreamId;
use crate::handover::HandoverSlot;
use crate::paged::PageSource;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A stream gets an index when it has more groups than this.
const UNINDEXED_MAX: usize = 16;
/// Finding a group by name costs about as much as walking over this many.
const LOOKUP_COST: usize = 8;

/// The groups.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    pub(super) by_name: BTreeMap<Box<[u8]>, ConsumerGroup>,
    /// The groups' memory, updated by every change.
    bytes: usize,
    /// How many entries are pending in all of them.
    pending: usize,
    /// How many of those have no consumer.
    released: usize,
    /// How many of those are not in pages.
    unpaged: usize,
    index: Option<Box<GroupIndex>>,
    /// The state of a snapshot that has not finished this structure.
    pub(super) unsaved: HandoverSlot<GroupsHandover>,
}

impl Groups {
    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Approximate allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes + self.index.as_ref().map_or(0, |index| index.bytes())
    }

    /// How many entries are pending in all of them.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.pending
    }

    /// How many pending entries have no consumer.
    #[must_use]
    pub fn released(&self) -> usize {
        self.released
    }

    /// How many pending entries are not in pages.
    #[must_use]
    pub fn unpaged(&self) -> usize {
        self.unpaged
    }

    /// Moves all pending entries into pages.
    pub fn page_pending(&mut self, source: &Arc<dyn PageSource>) {
        for group in self.by_name.values_mut() {
            self.bytes -= group.bytes();
            group.page_pending(source);
            self.bytes += group.bytes();
        }
        self.unpaged = 0;
    }

    /// Each with its name, by name.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&[u8], &ConsumerGroup)> {
        self.by_name.iter().map(|(name, group)| (&**name, group))
    }

    /// The group of this name.
    #[must_use]
    pub fn get(&self, name: &[u8]) -> Option<&ConsumerGroup> {
        self.by_name.get(name)
    }

    /// Changes the group of this name, if it is there.
    pub fn edit<R>(&mut self, name: &[u8], change: impl FnOnce(&mut ConsumerGroup) -> R) -> Option<R> {
        let group = self.by_name.get_mut(name)?;
        let (bytes, pending, released) = (group.bytes(), group.pending().len(), group.released().len());
        self.unpaged -= group.pending().unpaged();
        let indexed = self.index.as_mut().map(|index| (index, Marks::of(group)));
        let result = change(group);
        if let Some((index, before)) = indexed {
            index.update(name, before, Marks::of(group));
        }
        self.bytes = self.bytes - bytes + group.bytes();
        self.pending = self.pending - pending + group.pending().len();
        self.released = self.released - released + group.released().len();
        self.unpaged += group.pending().unpaged();
        Some(result)
    }

    /// Puts a group under a new name. Whether the name was free; if not, nothing has changed.
    pub fn insert(&mut self, name: &[u8], group: ConsumerGroup) -> bool {
        if self.by_name.contains_key(name) {
            return false;
        }
        self.bytes += group.bytes() + name.len();
        self.pending += group.pending().len();
        self.released += group.released().len();
        self.unpaged += group.pending().unpaged();
        if self.index.is_none() && self.len() == UNINDEXED_MAX {
            let index = self.index.insert(Box::default());
            self.by_name.iter().for_each(|(name, group)| index.update(name, Marks::default(), Marks::of(group)));
        }
        if let Some(index) = &mut self.index {
            index.update(name, Marks::default(), Marks::of(&group));
        }
        self.by_name.insert(name.into(), group);
        true
    }

    /// Removes a group. Whether it was there.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        let Some(group) = self.by_name.remove(name) else { return false };
        self.bytes -= group.bytes() + name.len();
        self.pending -= group.pending().len();
        self.released -= group.released().len();
        self.unpaged -= group.pending().unpaged();
        if let Some(index) = &mut self.index {
            index.update(name, Marks::of(&group), Marks::default());
        }
        self.keep(name, group);
        true
    }

    /// The id up to which every group has been given the entries.
    pub fn delivered_up_to(&self) -> StreamId {
        let least = match &self.index {
            Some(index) => index.least_last_id(),
            None => self.by_name.values().map(|group| group.last_id).min(),
        };
        least.unwrap_or(StreamId::MAX)
    }

    /// Groups that include all with a pending entry at or before `id`: those that the index names if they are few, else all.
    fn candidates(&self, id: StreamId) -> impl Iterator<Item = (&[u8], &ConsumerGroup)> {
        let index = self.index.as_ref().filter(|index| index.pending_up_to(id).nth(self.len() / LOOKUP_COST).is_none());
        let named = index.into_iter().flat_map(move |index| index.pending_up_to(id));
        named.map(|name| (name, &self.by_name[name])).chain(self.iter().take_while(move |_| index.is_none()))
    }

    /// Keeps those of the ascending `ids` that every group was given and none holds.
    pub fn retain_unreferenced(&self, ids: &mut Vec<StreamId>) {
        let delivered = self.delivered_up_to();
        ids.truncate(ids.partition_point(|id| *id <= delivered));
        let Some(&last) = ids.last() else { return };
        for (_, group) in self.candidates(last) {
            let held = held_among(group, ids);
            if held.len() == ids.len() {
                return ids.clear();
            } else if !held.is_empty() {
                ids.retain(|id| held.binary_search(id).is_err());
            }
        }
    }

    /// Removes the ascending `ids` from the pending entries of every group.
    pub fn forget(&mut self, ids: &[StreamId]) {
        let Some(&last) = ids.last() else { return };
        let held = self.candidates(last).map(|(name, group)| (name, held_among(group, ids)));
        let held: Vec<_> = held.filter(|(_, ids)| !ids.is_empty()).map(|(name, ids)| (name.to_vec(), ids)).collect();
        for (name, ids) in held {
            self.edit(&name, |group| ids.into_iter().for_each(|id| _ = group.forget(id)));
        }
    }
}

/// Those of the ascending `ids` that are pending in a group. Each side skips ahead to the other, so the shorter one sets the cost.
fn held_among(group: &ConsumerGroup, mut ids: &[StreamId]) -> Vec<StreamId> {
    let mut held = Vec::new();
    while let Some((pending, _)) = ids.first().and_then(|first| group.pending_in(*first..=StreamId::MAX).next()) {
        let passed;
        (passed, ids) = ids.split_at(ids.partition_point(|id| *id <= pending));
        held.extend(passed.last().filter(|id| **id == pending));
    }
    held
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::primitives::random::Random;
    use crate::stream::PendingEntry;

    fn hold(group: &mut ConsumerGroup, id: StreamId) {
        let consumer = group.create_consumer(b"c", 0).or(group.consumer_named(b"c")).unwrap();
        group.assign(id, PendingEntry { consumer: Some(consumer), delivered_ms: 0, deliveries: 1 });
    }

    #[test]
    fn the_index_answers_as_asking_every_group_does() {
        let (mut groups, mut random) = (Groups::default(), Random::new(1));
        let id = |ms: usize| StreamId::new(ms as u64, 0);
        for _ in 0..3000 {
            let (name, ms) = ([random.below(40) as u8], random.below(30));
            let mut ids: Vec<_> = (0..random.below(30)).filter(|_| random.below(3) == 0).map(id).collect();
            match random.below(8) {
                0 | 1 => _ = groups.insert(&name, ConsumerGroup::new(id(ms + 15), None)),
                2 => _ = groups.remove(&name),
                3 => _ = groups.edit(&name, |group| group.last_id = id(ms + 15)),
                4 => {
                    let pending = groups.iter().flat_map(|(_, group)| group.pending().iter());
                    let others = pending.filter(|(id, _)| !ids.contains(id)).count();
                    groups.forget(&ids);
                    assert_eq!(groups.pending(), others);
                }
                _ => _ = groups.edit(&name, |group| hold(group, id(ms))),
            }
            let mut expected = ids.clone();
            expected.retain(|id| {
                groups.iter().all(|(_, group)| group.last_id >= *id && group.pending().get(*id).is_none())
            });
            groups.retain_unreferenced(&mut ids);
            assert_eq!(ids, expected);
        }
        assert!(groups.index.is_some());
    }
}
