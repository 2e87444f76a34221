//! Blocking commands: how a wait begins, is served, or is cancelled.
//!
//! A blocked command is queued in the shards of its keys, while its connection keeps reading and sending. A writer runs
//! the blocked commands before it releases the shards, so no other command comes between. Their effects follow the
//! write in the log, and their replies carry that position. A blocked command gets further shards only if they are
//! idle. Otherwise its own client retries, and `owed_turns.rs` keeps later requests behind it.
//!
//! A wait ends exactly once: the first change from `Waiting` decides how. The steps that follow a command and need its shards
//! are in `run_waiting`. Those that need its client are in `answer_wait`.

use crate::client::Client;
use crate::client::durability::{ROLE_CHANGED, UNBLOCKED};
use crate::client::session::Session;
use crate::client::state::{Outbox, Served};
use crate::client::wait::KeyWait;
use crate::execution::admit::Admission;
use crate::execution::admit::permission::{denial_error, record_denial};
use crate::execution::admit::redirect::redirect;
use crate::execution::admit::role_rules::check_role;
use crate::execution::admit::routing::Router;
use crate::execution::admit::user_limits::meter_late_reply;
use crate::execution::count::hot_keys::note_hot_keys;
use crate::execution::count::slot_load::note_slot_load;
use crate::execution::count::{Sizes, count_command};
use crate::execution::handler::HandlerCall;
use crate::execution::request_size::encoded_bytes;
use crate::node::Node;
use crate::registry::inbox::{ConnectionMessage, ServedCommand, WaitEnd};
use simurgh_kernel::{sim_hooks, time};
use simurgh_protocol::acl::Denial;
use simurgh_protocol::command::{Command, CommandFlags, DataCommand, Lookup};
use simurgh_protocol::{Args, Reply, ShardSet, planted, sometimes};
use simurgh_storage::blocking::{Awaits, BlockRequest, Waiter, WaiterSession, WaiterState};
use simurgh_storage::{Shard, Shards, WaitCursor};
use simurgh_store::shard::hold::{HeldShards, ShardHold};
use simurgh_store::shard::placement::place;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A timed retry that could not run, as in a pause, is due again after this many milliseconds.
const HELD_BACK_RETRY_MS: i64 = 100;

/// The shards of the keys that are waited for.
fn shards_of_keys(node: &Node, waiter: &Waiter) -> ShardSet {
    waiter.keys.iter().map(|key| node.store.layout().shard_of(&node.store.layout().hasher.key(key))).collect()
}

/// Removes a waiter from its keys' queues, whose shards are held.
fn leave_queues(node: &Node, waiter: &Waiter, shards: &mut dyn Shards) {
    for key in &waiter.keys {
        let index = node.store.layout().shard_of(&node.store.layout().hasher.key(key));
        shards.shard(index).stop_waiting(key, waiter);
    }
}

fn writes(waiter: &Waiter) -> bool {
    Command::Data(waiter.command).spec().flags.contains(CommandFlags::WRITE)
}

fn tell(node: &Node, client: u64, message: ConnectionMessage) {
    if let Some(shared) = node.clients.get(client) {
        shared.inbox.send(message);
    }
}

/// Sends the served waiters their replies, which wait for log `position`.
pub(super) fn deliver_served(node: &Node, outbox: &mut Outbox, position: u64) {
    for Served { client, command } in outbox.served.drain(..) {
        tell(node, client, ConnectionMessage::Served { command, position });
    }
}

/// Counts a command whose wait has ended, like one that did not wait.
fn count_waiter(session: &Session, waiter: &Waiter, nanos: u64, reply: u64) {
    let sender = session.node.clients.get(waiter.terms.client).unwrap_or_else(|| session.shared.clone());
    let (command, args) = (Command::Data(waiter.command), waiter.args());
    let sizes = Sizes { request: encoded_bytes(&args) as u64, reply };
    count_command(session, &sender, (command, &args), sizes, nanos, true);
}

