//! The parts of a client's state, besides its session, by how long they live: a batch, a hold, a script.

use crate::long_jobs::Standing;
use crate::node::Node;
use crate::observers::tracking::Changed;
use crate::registry::inbox::ServedCommand;
use simurgh_kernel::time;
use simurgh_log::Promise;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::Command;
use simurgh_storage::Discarded;
use simurgh_store::indexes::IndexWait;
use simurgh_store::shard::contention::Contention;
use simurgh_store::stats::Stats;
use std::ops::Deref;
use std::sync::Arc;

/// A request sees a reading of the wall clock that is at most about this old.
const CLOCK_AGE_NS_MAX: u64 = 1_000_000;

/// The batch of requests that is running.
#[derive(Debug, Default)]
pub struct BatchState {
    /// The time of the running request, in milliseconds of Unix time. Quick requests share one reading of the clock.
    pub now_ms: i64,
    /// The same time in microseconds.
    pub now_us: i64,
    /// The cycle counter at that reading.
    pub clock_ticks: u64,
    /// The cycle counter when the running command began.
    pub ticks: u64,
    /// Executed commands that the shared counters still lack.
    pub commands: u64,
    /// The cycle counter when a hold with a time limit began. A hold has one if it serves requests of several shards, or
    /// follows a wait in the queue.
    pub limited_since: Option<u64>,
    /// The hold's first run of plain commands may move from shard to shard.
    pub slides: bool,
    /// The running plain commands are reads whose keys are known to be in memory.
    pub skips_loads: bool,
    /// It outlasts the batch.
    pub contention: Contention,
    pub headroom: MemoryHeadroom,
    pub runs_on: RunsOn,
    /// It outlasts the batch.
    pub standing: Standing,
}

impl BatchState {
    /// Reads the wall clock again if its last reading is old at `ticks`.
    #[inline]
    pub(crate) fn keep_time(&mut self, ticks: u64) {
        if time::ticks_to_ns(self.clock_ticks, ticks) >= CLOCK_AGE_NS_MAX {
            self.read_clock();
        }
    }

    /// Each script and transaction does this with its shards held, so that TIME grows in the order in which they run. Within a batch
    /// the time never goes back.
    #[cold]
    pub fn read_clock(&mut self) {
        self.now_us = self.now_us.max(time::wall_us());
        self.now_ms = self.now_us.div_euclid(1000);
        self.clock_ticks = time::ticks();
    }
}

/// Where the next request runs (`execution/execute/long_command.rs`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RunsOn {
    /// On the thread that holds its shards.
    #[default]
    Core,
    /// The request is long, and waits for a hold of its own.
    WorkerNext,
    /// This is the worker.
    Worker,
    /// This is the worker, and its one request has ended.
    WorkerDone,
}

/// What the replies of one hold wait for. Each hold begins with a new one.
#[derive(Debug, Default)]
pub struct HoldState {
    /// Where the hold's replies begin.
    pub reply_start: usize,
    /// The strongest promise that was in force earlier in the hold.
    pub promise: Option<Promise>,
    /// Where the reply of the last write under CLIENT DURABILITY NEXT ends.
    pub chosen_until: Option<usize>,
    /// A position that the replies wait for, besides those of the shards.
    pub waits_for: u64,
    /// The range of the latest replies that reveal no key, such as INFO and refusals. A hold with only such replies waits
    /// for no position, so an operator can still see that the disk is full.
    pub keyless: Option<(usize, usize)>,
    /// What the client waits for behind the commit, because of a flush.
    pub index_wait: Option<IndexWait>,
    /// The replies wait for the empty snapshot of a FLUSHALL.
    pub has_flushed: bool,
    /// The last request of the hold is a FLUSHALL, and its OK ends the replies.
    pub ends_with_flush: bool,
    /// An earlier request of the hold has asked for this node's own file, which a quorum may do without.
    pub needs_aof: bool,
    /// A blocking command has run again, so the replies are not only those of the batch.
    pub has_retried: bool,
    /// While the log fails: no command of the running request has used a key with an unwritten change.
    pub is_spared: bool,
}

impl HoldState {
    /// Holds the latest reply until this log position is safe.
    pub(crate) fn wait_for_position(&mut self, position: u64) {
        self.waits_for = self.waits_for.max(position);
    }
}

/// Whether there is room for the next command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemoryHeadroom {
    /// Not checked yet.
    #[default]
    Unknown,
    /// There is room, or eviction is making progress.
    Enough,
    /// Memory is full, and no key can be evicted.
    None,
    /// Memory is full, and the shards with keys to evict are busy. The request waits at least for this one too.
    Awaited(u16),
}

impl MemoryHeadroom {
    /// The shard that the request needs besides its own, if any.
    #[inline]
    pub fn awaited_shards(self) -> ShardSet {
        if let Self::Awaited(index) = self { ShardSet::one(index.into()) } else { ShardSet::EMPTY }
    }
}

