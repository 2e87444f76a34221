//! Runs a client's batch of requests: takes the shards that they need, executes them, and commits before each release.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::{MemoryHeadroom, RunsOn};
use crate::client::wait::{Attendant, GivenUp};
use crate::execution::admit::{Admission, is_held_back};
use crate::execution::commit::owed_turns;
use crate::execution::eviction::{evict_awaited, make_room, make_room_for_growth, shards_to_evict_from};
use crate::execution::execute::request::{Step, run_beside_unwritten};
use crate::execution::hold::fibers::run_in_turns;
use crate::execution::hold::plain::run_plain;
use crate::execution::hold::prefetch::prefetch;
use crate::execution::hold::shared_reads::run_shared;
use crate::execution::hold::wide_hold::{is_contended, shards_to_ask_for};
use crate::execution::hold::worker::run_on_worker;
use crate::execution::needs::is_in_the_way;
use crate::long_jobs::{JobKind, Standing};
use crate::node::Node;
use simurgh_kernel::queued_lock::Entered;
use simurgh_kernel::time;
use simurgh_protocol::command::{CommandTraits, Lookup, Origin};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{SHARDS_MAX, ShardSet};
use simurgh_store::shard::hold::{HeldShards, NoShards, ShardHold};
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Bytes of replies to build before trying to send.
const OUTPUT_STEP: usize = 256 * 1024;

const OUTPUT_STEP_UNAUTHENTICATED: usize = 1024;

/// The bounds of the further steps of a walk in one hold.
const CONTENDED_NS_MAX: u64 = 1_000_000;
const CONTENDED_STEPS_MAX: usize = SHARDS_MAX;

/// Where a client is after [`run_batch`].
pub enum Ran {
    /// Here, with nothing left to execute, or something to wait for first.
    Here(Box<Client>),
    /// In the queue of a busy shard, or in a long script or command. It will come back through its inbox.
    Away,
    /// Here, because other connections are due. It should run again soon.
    Busy(Box<Client>),
}

/// Executes the client's parsed requests.
pub fn run_batch(node: &Node, mut client: Box<Client>) -> Ran {
    client.begin_batch();
    if let Some(wanted) = client.pending.blocked.as_ref().filter(|it| it.retries).map(|it| it.waiter.terms.shards) {
        client = match enter(node, wanted, client) {
            Ran::Here(client) => client,
            elsewhere @ (Ran::Away | Ran::Busy(_)) => return elsewhere,
        };
    }
    if client.pending.walking.is_none() {
        if run_shared(&mut client, node) {
            return Ran::Busy(client);
        }
        client.run_ahead(node);
        if client.pending.is_walk_paused() {
            return Ran::Busy(client);
        }
    }
    while client.may_continue() {
        let Some(next) = client.incoming.peek() else { break };
        if is_held_back(&client.session, &client.incoming, next) {
            break;
        }
        if client.incoming.is_outdated(next, &node.scripting) {
            client.incoming.find_plugins(&node.scripting, node.store.layout());
            continue;
        }
        let mut wanted = client.shards_wanted(next);
        let scripts = &node.scripting.running;
        if scripts.is_busy() && client.refuse_as_busy(scripts.busy()) {
            continue;
        }
        client.make_room();
        if let MemoryHeadroom::Awaited(index) = client.batch.headroom {
            wanted |=
                client.batch.headroom.awaited_shards() | shards_to_evict_from(node, &client.session.live, index.into());
        }
        if wanted.is_empty() {
            client.run_without_shards();
            continue;
        }
        let wanted = shards_to_ask_for(&mut client, node, wanted);
        client = match enter(node, wanted, client) {
            Ran::Here(client) => client,
            elsewhere @ (Ran::Away | Ran::Busy(_)) => return elsewhere,
        };
    }
    client.end_batch();
    Ran::Here(client)
}

/// Runs the client with the `wanted` shards, here or in the queue of a busy one.
#[inline]
fn enter(node: &Node, wanted: ShardSet, client: Box<Client>) -> Ran {
    match node.locks.enter(wanted, client) {
        Entered::Here(mut held, job) => {
            let mut client = Client::from_job(job);
            client.widen(node, &mut held);
            match run_with(client, &mut held) {
                Some(client) if client.pending.is_walk_paused() => Ran::Busy(client),
                Some(client) => Ran::Here(client),
                None => Ran::Away,
            }
        }
        Entered::Queued => Ran::Away,
    }
}

