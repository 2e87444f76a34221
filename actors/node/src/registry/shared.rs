//! The part of a client that other threads may read. Its connection refreshes the relaxed atomics after each batch.

use super::counts::{ClientContribution, States};
use crate::access::member::MemberLogin;
use crate::registry::inbox::{ConnectionMessage, Inbox, WaitEnd};
use crate::registry::subscriptions::Subscriptions;
use crate::registry::tracking_mode::TrackingMode;
use simurgh_kernel::condition;
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_kernel::net::PeerAddress;
use simurgh_kernel::sync::{Notify, oneshot};
use simurgh_protocol::acl::{AclUser, DEFAULT_USER, PasswordHash};
use simurgh_protocol::command::{Command, CommandFlags};
use simurgh_storage::WatchFlag;
use simurgh_storage::blocking::Waiter;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};
use std::task::{Poll, Waker};

/// About what a wait takes: its command, its places in queues, and its timer.
const WAIT_BYTES: usize = 700;

/// Texts that a client has set.
#[derive(Clone, Debug, Default)]
pub struct ClientTexts {
    pub name: Vec<u8>,
    pub lib_name: Vec<u8>,
    pub lib_ver: Vec<u8>,
}

impl ClientTexts {
    /// The memory of these buffers, in bytes.
    pub fn memory(&self) -> usize {
        self.name.capacity() + self.lib_name.capacity() + self.lib_ver.capacity()
    }
}

/// The part of a client's state that other threads can read.
#[derive(Debug, Default)]
pub struct ClientShared {
    pub id: u64,
    pub address: PeerAddress,
    /// The core that serves the connection. It changes only under the registry's lock.
    pub(super) core: AtomicUsize,
    pub connected_ms: i64,
    pub inbox: Inbox,
    pub texts: Lock<ClientTexts>,
    pub(super) user: Lock<Option<Arc<AclUser>>>,
    /// The password of its last login, while `masterauth` is set. That goes only to a replica which has shown it.
    pub shown_password: Lock<Option<PasswordHash>>,
    pub watched: Lock<Option<WatchFlag>>,
    /// When the client last sent a command, in milliseconds of Unix time.
    pub last_interaction_ms: AtomicI64,
    /// `Command::index() + 1` of its last command; 0 before the first.
    pub(super) last_command: AtomicU32,
    pub database: AtomicU32,
    pub resp: AtomicU32,
    /// Commands queued by MULTI; -1 outside.
    pub multi: AtomicI64,
    pub watch: AtomicU32,
    pub watched_memory: AtomicU64,
    pub query_buffer: AtomicU64,
    pub query_buffer_free: AtomicU64,
    pub multi_memory: AtomicU64,
    /// Output that waits to be sent, in bytes.
    pub output: AtomicU64,
    pub output_capacity: AtomicU64,
    /// The peak of `output`.
    pub output_peak: AtomicU64,
    /// A request is held back by CLIENT PAUSE.
    pub(super) is_paused: AtomicBool,
    /// A command such as WAIT waits for something other than a key.
    pub(super) is_awaiting: AtomicBool,
    /// The server is at work on a request, on another thread or in a wait, or holds its reply back. So the client is not idle.
    pub awaits_server: AtomicBool,
    /// This client's share of the total client memory.
    pub counted_memory: AtomicU64,
    /// The buffers' size at the last measurement, or an impossible size to force the next one.
    pub measured_buffers: AtomicU64,
    /// Since when more output waits than the soft limit allows, in milliseconds of Unix time; 0 while it does not.
    pub over_soft_since_ms: AtomicI64,
    pub has_ever_authenticated: AtomicBool,
    pub net_input: AtomicU64,
    pub net_output: AtomicU64,
    pub commands: AtomicU64,
    pub no_evict: AtomicBool,
    pub no_touch: AtomicBool,
    /// CLIENT IMPORT-SOURCE is on.
    pub is_import_source: AtomicBool,
    /// It has sent CLIENT CAPA TRANSIENT-IMPORT.
    pub wants_transient_import: AtomicBool,
    /// The source of a migration sends slots on this connection.
    pub is_migration: AtomicBool,
    /// The client follows redirects (CLIENT CAPA REDIRECT).
    pub may_redirect: AtomicBool,
    /// It has sent READONLY or READWRITE in cluster mode.
    pub follows_moved: AtomicBool,
    /// A reply may wait for a quorum, whatever `group-durability` says.
    pub has_chosen_quorum: AtomicBool,
    /// Its only open request is SHUTDOWN or GROUP RECOVER FORCE. Both end the primary's role, and must still be able to answer.
    pub outlasts_role: AtomicBool,
    /// Set on the link of a member of this node's group.
    pub member: OnceLock<MemberLogin>,
    /// The client has sent READONLY.
    pub is_read_only: AtomicBool,
    pub is_monitor: AtomicBool,
    /// The connection is a link to a replica.
    pub is_replica: AtomicBool,
    /// Bytes of the change stream that wait in memory for this replica.
    pub stream_behind: AtomicU64,
    /// The connection is the link to the primary.
    pub is_primary: AtomicBool,
    /// The client is in a blocking command.
    pub is_blocked: AtomicBool,
    /// The command that it waits in.
    pub waiter: Lock<Option<Arc<Waiter>>>,
    /// Set during WAIT, WAITAOF and CLIENT AWAIT.
    pub(super) interruption: Lock<Option<oneshot::Sender<WaitEnd>>>,
    pub close_asap: AtomicBool,
    pub(super) killed: Notify,
    /// The client is counted as closed for its output. A publisher, the timer and the connection may each notice that.
    pub(super) is_output_cut: AtomicBool,
    /// The client's channels and patterns.
    pub subscriptions: Subscriptions,
    /// The client's CLIENT TRACKING options.
    pub tracking: TrackingMode,
    /// The size of the structures that every client has, in bytes.
    pub fixed_memory: AtomicUsize,
    pub(super) share: ClientContribution,
}