/// A client that cannot follow a redirect is closed, so that it looks for the primary again.
fn report_role_change(session: &mut Session, reply: &mut Reply, waiter: &Waiter) {
    if let Some(redirect) = Router::of(session).map(|router| router.redirect(waiter)).or_else(|| redirect(session)) {
        redirect.reply(reply);
    } else {
        reply.error(ROLE_CHANGED);
        session.close_after_reply();
    }
}

/// Answers a waiting command that has lost its permission.
fn refuse_waiter(client: &mut Client, waiter: &Waiter, denial: Denial) {
    let request = client.session.acl_request(Command::Data(waiter.command), &waiter.args());
    client.refuse(Lookup::Found(request.command), &denial_error(&client.session, denial, &request).into());
    record_denial(&client.session, denial, &request);
}

impl Client {
    /// Handles [`KeyWait::alarm_ns`]. Returns the waiter to dequeue if the wait has timed out.
    pub fn end_or_retry_wait(&mut self) -> Option<Arc<Waiter>> {
        let wait = self.pending.blocked.as_mut()?;
        // Another client may have moved the retry since the alarm was set, so only the clock tells a timeout.
        let is_timeout =
            wait.deadline_ns.is_some_and(|at| wait.waiter.retry_ns().is_none() || at <= time::monotonic_ns());
        if is_timeout && wait.waiter.awaits == Awaits::Samples {
            wait.waiter.set_last_run();
            wait.deadline_ns = Some(time::monotonic_in(HELD_BACK_RETRY_MS));
        } else if is_timeout {
            // A command that is being served right now keeps its reply.
            let is_over = wait.waiter.turn(WaiterState::Waiting, WaiterState::Ended);
            return if is_over { self.end_wait(WaitEnd::Timeout) } else { None };
        }
        wait.waiter.set_retry_ns(Some(time::monotonic_in(HELD_BACK_RETRY_MS)));
        // A retry that waits for a pause would not time out.
        wait.retries |= !wait.is_held_back(self.node.store.pause());
        None
    }

    /// Blocks the client in the command that just ran, whose shards are held.
    pub(crate) fn begin_wait(
        &mut self,
        command: DataCommand,
        args: &Args<'_>,
        block: BlockRequest,
        shards: &mut dyn Shards,
    ) {
        let terms = WaiterSession {
            client: self.shared.id,
            database: self.session.database,
            protocol: self.reply.protocol(),
            no_touch: self.session.no_touch,
            is_tracked: self.session.tracks(Command::Data(command)),
            shards: place(Command::Data(command), args, self.node.store.layout()).shards(),
        };
        let retry_ns = block.retry_in_ms.map(time::monotonic_in);
        let waiter = Arc::new(Waiter::new(terms, command, args, block));
        waiter.set_retry_ns(retry_ns);
        for key in &waiter.keys {
            let key = self.node.store.layout().hasher.key(key);
            shards.shard(self.node.store.layout().shard_of(&key)).wait(&key, &waiter);
        }
        self.shared.set_waiter(Some(waiter.clone()));
        if self.shared.close_asap.load(Relaxed) {
            // The client was killed before its wait was registered.
            self.shared.stop_wait();
        }
        let deadline_ns = waiter.deadline_ms.map(|at| time::monotonic_in(at.saturating_sub(self.batch.now_ms)));
        self.pending.blocked =
            Some(KeyWait { waiter, deadline_ns, is_silent: self.reply.mode.is_silent(), retries: false });
        // The command is counted when it is answered.
        self.batch.commands = self.batch.commands.saturating_sub(1);
    }

