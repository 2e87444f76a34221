//! Looking a key up for a command: expiry, the access field, hits and misses, in one visit to the key's shard.

use super::Context;
use simurgh_keyspace::expiry::remove_expired;
use simurgh_keyspace::notify::Class;
use simurgh_keyspace::occupied::{Found, Lookup};
use simurgh_protocol::Reply;
use simurgh_protocol::command::Origin;
use simurgh_values::entry::{PlainCopy, StoredRef};
use simurgh_values::primitives::key_hash::Key;

/// The side effects of a lookup.
#[derive(Clone, Copy)]
pub(super) struct Traces {
    /// The access field notes the use.
    pub access: bool,
    /// The hit or miss is counted.
    pub count: bool,
    /// A miss is a keyspace event.
    pub event: bool,
}

impl Traces {
    pub const NONE: Self = Self { access: false, count: false, event: false };
    pub const WRITE: Self = Self { access: true, ..Self::NONE };
    pub const READ: Self = Self { access: true, count: true, event: true };
}

/// What a lookup has found, with the parts of the context that are needed beside it.
pub(super) struct Finding<'a> {
    pub entry: Option<Found<'a>>,
    pub reply: &'a mut Reply,
    pub copy: &'a mut Option<PlainCopy>,
}

impl Context<'_> {
    /// Finds a key that has not expired. An expired one is removed, unless the keyspace stands still.
    #[inline(always)]
    pub(super) fn find(&mut self, key: &Key<'_>, traces: Traces) -> Finding<'_> {
        let shard = self.shards.shard(self.layout.shard_of(key));
        let events = || if self.origin == Origin::Replay { Class::NONE } else { self.settings.events };
        let is_usable = |entry: StoredRef<'_>| {
            let is_due = entry.expires_at().is_some_and(|at| at <= self.now_ms);
            !is_due || self.origin == Origin::Replay || self.effects.shows_expired
        };
        let shard = match shard.look_up(self.database, key, is_usable) {
            Lookup::Usable(mut entry, hits) => {
                if traces.access && !self.no_touch {
                    let before = entry.stored().access();
                    let access = self.settings.access.used_at(before, self.now_ms, &self.layout.turnover, self.random);
                    if access != before {
                        entry.set_access(access);
                    }
                }
                *hits += u64::from(traces.count);
                return Finding { entry: Some(entry), reply: self.reply, copy: &mut self.copy };
            }
            Lookup::Refused(shard) => {
                if !self.effects.keeps_expired {
                    remove_expired(shard, self.effects, events(), self.database, key);
                }
                shard
            }
            Lookup::Missing(shard) => shard,
        };
        shard.stats.misses += u64::from(traces.count);
        if traces.count {
            shard.database(self.database).note_miss(key, &self.settings.access, &self.layout.turnover);
        }
        if traces.event {
            self.effects.tell(events(), Class::KEY_MISS, "keymiss", self.database, key.bytes);
        }
        Finding { entry: None, reply: self.reply, copy: &mut self.copy }
    }
}