/// Runs a client whose shards are held. Returns `None` if a long script or command has taken client and shards with it.
#[inline]
pub(super) fn run_with(mut client: Box<Client>, held: &mut ShardHold<'_>) -> Option<Box<Client>> {
    if let MemoryHeadroom::Awaited(index) = client.batch.headroom {
        client.batch.headroom = evict_awaited(&client.node, held, index.into());
        client.tell_before();
    }
    if client.pending.blocked.is_none() && client.incoming.peek().is_some_and(|next| client.needs_fiber(next)) {
        return run_in_fibers(client, held);
    }
    if client.batch.runs_on == RunsOn::WorkerNext {
        if !finds_place(&mut client, JobKind::Command) {
            return Some(client);
        }
        run_on_worker(client, held);
        return None;
    }
    client.run_held(held);
    if client.pending.walking.is_some() {
        walk_through_hold(&mut client, held);
    }
    Some(client)
}

/// Runs scripts for as long as the hold has their shards. Each gets only its own, so a long one leaves the rest to the caller.
fn run_in_fibers(mut client: Box<Client>, held: &mut ShardHold<'_>) -> Option<Box<Client>> {
    let limited_since = client.batch.limited_since;
    while let Some(next) = client.incoming.peek().filter(|next| client.needs_fiber(next)) {
        let needed = client.shards_wanted(next);
        if !held.set_with_script_lock().covers(needed) || !finds_place(&mut client, JobKind::Script) {
            break;
        }
        let requests_left = client.incoming.waiting().len();
        client.batch.limited_since = limited_since;
        client = run_in_turns(client, held, needed)?;
        if limited_since.is_none() || !client.may_continue() || client.incoming.waiting().len() == requests_left {
            break;
        }
    }
    Some(client)
}

/// Under contention, takes further steps in the same hold. A wait for each of hundreds of shards would take seconds.
#[cold]
fn walk_through_hold(client: &mut Client, held: &mut ShardHold<'_>) {
    let began = time::ticks();
    for _ in 0..CONTENDED_STEPS_MAX {
        let Some(walking) = client.pending.walking.as_ref().filter(|_| is_contended(client)) else { return };
        let has_next = held.has(walking.walk.shard(client.node.store.layout()));
        if !has_next || time::ticks_to_ns(began, time::ticks()) > CONTENDED_NS_MAX {
            return;
        }
        client.run_held(held);
    }
}

/// Whether a job of this kind may begin. If not, the client gives up its shards and waits.
#[inline]
fn finds_place(client: &mut Client, kind: JobKind) -> bool {
    let must_wait = !client.node.long_jobs.lane(&client.shared, kind).admits(&mut client.batch.standing);
    if must_wait {
        client.pending.wait_and_repeat(move |connection| Box::pin(wait_for_place(connection, kind)));
        (client.batch.headroom, client.batch.limited_since) = (MemoryHeadroom::Unknown, None);
    }
    !must_wait
}

async fn wait_for_place(connection: &mut dyn Attendant, kind: JobKind) -> Option<()> {
    let client = connection.client();
    let lane = client.node.long_jobs.lane(&client.shared, kind).clone();
    // The requests of a client that has left run at once. Later they could pop a job that was pushed after it left.
    if connection.attend(pin!(lane.until_free()), GivenUp::WhenInputEnds).await.is_none() {
        connection.client().batch.standing = Standing::Leaving;
    }
    Some(())
}

/// Whether full memory could refuse the client's next request, or a command within it.
fn may_grow_data(client: &Client) -> bool {
    let Some(Lookup::Found(command)) = client.incoming.peek().map(|next| next.found) else { return false };
    Admission::of(client).needs_memory(command)
        || command.has(CommandTraits::RUNS_SCRIPT | CommandTraits::REPLICATED)
        || client.session.transaction_run_by(command).is_some_and(|queued| queued.needs_fiber() && queued.may_write())
        || client.origin() == Origin::Import
}

/// Blocks this thread for the rest of another client's DEBUG SLEEP. The simulator's threads do not block.
#[cold]
fn stand_still(node: &Node, until_ns: u64) {
    let left = Duration::from_nanos(until_ns.saturating_sub(time::monotonic_ns()));
    let _ = !left.is_zero() && time::stand_still(left);
    let _ = node.debug.sleeps_until_ns.compare_exchange(until_ns, 0, Relaxed, Relaxed);
}

impl Client {
    /// Begins a batch. All its requests see the same configuration.
    #[inline]
    pub fn begin_batch(&mut self) {
        self.begin_quiet_batch();
        self.node.store.idleness().note_work();
    }

