//! Prefetches the memory that a batch will touch, so that its cache misses overlap.
//!
//! Finding an entry's address reads its bucket, which needs the shard. A batch that cannot hold all its shards visits them a few
//! at a time beforehand. What changes between the visit and the request only makes a prefetch useless.

use crate::client::Client;
use crate::client::incoming::AHEAD_MAX;
use crate::client::session::Session;
use crate::execution::hold::wide_hold::hold_width;
use crate::node::Node;
use simurgh_protocol::{SHARDS_MAX, ShardSet};
use simurgh_storage::{BucketHint, Layout, Shard};
use simurgh_store::shard::hold::ShardHold;

/// Keys whose loads overlap; more than a processor has under way at once.
pub const PREFETCHED_TOGETHER: usize = u64::BITS as usize;

/// A visit takes no further shard once it has this many keys.
const VISITED_KEYS: usize = 24;

/// The keys of a batch as a list for each shard. A link is the key's place in the batch plus one, or 0 at the end.
struct KeysByShard<'a> {
    hashes: &'a [u64],
    shards: ShardSet,
    first: [u16; SHARDS_MAX],
    next: [u16; AHEAD_MAX],
}

impl<'a> KeysByShard<'a> {
    #[inline]
    fn new(hashes: &'a [u64], layout: &Layout) -> Self {
        let mut lists = Self { hashes, shards: ShardSet::EMPTY, first: [0; SHARDS_MAX], next: [0; AHEAD_MAX] };
        for ((next, &hash), link) in lists.next.iter_mut().zip(hashes).zip(1..) {
            let shard = layout.shard_of_hash(hash);
            lists.shards.insert(shard);
            *next = std::mem::replace(&mut lists.first[shard], link);
        }
        lists
    }

    /// Copies the hashes of one shard to the front of `into`, and returns their number.
    #[inline]
    fn copy(&self, shard: usize, into: &mut [u64]) -> usize {
        let (mut link, mut count) = (self.first[shard], 0);
        while let Some(place) = usize::from(link).checked_sub(1) {
            (into[count], link) = (self.hashes[place], self.next[place]);
            count += 1;
        }
        count
    }
}

/// Prefetches for a batch without holding more than a few shards at a time.
#[inline(never)]
pub(super) fn prefetch_shard_by_shard(client: &mut Client, node: &Node) {
    let lists = KeysByShard::new(client.incoming.ahead(), node.store.layout());
    let busy = visit_shards(&client.session, &lists, lists.shards, false);
    if !busy.is_empty() {
        client.batch.contention.note_collision();
        visit_shards(&client.session, &lists, busy, true);
    }
    client.incoming.forget_ahead();
}

/// Prefetches for the keys of `shards`, and returns those that were busy. A patient visit waits a moment for a busy shard, until
/// one outlasts that: a script may hold it for seconds.
fn visit_shards(session: &Session, lists: &KeysByShard<'_>, mut shards: ShardSet, mut is_patient: bool) -> ShardSet {
    let node = &*session.node;
    let (mut busy, mut hashes) = (ShardSet::EMPTY, [0; AHEAD_MAX]);
    let group_shards = hold_width(node).div_ceil(2);
    let mut later = shards.iter();
    later.by_ref().take(group_shards).for_each(|shard| node.locks.prefetch(shard));
    while !shards.is_empty() {
        later.by_ref().take(group_shards).for_each(|shard| node.locks.prefetch(shard));
        let (mut held, mut keys, mut taken) = (node.locks.hold_nothing(), 0, 0);
        while keys < VISITED_KEYS
            && taken < group_shards
            && let Some(shard) = shards.pop_first()
        {
            let waits = is_patient && taken == 0;
            if if waits { held.try_take_soon(shard) } else { held.try_take(shard) } {
                keys += lists.copy(shard, &mut hashes[keys..]);
                taken += 1;
            } else if is_patient && !waits {
                // It is waited for once nothing else is held.
                shards.insert(shard);
                break;
            } else {
                busy.insert(shard);
                is_patient = false;
            }
        }
        prefetch(session, &hashes[..keys], &mut held);
    }
    busy
}

/// Prefetches the buckets of those keys whose shards are held, then their entries, and then their values.
#[inline(never)]
pub(crate) fn prefetch(session: &Session, hashes: &[u64], held: &mut ShardHold<'_>) {
    prefetch_in(session, hashes, held.states());
}

/// The same for the shards that `shard` gives.
#[inline]
pub(super) fn prefetch_in<'a>(session: &Session, hashes: &[u64], shard: impl Fn(usize) -> Option<&'a Shard>) {
    let (layout, database) = (session.node.store.layout(), session.database);
    for hashes in hashes.chunks(PREFETCHED_TOGETHER) {
        let mut hints = [BucketHint::default(); PREFETCHED_TOGETHER];
        for (hint, &hash) in hints.iter_mut().zip(hashes) {
            if let Some(shard) = shard(layout.shard_of_hash(hash)) {
                *hint = shard.database(database).prefetch_bucket(hash);
            }
        }
        // In a full table, up to a quarter of the keys lie in a chained bucket and need a further round.
        let mut chained = 0u64;
        for (index, (hint, &hash)) in hints.iter_mut().zip(hashes).enumerate() {
            if let Some(next) = hint.prefetch_entry(hash) {
                (*hint, chained) = (next, chained | 1 << index);
            }
        }
        while chained != 0 {
            let index = chained.trailing_zeros() as usize;
            chained &= chained - 1;
            hints[index].prefetch_entry(hashes[index]);
        }
        // Only a shrunk value is read as soon as its key is. For other data, a further round would only cost time.
        if layout.library.has_busy_kinds() {
            hints.iter().zip(hashes).for_each(|(hint, &hash)| hint.prefetch_value(hash));
        }
    }
}
