//! With a storage engine: a run of reads whose small values are all in memory.
//!
//! Reads take no value out of memory, so one look at each key serves the whole run. The handlers then run as without an engine.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use simurgh_storage::Key;
use simurgh_storage::residence::reads_one_key;
use simurgh_store::shard::hold::ShardHold;
use simurgh_store::shard::placement::Placement;

/// The run of one client.
pub(crate) struct ResidentReads<'a>(pub &'a mut Client);

impl ResidentReads<'_> {
    /// Returns the leading requests that read one small value in memory. If there are any, loading is off until [`Self::end`].
    #[inline(never)]
    pub fn begin<'r>(self, requests: &'r [Prepared], incoming: &Incoming, held: &mut ShardHold<'_>) -> &'r [Prepared] {
        let (client, set) = (self.0, held.set());
        if client.session.live.config.engine_drops_keys {
            return &[];
        }
        let is_resident_read = |next: &&Prepared| match (next.plain, next.placement) {
            (Some(command), Placement::Key(place)) if reads_one_key(command) && set.has(place.shard()) => {
                let key = Key { bytes: incoming.args(next).at(1), hash: place.hash };
                held.get(place.shard()).database(client.session.database).is_plainly_readable(&key)
            }
            (_, Placement::Key(_) | Placement::Shards(_)) => false,
        };
        let count = requests.iter().take_while(is_resident_read).count();
        if count > 0 {
            client.batch.skips_loads = true;
            client.effects.rules = client.effects.rules.with_engine(false);
        }
        &requests[..count]
    }

    /// Lets the next commands load their keys again. `done` are the requests that have run.
    #[inline(never)]
    pub fn end(self, done: &[Prepared], held: &mut ShardHold<'_>) {
        let client = self.0;
        client.batch.skips_loads = false;
        client.effects.rules = client.effects.rules.with_engine(true);
        // Only the sum over all shards is shown.
        if let Some(Placement::Key(place)) = done.first().map(|first| first.placement) {
            held.get(place.shard()).stats.engine_lookups += done.len() as u64;
        }
    }
}