    /// Retries the blocked command with its shards held, then serves the waiters behind it.
    #[cold]
    pub(crate) fn retry(&mut self, held: &mut ShardHold<'_>) {
        let Some(wait) = self.pending.blocked.as_mut().filter(|wait| !wait.is_held_back(self.node.store.pause()))
        else {
            return;
        };
        wait.retries = false;
        let waiter = wait.waiter.clone();
        // No admitted write stands behind a timed retry, so it needs its own admission.
        if waiter.retry_ns().is_some()
            && writes(&waiter)
            && Admission::of(self).check_disk().and(check_role(&self.session)).is_err()
        {
            return waiter.set_retry_ns(Some(time::monotonic_in(HELD_BACK_RETRY_MS)));
        }
        self.node.owed_turns.settle(&waiter);
        if let Some(served) = self.run_waiting(&waiter, held) {
            self.answer_served(served);
        }
        // The waiters behind this one were held back for its retry, so serve them whatever its result.
        self.effects.ready.extend(waiter.ready_keys());
        self.commit_request(held, None);
    }

    /// Runs the commands that wait for keys which have changed, until no such key is left.
    #[cold]
    pub(crate) fn serve_ready(&mut self, held: &mut ShardHold<'_>) {
        // The waking command may have been slow, and its keys may have expired since.
        self.batch.read_clock();
        if self.effects.ready.len() > 1 {
            // A command may change a key many times, and each turn runs all its waiters.
            let mut seen = BTreeSet::new();
            self.effects.ready.retain(|ready| seen.insert(ready.clone()));
        }
        while let Some(ready) = self.effects.ready.pop_front() {
            let key = self.node.store.layout().hasher.key(&ready.key);
            let index = self.node.store.layout().shard_of(&key);
            planted!(Overtaking, {
                let waiters = held.get(index).waiters(ready.database, &key);
                let _ = waiters.into_iter().rev().all(|waiter| self.serve_waiter(&waiter, held));
                continue;
            });
            let mut cursor = WaitCursor::default();
            while let Some(waiter) = held.get(index).next_waiter(ready.database, &key, &mut cursor) {
                if !self.serve_waiter(&waiter, held) {
                    // Later waiters must not overtake this one.
                    break;
                }
                planted!(ForgottenWaiter, break);
            }
        }
    }

    /// Runs the waiter's command. Returns false if one of its shards is busy, and asks its client to retry then.
    fn serve_waiter(&mut self, waiter: &Arc<Waiter>, held: &mut ShardHold<'_>) -> bool {
        let has_shards = held.try_extend(waiter.terms.shards);
        self.notice_trackers();
        if !has_shards {
            sometimes!(RetryOfWaiter);
            self.node.owed_turns.owe(waiter);
            tell(&self.node, waiter.terms.client, ConnectionMessage::Retry);
            return false;
        }
        if let Some(command) = self.run_waiting(waiter, held) {
            if self.node.owed_turns.settle(waiter) {
                self.effects.ready.extend(waiter.ready_keys());
            }
            self.outbox.served.push(Served { client: waiter.terms.client, command });
        }
        true
    }

