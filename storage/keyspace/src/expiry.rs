//! Active expiry: removes expired keys in bounded steps.
//!
//! A step follows the expiry indexes and takes the longest overdue key of all databases first. Commands never see an
//! expired key anyway; this frees its memory.

use crate::effects::Effects;
use crate::notify::Class;
use crate::shard::Shard;
use simurgh_values::primitives::key_hash::Key;

/// Keys removed from one database before the databases are compared again.
const STEP: usize = 16;
/// The most hidden keys that a step passes in one database. Later keys wait until the migration has ended.
const HIDDEN_PASSED_MAX: usize = 4096;

/// Removes at most `limit` keys that are due, recording each and invalidating its watches; `events` are the enabled
/// classes. Returns whether more are due.
pub fn expire_cycle(shard: &mut Shard, now_ms: i64, limit: usize, events: Class, effects: &mut Effects) -> bool {
    if shard.hidden.any() {
        return expire_visible(shard, now_ms, limit, events, effects);
    }
    let (mut left, mut gone) = (limit, Vec::new());
    while let Some(database) = most_overdue(shard, now_ms) {
        let step = left.min(STEP);
        if step == 0 {
            return true;
        }
        shard.databases.get_mut(database).expire_due(&shard.hasher, now_ms, step, |key| gone.push(key));
        shard.stats.expired += gone.len() as u64;
        for key in gone.drain(..) {
            shard.key_lost(database, &key, effects.lazy_free.expiry, effects);
            effects.tell(events, Class::EXPIRED, "expired", database, &key);
        }
        left -= step;
    }
    false
}

/// [`expire_cycle`] while some slots are hidden.
#[cold]
fn expire_visible(shard: &mut Shard, now_ms: i64, limit: usize, events: Class, effects: &mut Effects) -> bool {
    let mut due = Vec::new();
    for (number, database) in shard.used_databases() {
        let items = database
            .expiries
            .index
            .iter()
            .take_while(|item| item.at <= now_ms)
            .take(HIDDEN_PASSED_MAX.saturating_add(limit));
        let visible = items.filter(|item| !shard.hidden.has_hash(item.bucket.partial_hash()));
        let keys = visible.filter_map(|item| Some((number, database.entries.key_of(item)?)));
        due.extend(keys.take(limit - due.len()));
    }
    // Equal items lead to the same key.
    due.dedup();
    let hasher = shard.hasher.clone();
    for (database, key) in &due {
        remove_expired(shard, effects, events, *database, &hasher.key(key));
    }
    due.len() == limit
}

/// Removes an expired key, records that, and tells clients that watch, cache or await the key.
#[cold]
pub fn remove_expired(shard: &mut Shard, effects: &mut Effects, events: Class, database: usize, key: &Key<'_>) {
    if let Some(entry) = shard.database_mut(database).found(key) {
        entry.remove();
    }
    shard.stats.expired += 1;
    shard.key_lost(database, key.bytes, effects.lazy_free.expiry, effects);
    effects.tell(events, Class::EXPIRED, "expired", database, key.bytes);
}

/// The database whose first expiry is the longest past, if any is.
fn most_overdue(shard: &Shard, now_ms: i64) -> Option<usize> {
    shard.databases.next_key_expiry().filter(|(at, _)| *at <= now_ms).map(|(_, database)| database)
}
