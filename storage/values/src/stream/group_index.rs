//! Which of a stream's many groups may refer to an entry, so that DELREF and ACKED need not ask them all.
//!
//! The index has two items for each group, not one for each pending entry: delivering and acknowledging update it once per command.

use super::group::ConsumerGroup;
use super::id::StreamId;
use std::collections::{BTreeMap, BTreeSet};

/// The indexed ids of one group.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Marks {
    last_id: Option<StreamId>,
    first_pending: Option<StreamId>,
}

impl Marks {
    /// The marks of a group. The default stands for no group.
    pub fn of(group: &ConsumerGroup) -> Self {
        Self { last_id: Some(group.last_id), first_pending: group.pending().bounds().map(|(first, _)| first) }
    }
}

/// The index.
#[derive(Clone, Debug, Default)]
pub(super) struct GroupIndex {
    /// How many groups have each last delivered id.
    last_ids: BTreeMap<StreamId, usize>,
    /// The first pending id and the name of each group that has one.
    first_pending: BTreeSet<(StreamId, Box<[u8]>)>,
}

impl GroupIndex {
    /// Notes that a group has come, changed or gone.
    pub fn update(&mut self, name: &[u8], before: Marks, after: Marks) {
        if before.last_id != after.last_id {
            if let Some(id) = before.last_id
                && let Some(count @ 2..) = self.last_ids.remove(&id)
            {
                self.last_ids.insert(id, count - 1);
            }
            if let Some(id) = after.last_id {
                *self.last_ids.entry(id).or_default() += 1;
            }
        }
        if before.first_pending != after.first_pending {
            if let Some(id) = before.first_pending {
                self.first_pending.remove(&(id, name.into()));
            }
            self.first_pending.extend(after.first_pending.map(|id| (id, name.into())));
        }
    }

    /// The last delivered id of the group that is furthest behind.
    pub fn least_last_id(&self) -> Option<StreamId> {
        self.last_ids.keys().next().copied()
    }

    /// The names of the groups that have a pending entry at or before `id`.
    pub fn pending_up_to(&self, id: StreamId) -> impl Iterator<Item = &[u8]> {
        self.first_pending.iter().take_while(move |(first, _)| *first <= id).map(|(_, name)| &**name)
    }

    /// Approximate allocated bytes.
    pub fn bytes(&self) -> usize {
        const ITEM_BYTES: usize = 64;
        (self.last_ids.len() + self.first_pending.len()) * ITEM_BYTES
    }
}