    /// Runs a blocked command. Returns its reply, or `None` if it stays blocked or its wait has ended.
    fn run_waiting(&mut self, waiter: &Arc<Waiter>, held: &mut ShardHold<'_>) -> Option<ServedCommand> {
        // During a failover's last step, a pop would no longer reach the new primary.
        let replication = self.node.store.replication();
        let is_demoted = replication.is_replica() && replication.peers().role().is_failing_over();
        let is_frozen = Router::of(&self.session).is_some_and(|router| !router.may_run(waiter));
        if is_demoted || is_frozen || !waiter.turn(WaiterState::Waiting, WaiterState::Served) {
            return None;
        }
        sometimes!(WaiterOfOtherDatabase if waiter.terms.database != self.session.database);
        let own = std::mem::replace(&mut *self.reply, Reply::new(waiter.terms.protocol));
        let database = std::mem::replace(&mut self.session.database, waiter.terms.database);
        let no_touch = std::mem::replace(&mut self.session.no_touch, waiter.terms.no_touch);
        // The source of an import sees expired keys, but the clients that it serves do not.
        let shows_expired = self.effects.shows_expired;
        self.effects.shows_expired &= waiter.terms.client == self.shared.id;
        let mut shards = HeldShards(held);
        let started = time::ticks();
        planted!(UnloggedServing, self.effects.recording = false);
        // `Waiter::end` spins meanwhile. Simulated threads share one real thread, so this one would never go on.
        let succeeded =
            sim_hooks::without_stops(|| HandlerCall::new(waiter.command, &waiter.args()).run(self, &mut shards));
        planted!(UnloggedServing, self.effects.recording = true);
        let nanos = time::ticks_to_ns(started, time::ticks());
        let mut reply = std::mem::replace(&mut *self.reply, own);
        (self.session.database, self.session.no_touch) = (database, no_touch);
        (self.effects.shows_expired, self.effects.has_unusual_reply) = (shows_expired, false);
        if let Some(block) = self.effects.block.take() {
            waiter.set_retry_ns(block.retry_in_ms.map(time::monotonic_in));
            waiter.turn(WaiterState::Served, WaiterState::Waiting);
            // The waiter's timeout may have passed meanwhile.
            tell(&self.node, waiter.terms.client, ConnectionMessage::Look);
            return None;
        }
        waiter.turn(WaiterState::Served, WaiterState::Ended);
        leave_queues(&self.node, waiter, &mut shards);
        let receiver = self.node.observers.tracking.is_active().then(|| self.node.clients.get(waiter.terms.client));
        let earlier_pushes = receiver.flatten().map(|receiver| receiver.inbox.push_count());
        self.announce(self.reply.len(), waiter.terms.client);
        if waiter.terms.is_tracked {
            waiter.keys.iter().for_each(|key| self.node.observers.track_read(key, waiter.terms.client));
        }
        count_waiter(&self.session, waiter, nanos, reply.len() as u64);
        if !succeeded {
            self.node.stats.failed_after_wait(waiter.command, reply.bytes());
        }
        Some(ServedCommand { reply: std::mem::take(reply.buffer()), nanos, succeeded, earlier_pushes })
    }

    /// Takes the reply of the command that another client has run. Its changes have joined the stream up to `position`.
    pub fn accept_served(&mut self, served: ServedCommand, position: u64) {
        let Some(wait) = &self.pending.blocked else { return };
        let is_write = writes(&wait.waiter);
        if let Some(count) = served.earlier_pushes {
            self.reply.take_earlier_pushes(&self.session, count);
        }
        if is_write {
            self.session.durability.logged(position);
        }
        if let Some(promise) = self.session.promise().filter(|_| !wait.is_silent) {
            if promise.needs_members() && is_write && self.session.durability.needs_aof() {
                self.reply.holds.add_for_file(&self.session, self.reply.len(), position);
            }
            self.reply.holds.add(&self.session, self.reply.len(), position, promise);
        }
        self.answer_served(served);
    }

    fn answer_served(&mut self, served: ServedCommand) {
        self.answer_wait(served.nanos, |client, waiter| {
            client.reply.encoded(&served.reply);
            if served.succeeded && writes(waiter) {
                client.session.note_write();
            }
        });
    }

    /// Ends the blocked request with the reply that `answer` writes. `nanos` is the time of the command's last run.
    fn answer_wait(&mut self, nanos: u64, answer: impl FnOnce(&mut Self, &Waiter)) -> Option<Arc<Waiter>> {
        let KeyWait { waiter, is_silent, .. } = self.pending.blocked.take()?;
        // The wait was no idleness, so `timeout` counts from here.
        self.shared.last_interaction_ms.store(time::wall_ms(), Relaxed);
        self.shared.set_waiter(None);
        self.batch.commands += 1;
        self.publish_commands();
        // The limit may have been lifted during the wait.
        self.session.refresh();
        self.reply.limit(&self.session);
        let (command, mark) = (Command::Data(waiter.command), self.reply.len());
        answer(self, &waiter);
        if self.session.identity.is_metered {
            if !meter_late_reply(&self.session, &mut self.reply, command, mark) {
                self.node.stats.failed_after_wait(waiter.command, &self.reply.bytes()[mark..]);
            }
            let args = waiter.args();
            let sizes = Sizes { request: encoded_bytes(&args) as u64, reply: self.reply.size_from(mark) as u64 };
            note_hot_keys(self, command, &args, sizes.reply, nanos);
            // In whole microseconds, so that its sum with the waking command is that of INFO commandstats.
            note_slot_load(&mut self.session, command, &args, sizes, nanos - nanos % 1000, &self.effects);
        }
        if is_silent {
            self.reply.truncate(mark);
        }
        self.end_request(Lookup::Found(command), None);
        Some(waiter)
    }

