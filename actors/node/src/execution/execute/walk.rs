//! Runs SCAN in steps. A step holds one shard for a bounded number of keys. Between steps, the core and the shard are free for other
//! clients.
//!
//! The walk's state is part of the client, so a step can run on any thread.

use crate::client::Client;
use crate::client::wait::Walking;
use crate::execution::handler::Outcome;
use simurgh_kernel::time;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, Lookup};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::Shards;
use simurgh_storage::scan::{ScanCall, WalkProgress};

/// Keys that one step sees: a fraction of a millisecond.
const STEP_KEYS: u64 = 4096;

impl Client {
    /// Begins a walk. An invalid request gets none, and its handler reports the error.
    pub(crate) fn begins_walk(&mut self, command: Command, args: &Args<'_>) -> bool {
        self.effects.listable = self.session.readable_keys(command, self.session.database);
        let walk = ScanCall::begin(args, &self.reply).ok();
        self.pending.walking =
            walk.map(|walk| Box::new(Walking { walk, nanos: 0, seen_position: 0, is_paused: false }));
        self.pending.walking.is_some()
    }

    /// Runs one step. Returns true once the walk has replied.
    pub(crate) fn walk_on(&mut self, found: Lookup, args: &Args<'_>, shards: &mut dyn Shards) -> bool {
        let Some(mut walking) = self.pending.walking.take() else { return true };
        let started = time::ticks();
        let step = self.with_context(shards, None, |cx| {
            cx.effects.begin();
            let step = walking.walk.step(cx, Knob::WalkStep.or(STEP_KEYS));
            // The walk may have removed expired keys; it writes nothing else.
            cx.effects.finish(cx.database, None, std::iter::empty());
            step
        });
        let ended = time::ticks();
        walking.nanos += time::ticks_to_ns(started, ended);
        walking.is_paused = step == WalkProgress::Paused;
        if step != WalkProgress::Done {
            self.pending.walking = Some(walking);
            return false;
        }
        let mark = self.reply.len();
        walking.walk.finish(&mut self.reply);
        self.hold.wait_for_position(walking.seen_position);
        if let Lookup::Found(command) = found {
            self.batch.commands += 1;
            self.count_long_read((command, args, None), Outcome { reply_start: mark, succeeded: true }, walking.nanos);
        }
        true
    }
}
