//! The beginning and the end of a batch of requests: the time that it runs at, what it adds to the log, and the counters that others read.

use crate::client::Client;
use crate::node::Node;
use simurgh_kernel::mailbox::Held;
use simurgh_kernel::rehearsal::{Mistake, has};
use simurgh_kernel::time;
use simurgh_storage::{Effects, Shard, Shards};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Replies that are made before an attempt to send them.
const OUTPUT_STEP: usize = 256 * 1024;
const OUTPUT_STEP_UNAUTHENTICATED: usize = 1024;

/// DEBUG SLEEP of somebody else: this thread stands still as well, or says that it is over.
#[cold]
fn stand_still(node: &Node, until_ns: u64) {
    let left = Duration::from_nanos(until_ns.saturating_sub(time::monotonic_ns()));
    // Who is in the way of a later sleep does not mind that it has been forgotten. In the simulator nobody stands still.
    let _ = !left.is_zero() && time::stand_still(left);
    let _ = node.stands_still_until_ns.compare_exchange(until_ns, 0, Relaxed, Relaxed);
}

impl Client {
    /// A batch begins: all of it runs at one time, with one state of the configuration.
    pub(crate) fn begin_batch(&mut self) {
        let still_until_ns = self.node.stands_still_until_ns.load(Relaxed);
        if still_until_ns > 0 {
            stand_still(&self.node, still_until_ns);
        }
        self.refresh();
        self.now_us = time::wall_us();
        self.now_ms = self.now_us.div_euclid(1000);
        self.shared.last_interaction_ms.store(self.now_ms, Relaxed);
        self.publish_input();
        if self.node.tracking.is_active() {
            self.tell_before();
        }
        self.ticks = time::ticks();
        self.limit_replies();
        self.output_end = self.reply.len() + if self.authenticated { OUTPUT_STEP } else { OUTPUT_STEP_UNAUTHENTICATED };
    }

    /// What was changed in this hold joins the log now; all shards are held.
    pub(crate) fn log_so_far(&mut self, shards: &mut dyn Shards) {
        if !self.effects.has_records() {
            return;
        }
        let position = self.node.log.append(self.shared.core, &self.effects, self.now_ms);
        self.effects.clear();
        self.durability.logged(position);
        for index in 0..self.node.layout.shards {
            shards.shard(index).log_position = position;
        }
    }

    /// What was done joins the log while the shards are still held, and the replies get their condition.
    pub(crate) fn settle(&mut self, held: &mut Held<'_, Shard, Self>, reply_start: usize) {
        self.settle_flush();
        let mut set = held.set();
        let changed = self.effects.has_records();
        let promise = self.promise().filter(|_| !has(Mistake::EarlyReply));
        let is_keyless = self.keyless.take() == Some((reply_start, self.reply.len()));
        if !changed && (promise.is_none() || is_keyless) {
            return self.deliver_served(0);
        }
        let position = if changed { self.node.log.append(self.shared.core, &self.effects, self.now_ms) } else { 0 };
        self.effects.clear();
        let mut needed = position;
        while set != 0 {
            let shard = held.get(set.trailing_zeros() as usize);
            set &= set - 1;
            if changed {
                shard.log_position = position;
            }
            if changed || !has(Mistake::UnheldRead) {
                needed = needed.max(shard.log_position);
            }
            if !changed && has(Mistake::FirstShardOnly) {
                break;
            }
        }
        needed = needed.max(std::mem::take(&mut self.waits_for));
        if let Some(walking) = &mut self.walking {
            walking.seen_position = walking.seen_position.max(needed);
        }
        self.promise_from(reply_start, needed, promise, changed.then_some(position));
        self.deliver_served(if has(Mistake::HastyServing) { 0 } else { needed });
    }

    /// Cancels the snapshot that a FLUSHALL has outdated. The shards are still held, so no newer snapshot has begun.
    #[inline]
    pub(crate) fn settle_flush(&mut self) {
        if self.effects.take_flushed_all() {
            self.node.flushed_all();
        }
    }

    /// Adds the commands executed since the last time to the counters that others read.
    pub(crate) fn publish_commands(&mut self) {
        let commands = std::mem::take(&mut self.commands);
        if commands > 0 {
            self.node.stats.total_commands_processed.add(commands);
            simurgh_kernel::core::note_work(commands);
            // Nobody else counts here, so there is no need for an atomic addition.
            let shared = &self.shared.commands;
            shared.store(shared.load(Relaxed) + commands, Relaxed);
        }
    }

    /// A batch has ended, or stops for a while: its next request may wait for ever, or never run.
    pub(crate) fn end_batch(&mut self) {
        if !self.changed_keys.is_empty() {
            self.broadcast_changes();
        }
        self.publish_commands();
        self.publish();
        let changes = self.effects.take_changes();
        if changes > 0 {
            self.node.stats.changes.add(changes);
        }
    }

    /// The effects gathered so far.
    pub(crate) fn effects(&mut self) -> &mut Effects {
        &mut self.effects
    }
}