    /// The wait has ended without a reply of its own.
    pub fn end_wait(&mut self, ending: WaitEnd) -> Option<Arc<Waiter>> {
        self.answer_wait(0, |client, waiter| {
            let mark = client.reply.len();
            match ending {
                WaitEnd::Denied(denial) => return refuse_waiter(client, waiter, denial),
                WaitEnd::Timeout => {
                    // A deposed primary does not know what has been pushed meanwhile.
                    if let Some(promise) = client.session.promise() {
                        client.reply.holds.add_confirmation(&client.session, mark, promise);
                    }
                    if waiter.awaits == Awaits::Samples { client.reply.array(0) } else { client.reply.null_array() }
                }
                WaitEnd::Error => client.reply.error(UNBLOCKED),
                WaitEnd::RoleChange => report_role_change(&mut client.session, &mut client.reply, waiter),
            }
            if matches!(ending, WaitEnd::Error | WaitEnd::RoleChange) {
                client.node.stats.failed_after_wait(waiter.command, &client.reply.bytes()[mark..]);
            }
            count_waiter(&client.session, waiter, 0, (client.reply.len() - mark) as u64);
        })
    }

    /// Ends the wait of a closing connection. Returns the waiter to dequeue.
    pub fn abandon_wait(&mut self) -> Option<Arc<Waiter>> {
        let wait = self.pending.blocked.take()?;
        self.shared.set_waiter(None);
        wait.waiter.turn(WaiterState::Waiting, WaiterState::Ended);
        Some(wait.waiter)
    }
}

impl Node {
    /// Removes an ended waiter from its keys' queues. A pending retry passes to the next waiter, which would otherwise
    /// be stuck.
    pub async fn forget_waiter(&self, waiter: &Waiter) {
        let mut held = self.locks.claim(shards_of_keys(self, waiter)).await;
        leave_queues(self, waiter, &mut HeldShards(&mut held));
        if self.owed_turns.settle(waiter) {
            self.tell_next(waiter, &mut HeldShards(&mut held));
        }
    }

    /// Gives the turn to the next waiting command of each of this waiter's keys.
    fn tell_next(&self, waiter: &Waiter, shards: &mut dyn Shards) {
        for key in &waiter.keys {
            let shard = shards.shard(self.store.layout().shard_of(&self.store.layout().hasher.key(key)));
            self.retry_first_waiter(shard, waiter.terms.database, key);
        }
    }

    /// Asks the client of the first command that this key could serve to run it again. That client serves the rest.
    pub(crate) fn retry_first_waiter(&self, shard: &mut Shard, database: usize, key: &[u8]) {
        let key = self.store.layout().hasher.key(key);
        if let Some(first) = shard.next_waiter(database, &key, &mut WaitCursor::default()) {
            self.owed_turns.owe(&first);
            tell(self, first.terms.client, ConnectionMessage::Retry);
        }
    }
}

/// Ends the watches of a client that has gone, and its wait for a key.
pub async fn leave_shards(node: &Node, mut client: Box<Client>) {
    if let Some(waiter) = client.abandon_wait() {
        node.forget_waiter(&waiter).await;
    }
    if !client.session.watch.is_empty() {
        let mut held = node.locks.claim(client.session.watch.shards()).await;
        client.session.watch.end(node.store.layout(), &mut HeldShards(&mut held));
    }
}
