//! Deletes the leftovers of a sorted set in steps. That is no change of the data: it makes no record or event, and fails no WATCH.

use crate::edit::Edit;
use crate::shard::Shard;
use simurgh_protocol::sometimes;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::EntryRef;
use simurgh_values::paged::{LoadedPage, PagePin, WantedPage};
use simurgh_values::sorted_set::SortedSet;
use std::sync::atomic::Ordering::Relaxed;

/// One pass over the names of a sorted set. After a restart, it begins anew at the key's next use.
#[derive(Debug)]
pub struct LeftoverSweep {
    pub shard: usize,
    space: u64,
    pub key: Box<[u8]>,
    cursor: u64,
    /// The pages that the next step needs, and those of them that have been read.
    pub wanted: Vec<WantedPage>,
    pub arrived: Vec<LoadedPage>,
    /// While memory is full, those pages would leave again before the last has arrived.
    pins: Vec<PagePin>,
    /// The last step has done nothing, because a checkpoint must come first.
    pub is_waiting: bool,
    pub is_done: bool,
}

/// Such a key keeps its root in memory, because only there the sweep finds it.
pub(super) fn needs_sweep(entry: EntryRef<'_>) -> bool {
    entry.collection().is_some_and(|value| SortedSet::of(&value).is_some_and(SortedSet::needs_sweep))
}

impl Shard {
    /// Adds a sweep for each sorted set that needs one. This is shard number `shard`.
    pub fn list_leftovers(&self, shard: usize, sweeps: &mut Vec<LeftoverSweep>) {
        for (_, database) in self.used_databases() {
            let Some(cold) = &database.cold else { continue };
            for key in
                cold.paged.iter().filter(|key| database.get_plain(&self.hasher.key(key)).is_some_and(needs_sweep))
            {
                let Some(space) = database.space() else {
                    // A sweep finds its database by the space, which the first checkpoint gives it.
                    cold.tier.has_leftovers_due.store(true, Relaxed);
                    break;
                };
                let (wanted, arrived, pins, is_waiting, is_done) = Default::default();
                let (space, key) = (space.id, key.clone());
                sweeps.push(LeftoverSweep { shard, space, key, cursor: 0, wanted, arrived, pins, is_waiting, is_done });
            }
        }
    }

    /// Deletes the next leftovers, or names the pages that this needs first.
    pub fn sweep_leftovers(&mut self, sweep: &mut LeftoverSweep) {
        let (key, cursor) = (self.hasher.key(&sweep.key), sweep.cursor);
        sweep.is_done = true;
        let Some(number) = self.database_with(sweep.space) else { return };
        let database = self.database_mut(number);
        let find = |value: &Collection| SortedSet::of(value).map(|set| set.find_leftovers(cursor));
        sweep.is_waiting = database.awaits_checkpoint(&key);
        if !sweep.is_waiting {
            sweep.wanted = database.plan_pages(&key, std::mem::take(&mut sweep.arrived), &|value| drop(find(value)));
            sweep.pins.extend(database.with_pages(&key, |_, tree| tree.pin(&sweep.wanted)));
        }
        if sweep.is_waiting || !sweep.wanted.is_empty() {
            sweep.is_done = false;
            return;
        }
        sweep.pins.clear();
        let Some(found) = database.with_pages(&key, |value, _| find(value)).flatten() else { return };
        if let Some(mut set) =
            database.resident(&key).filter(|_| !found.names.is_empty()).and_then(Edit::<SortedSet>::new)
        {
            sometimes!(LeftoversSwept);
            set.delete_leftovers(&found);
        }
        (sweep.cursor, sweep.is_done) = (found.cursor, found.cursor == 0);
    }
}
