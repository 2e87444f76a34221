//! Slots whose keys a node stores and does not own: they arrive by a migration, or are left over from one.
//!
//! DBSIZE, KEYS, SCAN and RANDOMKEY do not see these keys. They neither expire nor are evicted, because a later command of the
//! migration may still need them.

use crate::shard::Shard;
use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_values::entry::StoredRef;
use simurgh_values::primitives::key_hash::{cluster_slot_at, slot_of};
use std::sync::Arc;

/// The hidden slots of a shard.
#[derive(Clone, Debug, Default)]
pub struct HiddenSlots {
    slots: Option<Arc<SlotSet>>,
    /// Counts the databases that were emptied. A flush takes hidden keys too, so their migration must fail.
    pub flushes: u64,
}

impl HiddenSlots {
    /// Hides these slots, and no others.
    pub fn set(&mut self, slots: &Arc<SlotSet>) {
        self.slots = (!slots.is_empty()).then(|| slots.clone());
    }

    #[inline]
    pub fn any(&self) -> bool {
        self.slots.is_some()
    }

    #[inline]
    pub fn has_key(&self, key: &[u8]) -> bool {
        self.slots.as_ref().is_some_and(|slots| slots.contains(HashSlot::of_key(key)))
    }

    pub(crate) fn has_hash(&self, hash: u64) -> bool {
        self.has_slot(slot_of(hash))
    }

    fn has_slot(&self, slot: usize) -> bool {
        self.slots.as_ref().is_some_and(|slots| slots.contains(cluster_slot_at(slot)))
    }
}

impl Shard {
    /// The number of a database's keys that clients see.
    pub fn visible_len(&self, database: usize) -> usize {
        let database = self.database(database);
        if !self.hidden.any() {
            return database.len();
        }
        database.slots().filter(|slot| !self.hidden.has_slot(*slot)).map(|slot| database.len_of_slot(slot)).sum()
    }

    /// With a storage engine: the slot of the key with this rank among those that clients see, and its rank there.
    pub fn slot_of_rank(&self, database: usize, mut rank: usize) -> Option<(usize, usize)> {
        let database = self.database(database);
        let mut slots = database.slots().filter(|slot| !self.hidden.has_slot(*slot));
        let slot =
            slots.find(|slot| rank.checked_sub(database.len_of_slot(*slot)).map(|rest| rank = rest).is_none())?;
        Some((slot, rank))
    }

    /// The entry with this rank among those that clients see.
    pub fn nth_visible(&self, database: usize, mut rank: usize) -> Option<StoredRef<'_>> {
        let database = self.database(database);
        if !self.hidden.any() {
            return database.entries.nth(rank);
        }
        let slots = database.slots().filter(|slot| !self.hidden.has_slot(*slot));
        for table in slots.flat_map(|slot| database.entries.tables.of_slot(slot - database.slots().start)) {
            match rank.checked_sub(table.len()) {
                Some(rest) => rank = rest,
                None => return table.nth(rank),
            }
        }
        None
    }
}
