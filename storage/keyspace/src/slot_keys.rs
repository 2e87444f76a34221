//! The keys of one slot of a cluster, over all databases.

use crate::cold::{LoadError, Need};
use crate::discarded::Discarded;
use crate::effects::Effects;
use crate::shard::Shard;
use simurgh_formats::engine::counts::wrong_counts;
use simurgh_protocol::HashSlot;
use simurgh_values::primitives::key_hash::slot_for;

/// The most keys in one record.
const RECORD_KEYS_MAX: usize = 128;

/// A database, and keys that it had.
type RemovedKeys = (usize, Vec<Vec<u8>>);

impl Shard {
    /// The number of keys in a slot that the shard owns.
    #[must_use]
    pub fn keys_in_slot(&self, slot: HashSlot) -> usize {
        self.used_databases().map(|(_, database)| database.len_of_slot(slot_for(slot))).sum()
    }

    /// Removes some keys of a slot that the shard owns, and records that. Returns their database and their names, or `None` once
    /// the slot is empty. Their collections join `discarded`.
    pub fn remove_from_slot(
        &mut self,
        slot: HashSlot,
        effects: &mut Effects,
        discarded: &mut Vec<Discarded>,
    ) -> Result<Option<RemovedKeys>, LoadError> {
        let slot = slot_for(slot);
        let Some((number, database)) = self.used_databases().find(|(_, database)| database.len_of_slot(slot) > 0)
        else {
            return Ok(None);
        };
        let names = database.keys_of_slot(slot, RECORD_KEYS_MAX)?;
        if names.is_empty() {
            return Err(wrong_counts().into());
        }
        for name in &names {
            let key = self.hasher.key(name);
            self.database_mut(number).load(&key, Need::Head)?;
        }
        for name in &names {
            let key = self.hasher.key(name);
            let entry = self.database_mut(number).found(&key).expect("the key was listed just now");
            discarded.extend(entry.remove_keeping_collection().map(Discarded::Collection));
            self.key_changed(number, name);
            effects.lose(number, name);
            if self.is_awaited(number, name) {
                effects.wake(number, name);
            }
        }
        let words: Vec<&[u8]> = [&b"UNLINK"[..]].into_iter().chain(names.iter().map(Vec::as_slice)).collect();
        effects.record(number, &words);
        effects.change_many(names.len() as u64);
        Ok(Some((number, names)))
    }
}
