//! Holds that serve several requests of a pipeline.
//!
//! With several shards nearly every request needs another shard than the one before it, and a hold costs as much as finding a key.
//! Requests always run in their order, each with its shard held. What differs is when shards are taken and released:
//!
//! | form | when | holds |
//! | --- | --- | --- |
//! | shared (`shared_reads.rs`) | the batch has only common reads | nothing: it shares the shards of its next requests |
//! | whole | the client has not met another core lately | all shards of the batch |
//! | sliding (`slide.rs`) | otherwise, for plain commands | one shard at a time; a few while there are records to commit |
//! | widened | otherwise | the idle shards of the next few requests |
//! | contended | the batch has waited in the queue twice, among wide requests | all shards of the rest of the batch, after one more wait |

use crate::client::Client;
use crate::client::incoming::Prepared;
use crate::client::session::Session;
use crate::client::state::RunsOn;
use crate::execution::admit::Admission;
use crate::execution::hold::prefetch::prefetch_shard_by_shard;
use crate::node::Node;
use simurgh_kernel::time;
use simurgh_log::Promise;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{ShardSet, sometimes};
use simurgh_store::shard::hold::ShardHold;
use simurgh_store::shard::placement::Placement;

/// Smaller batches take their shards request by request.
const REQUESTS_LEAST: usize = 4;
/// One wait may be chance.
const CONTENDED_WAITS: u8 = 2;

/// The most shards that a hold adds to those of its first request: three quarters of a core's share, so that all cores can hold that
/// many at once.
#[inline]
pub(super) fn hold_width(node: &Node) -> usize {
    Knob::HoldWidth.or(node.shards_per_core * 3 / 4).max(1)
}

#[inline]
pub(super) fn is_contended(client: &Client) -> bool {
    client.incoming.waits >= CONTENDED_WAITS
}

/// The shards to ask for, given those that the next request needs. A contended batch asks for all its shards, so that it does not
/// wait and change threads for each request.
#[inline]
pub(super) fn shards_to_ask_for(client: &mut Client, node: &Node, needed: ShardSet) -> ShardSet {
    if !is_contended(client)
        || !node.wide_credit.allows_whole_batch()
        || client.batch.runs_on != RunsOn::Core
        || node.scripting.running.is_busy()
    {
        return needed;
    }
    client.batch.limited_since = Some(client.batch.ticks);
    let later = if client.pending.walking.is_some() { node.locks.all() } else { shards_of(client.incoming.waiting()) };
    needed | (later - node.locks.held_for_long())
}

pub(super) fn shards_of(requests: &[Prepared]) -> ShardSet {
    let mut wanted = ShardSet::EMPTY;
    for next in requests {
        match &next.placement {
            Placement::Key(key) => wanted.insert(key.shard()),
            Placement::Shards(set) => wanted |= *set - ShardSet::SCRIPT_LOCK,
        }
    }
    wanted
}

/// Where replies wait long for the disk, a read must not wait for the changes of other shards than its own.
pub(super) fn may_hold_widely(session: &Session) -> bool {
    session.promise().is_none_or(|promise| promise == Promise::InForce) && !session.node.scripting.running.is_busy()
}

impl Client {
    /// Runs as much of the batch as possible in one hold of idle shards, or else prefetches for it. Leaves scripts for later.
    #[inline]
    pub(super) fn run_ahead(&mut self, node: &Node) {
        let (waiting, shards) = (self.incoming.waiting(), &node.locks);
        if !self.may_continue() {
            return;
        }
        if waiting.len() >= REQUESTS_LEAST && shards.count() > 1 {
            self.run_with_all_its_shards(node);
        } else if let Some(Placement::Key(key)) = waiting.first().map(|next| &next.placement)
            && self.session.transaction.is_none()
            && !node.scripting.running.is_busy()
            && let Some(held) = &mut shards.try_hold_one(key.shard())
        {
            self.run_held(held);
        }
    }

    fn run_with_all_its_shards(&mut self, node: &Node) {
        if !self.incoming.is_fresh() || self.incoming.ahead().is_empty() {
            return;
        }
        let waiting_count = self.incoming.waiting().len();
        let is_calm = self.batch.contention.begin_batch() && waiting_count <= Knob::WholeBatch.or(usize::MAX);
        if is_calm && may_hold_widely(&self.session) {
            if let Some(held) = &mut node.locks.try_hold(shards_of(self.incoming.waiting())) {
                self.batch.limited_since = Some(self.batch.ticks);
                return self.run_held(held);
            }
            self.batch.contention.note_collision();
        }
        prefetch_shard_by_shard(self, node);
    }

    /// Lets the hold of the next request serve later ones too.
    #[inline]
    pub(crate) fn widen(&mut self, node: &Node, held: &mut ShardHold<'_>) {
        if self.incoming.waiting().len() > 1 && node.locks.count() > 1 && self.runs_in_place() {
            self.take_later_shards(node, held);
        }
    }

    #[inline(never)]
    fn take_later_shards(&mut self, node: &Node, held: &mut ShardHold<'_>) {
        if !may_hold_widely(&self.session) {
            return;
        }
        self.batch.limited_since = Some(time::ticks());
        let waiting = self.incoming.waiting();
        // A slide gives up shards before the commit, which would leave their changed keys unindexed.
        if waiting[0].plain.is_some()
            && Admission::of(self).special_cases().is_empty()
            && !node.store.indexes().is_fed()
        {
            self.batch.slides = true;
            return;
        }
        let mut spare = hold_width(node);
        for next in &waiting[1..] {
            let Placement::Key(key) = &next.placement else { break };
            if !held.has(key.shard()) {
                if spare == 0 || !held.try_take(key.shard()) {
                    break;
                }
                spare -= 1;
                sometimes!(WidenedHold);
            }
        }
    }
}