impl ClientShared {
    /// A client that has just connected.
    #[must_use]
    pub fn new(id: u64, address: PeerAddress, core: usize, now_ms: i64) -> Self {
        Self {
            id,
            address,
            core: AtomicUsize::new(core),
            connected_ms: now_ms,
            last_interaction_ms: AtomicI64::new(now_ms),
            resp: AtomicU32::new(2),
            multi: AtomicI64::new(-1),
            measured_buffers: AtomicU64::new(u64::MAX),
            has_ever_authenticated: AtomicBool::new(true),
            fixed_memory: AtomicUsize::new(size_of::<Self>()),
            ..Self::default()
        }
    }

    /// Publishes the flag that a change of a watched key sets; `None` without watches.
    pub fn note_watched(&self, flag: Option<WatchFlag>) {
        *self.watched.lock() = flag;
        self.recount();
    }

    #[inline]
    pub fn note_command(&self, command: Option<Command>) {
        self.last_command.store(command.map_or(0, |command| command.index() as u32 + 1), Relaxed);
    }

    /// Notes whether a request waits for the end of a pause.
    pub fn note_paused(&self, is_paused: bool) {
        if self.is_paused.swap(is_paused, Relaxed) != is_paused {
            self.recount();
        }
    }

    /// Notes whether a command waits for something other than a key.
    pub fn note_awaiting(&self, is_awaiting: bool) {
        self.is_awaiting.store(is_awaiting, Relaxed);
        self.recount();
    }

    /// Updates the totals of `INFO clients`. Must follow each change of what it reads.
    pub fn recount(&self) {
        self.share.update(|| States {
            connected: !self.is_replica.load(Relaxed),
            blocked: self.waits(),
            subscribed: self.subscriptions.any(),
            watching: self.watched.lock().is_some(),
        });
    }

    /// Whether a key that the client watches has changed.
    pub(crate) fn has_watched_in_vain(&self) -> bool {
        self.watched.lock().as_ref().is_some_and(WatchFlag::is_set)
    }

    /// Whether the client is blocked or paused.
    pub fn waits(&self) -> bool {
        self.is_paused.load(Relaxed) || self.waits_in_command()
    }

    /// Whether a command has begun and waits. A paused request has not begun.
    pub fn waits_in_command(&self) -> bool {
        self.is_awaiting.load(Relaxed) || self.is_blocked.load(Relaxed)
    }

    /// Its memory without buffers: fixed structures, names, subscriptions, prefixes and watched keys.
    pub fn memory_beside(&self) -> usize {
        let watched = self.watched_memory.load(Relaxed) as usize;
        self.fixed_memory.load(Relaxed)
            + self.texts().memory()
            + self.subscriptions.memory()
            + self.tracking.memory()
            + watched
            + if self.waits() { WAIT_BYTES } else { 0 }
    }