/// Results of commands that wait for the commit, besides [`simurgh_storage::Effects`].
#[derive(Debug, Default)]
pub struct Outbox {
    /// Replies for waiting commands of other clients.
    pub served: Vec<Served>,
    /// Changed keys for clients that track by prefix.
    pub changed_keys: Vec<Changed>,
    /// Values to be freed on another thread; empty between commands.
    pub discarded: Vec<Discarded>,
}

impl Outbox {
    /// Frees the room of the lists, which are empty between two batches.
    #[inline]
    pub fn free_buffers(&mut self) {
        if self.served.capacity() | self.changed_keys.capacity() != 0 {
            self.served.shrink_to_fit();
            self.changed_keys.shrink_to_fit();
        }
    }
}

/// A reply for a blocked client, held until its log position is known.
#[derive(Debug)]
pub struct Served {
    pub client: u64,
    pub command: ServedCommand,
}

/// The memory that a script or a transaction has added, as of its last write.
#[derive(Clone, Copy, Debug, Default)]
pub struct RequestGrowth {
    /// The least that the allocator's pages have taken since it began.
    pub(crate) lowest_page_bytes: Option<usize>,
    /// The container was at the brink at its first write, because of the data.
    pub(crate) began_overfull: bool,
    /// The container has refused a write.
    pub(crate) has_filled_container: bool,
}

/// The script that a client runs.
#[derive(Debug, Default)]
pub struct ScriptState {
    pub rules: ScriptRules,
    /// What this script, or the transaction that is running, has added in a container.
    pub growth: RequestGrowth,
    pub has_written: bool,
    pub errors: ScriptErrors,
    /// Whether the request has to run its script again.
    pub attempt: ScriptAttempt,
    /// The client runs in a fiber, so a script may begin.
    pub in_turns: bool,
    /// Hears of large replies to the commands that the script calls.
    pub call_watch: Option<Arc<dyn simurgh_protocol::resp::GrowthWatch>>,
    node: Option<NodeHandle>,
}

/// The node behind a count of one client's own. All cores would write to the node's count for each script.
#[derive(Clone, Debug)]
#[expect(clippy::redundant_allocation, reason = "the outer count is the point")]
pub(crate) struct NodeHandle(Arc<Arc<Node>>);

impl Deref for NodeHandle {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.0
    }
}

impl ScriptState {
    /// The node, for code that also changes the client.
    pub(crate) fn handle_of(&mut self, node: &Arc<Node>) -> NodeHandle {
        self.node.get_or_insert_with(|| NodeHandle(node.clone().into())).clone()
    }
}

/// A script that lacks shards ends without any effect, and runs again with them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ScriptAttempt {
    /// The request has not run before.
    #[default]
    First,
    /// The script has just ended early.
    Abandoned(Lack),
    /// The request runs again.
    Repeated(Lack),
}

/// What an abandoned script needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lack {
    /// Only the script lock.
    ScriptLock,
    /// All shards.
    Shards,
    /// The indexes must catch up first.
    Indexes,
}

impl ScriptAttempt {
    #[inline]
    pub(crate) fn is_abandoned(self) -> bool {
        matches!(self, Self::Abandoned(_))
    }

    /// Whether the request has run before, so that monitors have seen it.
    #[must_use]
    #[inline]
    pub fn is_repeated(self) -> bool {
        matches!(self, Self::Repeated(_))
    }
}

/// The restrictions on a running script.
#[derive(Clone, Copy, Debug, Default)]
pub struct ScriptRules {
    /// The script may not write.
    pub reads_only: bool,
    /// Memory is full, and the script may not use more.
    pub has_no_room: bool,
    /// In cluster mode, all its keys must lie in one slot.
    pub has_one_slot: bool,
}

/// The errors that the reply of a script holds.
///
/// A script's own error counts as an error. An error from one of its commands is already counted, so it only marks the
/// script's call as failed.
#[derive(Clone, Copy, Debug, Default)]
pub struct ScriptErrors {
    of_commands: u32,
    has_own: bool,
}

impl ScriptErrors {
    /// `of_command` means that one of the script's commands returned the error.
    pub(crate) fn note(&mut self, stats: &Stats, line: &[u8], of_command: bool) {
        if of_command {
            self.of_commands = self.of_commands.saturating_add(1);
        } else {
            self.has_own = true;
            stats.count_error(line);
        }
    }

    /// Counts failures of the command that ran the script: one for each command's error, and one for all its own errors.
    #[inline]
    pub(crate) fn settle(&mut self, stats: &Stats, command: Command) {
        let errors = std::mem::take(self);
        (0..errors.of_commands + u32::from(errors.has_own)).for_each(|_| stats.commands.failed(command));
    }
}
