//! Reports a changed key to client-side caches, WATCH and blocked commands.

use super::Context;
use simurgh_keyspace::effects::Effects;
use simurgh_keyspace::shard::Shard;
use simurgh_values::primitives::key_hash::Key;

impl Context<'_> {
    /// Notes that a key has changed: the command is logged, watchers are told.
    #[inline]
    pub fn changed(&mut self, key: &Key<'_>) {
        self.effects.change();
        self.invalidate_watches(key);
    }

    /// Like `changed`, for a change that cannot serve a blocked command: fewer elements, or another expiry.
    pub fn changed_unawaited(&mut self, key: &Key<'_>) {
        self.changed_unwatched(key);
        let database = self.database;
        self.effects.touch(database, key.bytes);
        self.shard_of(key).key_changed(database, key.bytes);
    }

    /// Like `changed`, for a change that caches, watches and blocked commands do not learn of, such as a consumer group's.
    pub(crate) fn changed_unwatched(&mut self, key: &Key<'_>) {
        self.effects.change();
        if self.effects.change_stamp.is_some() {
            stamp(self.shards.shard(self.layout.shard_of(key)), self.effects, self.database, key);
        }
    }

    /// Reports a changed key to caches, watches and blocked commands.
    #[inline]
    pub fn invalidate_watches(&mut self, key: &Key<'_>) {
        let shard = self.shards.shard(self.layout.shard_of(key));
        invalidate_watches_in(shard, self.effects, self.database, key);
    }

    /// Marks a key as ready, so that commands blocked on it run again.
    pub fn signal_ready(&mut self, key: &Key<'_>) {
        let shard = self.shards.shard(self.layout.shard_of(key));
        signal_ready_in(shard, self.effects, self.database, key);
    }
}

/// As [`Context::invalidate_watches`], with the key's shard at hand.
#[inline(always)]
pub(super) fn invalidate_watches_in(shard: &mut Shard, effects: &mut Effects, database: usize, key: &Key<'_>) {
    if effects.watching || shard.is_observed() {
        tell_observers(shard, effects, database, key);
    }
}

#[inline(never)]
fn tell_observers(shard: &mut Shard, effects: &mut Effects, database: usize, key: &Key<'_>) {
    stamp(shard, effects, database, key);
    effects.touch(database, key.bytes);
    if shard.is_observed() {
        shard.key_changed(database, key.bytes);
        signal_ready_in(shard, effects, database, key);
    }
}

/// Renews a changed key's access field, under the policies `*-lrm`.
fn stamp(shard: &mut Shard, effects: &Effects, database: usize, key: &Key<'_>) {
    if let Some(access) = effects.change_stamp
        && let Some(mut entry) = shard.database_mut(database).found(key)
    {
        entry.set_access(access);
    }
}

/// As [`Context::signal_ready`], with the key's shard at hand.
fn signal_ready_in(shard: &Shard, effects: &mut Effects, database: usize, key: &Key<'_>) {
    if shard.is_awaited(database, key.bytes) {
        effects.wake(database, key.bytes);
    }
}