    /// The texts that the client has set.
    pub fn texts(&self) -> LockGuard<'_, ClientTexts> {
        self.texts.lock()
    }

    /// The user as it was when the client signed in.
    pub(crate) fn user(&self) -> LockGuard<'_, Option<Arc<AclUser>>> {
        self.user.lock()
    }

    /// Takes a new version of its user, by which other threads decide what it may hear. It may have another user by now.
    pub(crate) fn follow_user(&self, present: &Arc<AclUser>) {
        if let Some(user) = self.user().as_mut().filter(|user| user.is_same_as(present)) {
            *user = present.clone();
        }
    }

    /// Calls `read` with the name of the user. No user's rules apply to the link to the primary, so that has Redis's name for none.
    pub fn with_user_name<R>(&self, read: impl FnOnce(&[u8]) -> R) -> R {
        let fallback = if self.is_primary.load(Relaxed) { b"(superuser)" } else { DEFAULT_USER };
        read(self.user().as_deref().map_or(fallback, AclUser::name))
    }

    /// Whether the connection is a link of replication, which neither `timeout` nor `maxmemory-clients` closes.
    pub fn is_link(&self) -> bool {
        self.is_replica.load(Relaxed) || self.is_primary.load(Relaxed)
    }

    /// Whether the client follows redirects, but has asked a replica to serve its reads.
    pub fn reads_on_replica(&self) -> bool {
        self.is_read_only.load(Relaxed) && (self.may_redirect.load(Relaxed) || self.follows_moved.load(Relaxed))
    }

    /// The client's blocking command.
    pub fn waiter(&self) -> Option<Arc<Waiter>> {
        self.waiter.lock().clone()
    }

    /// Whether the client is in a blocking command that only reads.
    pub fn waits_to_read(&self) -> bool {
        let waiter = self.waiter.lock();
        waiter
            .as_ref()
            .is_some_and(|waiter| Command::Data(waiter.command).spec().flags.contains(CommandFlags::READONLY))
    }

    /// For a link, which needs no other message: ready once it is told to close.
    pub fn poll_killed(&self, waker: &Waker) -> Poll<()> {
        while self.inbox.take(waker, false).is_some() {}
        if self.close_asap.load(Relaxed) { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Waits until the client is told to close. Any task may do so, because this leaves the inbox alone.
    pub async fn until_killed(&self) {
        condition::until(&self.killed, || self.close_asap.load(Relaxed)).await;
    }

    /// The core that serves the connection.
    #[inline]
    pub fn core(&self) -> usize {
        self.core.load(Relaxed)
    }

    /// How the command logs name the client.
    pub(crate) fn address_and_name(&self) -> (String, Vec<u8>) {
        (self.address.remote.to_string(), self.texts().name.clone())
    }

    pub(crate) fn set_waiter(&self, waiter: Option<Arc<Waiter>>) {
        self.is_blocked.store(waiter.is_some(), Relaxed);
        *self.waiter.lock() = waiter;
        self.recount();
    }

    /// Cancels the client's blocking command. Returns whether there was one.
    pub(crate) fn stop_wait(&self) -> bool {
        self.waiter().is_some_and(|waiter| waiter.end())
    }

    /// Ends the client's blocking command on behalf of another client. Returns whether there was one.
    pub fn unblock(&self, ending: WaitEnd) -> bool {
        let ended = self.stop_wait();
        if ended {
            self.inbox.send(ConnectionMessage::Unblocked(ending));
        }
        ended
    }

    /// Lets CLIENT UNBLOCK end a wait that is not for a key, until the receiver is closed.
    pub fn allow_interruption(&self) -> oneshot::Receiver<WaitEnd> {
        let (sender, receiver) = oneshot::channel();
        *self.interruption.lock() = Some(sender);
        receiver
    }

    /// Ends such a wait. Returns whether there was one.
    pub fn interrupt(&self, ending: WaitEnd) -> bool {
        let sender = self.interruption.lock().take();
        sender.is_some_and(|sender| sender.send(ending).is_ok())
    }

    /// For how long it has been connected.
    pub fn age_seconds(&self, now_ms: i64) -> i64 {
        (now_ms - self.connected_ms).max(0) / 1000
    }

    /// For how long it has not sent anything.
    pub fn idle_seconds(&self, now_ms: i64) -> i64 {
        (now_ms - self.last_interaction_ms.load(Relaxed)).max(0) / 1000
    }

    /// Asks the connection to close. Its blocked command is no longer served, because the popped item would be lost.
    pub fn kill(&self) {
        self.close_asap.store(true, Relaxed);
        self.killed.notify_waiters();
        self.stop_wait();
        self.share.end();
        self.inbox.send(ConnectionMessage::Kill);
    }
}