    /// The same for a batch that gives the timers no work, so that they may sleep on.
    pub(crate) fn begin_quiet_batch(&mut self) {
        let still_until_ns = self.node.debug.sleeps_until_ns.load(Relaxed);
        if still_until_ns > 0 {
            stand_still(&self.node, still_until_ns);
        }
        self.node.store.pause().check_lease();
        self.session.refresh();
        self.batch.now_us = time::wall_us();
        self.batch.now_ms = self.batch.now_us.div_euclid(1000);
        self.shared.last_interaction_ms.store(self.batch.now_ms, Relaxed);
        self.publish_input();
        self.tell_before();
        self.batch.ticks = time::ticks();
        self.batch.clock_ticks = self.batch.ticks;
        // A refusal must not rest on what was found before a pause or another wait.
        if self.batch.headroom == MemoryHeadroom::None {
            self.batch.headroom = MemoryHeadroom::Unknown;
        }
        self.reply.limit(&self.session);
        self.reply.due_at = self.reply.len()
            + if self.session.authenticated { Knob::OutputStep.or(OUTPUT_STEP) } else { OUTPUT_STEP_UNAUTHENTICATED };
    }

    /// A batch has ended, or stops for a while: its next request may wait for ever, or never run.
    #[inline(always)]
    pub fn end_batch(&mut self) {
        if !self.outbox.changed_keys.is_empty() {
            self.broadcast_changes();
        }
        self.publish_commands();
        self.publish();
    }

    /// Evicts keys for the next request, if memory is full. No shard may be held.
    #[inline]
    fn make_room(&mut self) {
        if self.session.live.config.max_memory_bytes > 0 && self.batch.headroom == MemoryHeadroom::Unknown {
            self.batch.headroom = if may_grow_data(self) {
                make_room_for_growth(&self.node, &self.session.live)
            } else {
                make_room(&self.node, &self.session.live);
                MemoryHeadroom::Enough
            };
            self.tell_before();
        }
    }

    fn run_without_shards(&mut self) {
        let mut incoming = std::mem::take(&mut self.incoming);
        if let Some(next) = incoming.peek()
            && self.run_request(&incoming, next, &mut NoShards).is_done()
        {
            self.end_request(next.found, None);
            incoming.advance();
        }
        self.incoming = incoming;
        self.end_without_hold();
    }

    /// Executes requests for as long as they need no other shards, then commits.
    pub(super) fn run_held(&mut self, held: &mut ShardHold<'_>) {
        self.begin_hold();
        if self.pending.blocked.is_some() {
            self.hold.has_retried = true;
            self.retry(held);
        }
        let mut lent = std::mem::take(&mut self.incoming);
        let incoming = &mut *lent;
        if incoming.is_fresh() {
            prefetch(&self.session, incoming.ahead(), held);
        }
        while let Some(next) =
            incoming.peek().filter(|next| self.may_run_held(incoming, next, held.set_with_script_lock()))
        {
            if self.node.owed_turns.any() {
                if let Err(lacking) = owed_turns::serve_before(self, incoming, next, held) {
                    incoming.widen_next(lacking);
                    self.session.transaction.iter_mut().for_each(|transaction| transaction.widen(lacking));
                    break;
                }
            } else if next.plain.is_some() && self.batch.runs_on == RunsOn::Core && run_plain(self, incoming, held) {
                continue;
            }
            let next = &incoming.waiting()[0];
            if incoming.is_outdated(next, &self.node.scripting) {
                incoming.find_plugins(&self.node.scripting, self.node.store.layout());
                continue;
            }
            if self.needs_worker(incoming, next, held) {
                break;
            }
            let step = if self.node.store.log().status().refuses {
                run_beside_unwritten(self, incoming, next, &mut HeldShards(held))
            } else {
                self.run_request(incoming, next, &mut HeldShards(held))
            };
            match step {
                Step::Done => {
                    self.end_request(next.found, Some((held, next.placement.shards())));
                    incoming.advance();
                    continue;
                }
                Step::Lacks(shards) => incoming.widen_next(shards),
                Step::Restarts => {
                    self.node.scripting.wide.learn(&incoming.args(next), self.node.store.layout());
                    incoming.widen_next(self.node.locks.all());
                }
                Step::Waits | Step::Widened | Step::Walks => {}
            }
            break;
        }
        self.incoming = lent;
        self.end_hold(held);
    }

    /// Whether the next request can run within a hold of `set`. A pause begins with all shards held, so a check at this
    /// point never misses one. Eviction needs the shards released.
    #[inline]
    fn may_run_held(&self, incoming: &Incoming, next: &Prepared, set: ShardSet) -> bool {
        let max = self.session.live.config.max_memory_bytes as usize;
        self.may_continue()
            && if self.is_ordinary() {
                next.placement.is_within(&set)
            } else {
                set.covers(self.shards_wanted_by_state(next))
            }
            && !is_in_the_way(&self.batch)
            && matches!(self.batch.runs_on, RunsOn::Core | RunsOn::Worker)
            && (self.script.in_turns || !self.needs_fiber(next))
            && !is_held_back(&self.session, incoming, next)
            && (max == 0 || self.batch.headroom != MemoryHeadroom::Unknown || !self.node.store.exceeds_memory(max))
    }
}
