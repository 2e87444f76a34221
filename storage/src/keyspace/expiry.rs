//! Active expiry: removes expired keys in bounded steps.
//!
//! A step follows the expiry indexes and takes the longest overdue key of all databases first. Commands never see an
//! expired key anyway; this frees its memory.

use crate::keyspace::effects::Effects;
use crate::keyspace::notify::Class;
use crate::keyspace::shard::Shard;
use crate::primitives::key_hash::Key;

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
        let items =
            database.expiries.iter().take_while(|item| item.at <= now_ms).take(HIDDEN_PASSED_MAX.saturating_add(limit));
        let visible = items.filter(|item| !shard.hidden.has_hash(item.bucket.partial_hash()));
        let keys = visible.filter_map(|item| Some((number, database.key_of(item)?.to_vec())));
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
    if let Some(entry) = shard.database_mut(database).occupied(key) {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::{expire, generic, keyspace, string};
    use crate::fixture::Fixture;
    use crate::keyspace::watch::WatchFlag;

    fn cycle(fixture: &mut Fixture, limit: usize) -> (bool, Vec<String>) {
        let (mut more, mut effects) = (false, Effects::default());
        effects.recording = true;
        for shard in &mut fixture.shards {
            more |= expire_cycle(shard, fixture.now_ms, limit, Class::NONE, &mut effects);
        }
        (more, crate::fixture::records(&effects))
    }

    #[test]
    fn expiry_covers_every_database_and_is_recorded() {
        let mut fixture = Fixture::new();
        for database in [0, 3] {
            fixture.database = database;
            for index in 0..200 {
                let name = format!("k{database}-{index}");
                fixture.reply(string::setnx, &["SETNX", &name, "v"]);
                if index % 2 == 0 {
                    fixture.reply(expire::pexpire, &["PEXPIRE", &name, if index < 100 { "10" } else { "10000" }]);
                }
            }
        }
        let key = fixture.layout.hasher.key(b"k3-0");
        let (shard, flag) = (fixture.layout.shard_of(&key), WatchFlag::default());
        fixture.shards[shard].watch(3, &key, &flag);
        assert_eq!(cycle(&mut fixture, 1000), (false, vec![]));
        fixture.now_ms += 10;
        let (more, mut log) = cycle(&mut fixture, 5);
        assert!(more && log.len() == 20);
        while more && log.len() < 100 {
            let (_, step) = cycle(&mut fixture, 5);
            assert!(!step.is_empty(), "each step gets on");
            log.extend(step);
        }
        assert_eq!(cycle(&mut fixture, 5), (false, vec![]));
        log.sort();
        let mut expected: Vec<_> =
            (0..100).step_by(2).flat_map(|index| [0, 3].map(|database| format!("DEL k{database}-{index}"))).collect();
        expected.sort();
        assert_eq!(log, expected);
        assert!(flag.is_set());
        assert_eq!(fixture.shards.iter().map(|shard| shard.stats.expired).sum::<u64>(), 100);
        assert_eq!(fixture.reply(keyspace::dbsize, &["DBSIZE"]), ":150 ");
        assert_eq!(fixture.reply(generic::exists, &["EXISTS", "k3-0", "k3-1", "k3-100"]), ":2 ");
    }

    #[test]
    fn the_longest_overdue_goes_first_whatever_its_database() {
        let mut fixture = Fixture::new();
        let mut shard = Shard::new(0, &crate::keyspace::shard::Layout { shards: 1, ..fixture.layout.clone() });
        for index in 0..64i64 {
            let name = format!("k{index}");
            let key = fixture.layout.hasher.key(name.as_bytes());
            let database = if index < 32 { 5 } else { 0 };
            shard.database_mut(database).insert(
                &key,
                crate::values::string::StringValue::Int(index),
                crate::values::entry::Encoding::Int,
                Some(index),
                0,
            );
        }
        fixture.now_ms = 100;
        assert!(expire_cycle(&mut shard, 100, 32, Class::NONE, &mut Effects::default()));
        assert_eq!((shard.database(5).len(), shard.database(0).len()), (0, 32));
    }
}
