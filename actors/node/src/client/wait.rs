//! The reasons for which a client's next request has to wait.

use crate::client::deferred::DeferredRead;
use crate::client::late_reply::LateReply;
use crate::client::state::RouteState;
use crate::long_jobs::JobKind;
use crate::readers::ReadTurn;
use simurgh_cluster::group::{ClusterMap, MapChange};
use simurgh_storage::ViewRead;
use simurgh_storage::blocking::{Waiter, WaiterState};
use simurgh_storage::walk::Walk;
use simurgh_store::indexes::IndexWait;
use simurgh_store::persistence::engine::Loads;
use simurgh_store::shard::census::{Census, CensusDetail};
use simurgh_store::stream::throttle::WriterWait;
use std::sync::Arc;
use std::time::Duration;

/// How a connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Close {
    /// Once everything written so far has been sent.
    AfterReply,
    /// At once.
    Now,
}

/// When a wait ends without its result, and the connection closes. Each value includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GivenUp {
    /// The work must not stop halfway.
    Never,
    /// By CLIENT KILL, a limit or a stop.
    WhenKilled,
    /// The earlier replies are sent meanwhile. A client that has only closed its sending side still gets its answer.
    WhenOutputFails,
    /// For a wait that may last long. Pushes are sent too. Its client may have gone, and must not pop a job afterwards.
    WhenInputEnds,
}

/// Asynchronous work that the connection must finish before the next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// DEBUG SLEEP: blocks the whole core, as in Redis.
    Sleep(Duration),
    /// SAVE, WAIT and the like: a [`LateReply`].
    Reply(GivenUp),
    /// FLUSHALL: the empty snapshot. The reply is written already, and leaves afterwards.
    Flush,
    /// PSYNC, SYNC: the connection serves a replica until it ends.
    Replicate,
    /// Sentinel's EXEC that promotes this replica: the primary's FAILOVER. The EXEC runs afterwards.
    Switchover,
    /// In cluster mode: a change of this state, such as a primary for the request's slot. The request runs afterwards.
    Route(RouteState),
    /// With a storage engine: the cold keys of the request, or an overdue checkpoint. The request runs afterwards.
    Residence,
    /// INFO: the figures of the shards. The INFO runs afterwards.
    Census(CensusDetail),
    /// A query: its [`DeferredRead`]. The request runs again afterwards, and replies.
    Deferred,
    /// A write has left the indexes too far behind. Its reply is written already.
    Indexes(IndexWait),
    /// VSIM: the search of its view, which also ends the request.
    View,
    /// A script or a long command: a free place on its core. The request runs afterwards.
    Place(JobKind),
    /// DEBUG PANIC-CONNECTION: panics in the connection's task.
    Panic,
}

/// What keeps a client from beginning its next request.
#[derive(Debug, Default)]
pub struct Pending {
    /// The connection is closing.
    pub close: Option<Close>,
    /// The connection has to await this first.
    pub wait: Option<Wait>,
    /// The pins of the next request's large values, once it has had its [`Wait::Residence`].
    pub fetched: Option<Loads>,
    /// A FLUSHALL of the current hold needs [`Wait::Flush`].
    pub has_flushed: bool,
    /// What a later request of that hold waits for.
    pub after_flush: Option<Wait>,
    pub late: Option<Box<LateReply>>,
    /// The changes of the cluster that the running EXEC has gathered, and the map that they will make.
    pub map_changes: Option<Box<(Vec<MapChange>, ClusterMap)>>,
    /// The result of [`Wait::Census`], until its request ends.
    pub census: Option<Box<Census>>,
    /// The work of [`Wait::Deferred`] and then its result, until its request ends.
    pub deferred: Option<Box<DeferredRead>>,
    /// The work of [`Wait::View`].
    pub view: Option<Box<PendingView>>,
    /// The turn that the next request has waited for, on its way to its view.
    pub(crate) turn: Option<ReadTurn>,
    /// A command waits for a key.
    pub blocked: Option<KeyWait>,
    /// The client has written while a replica was too far behind.
    pub throttled: Option<WriterWait>,
    /// KEYS or SCAN has further steps to take.
    pub walking: Option<Box<Walking>>,
}

impl Pending {
    /// Whether the last request has run and waits for its reply, so that the next one has not begun.
    #[inline]
    pub fn is_answer_due(&self) -> bool {
        self.blocked.is_some() || self.late.is_some()
    }
}

/// The view that the next request has taken.
#[derive(Debug)]
pub struct PendingView {
    pub(crate) read: Box<dyn ViewRead>,
    /// The estimate of its work.
    pub(crate) steps: usize,
    /// Only a search that needs a worker has one.
    pub(crate) turn: Option<ReadTurn>,
    /// What an earlier write of the same hold has to wait for.
    pub(crate) next_wait: Option<Wait>,
}

/// The state of a blocking command.
#[derive(Debug)]
pub struct KeyWait {
    pub waiter: Arc<Waiter>,
    /// When the wait times out, by the monotonic clock: setting the wall clock back must not lengthen it.
    pub deadline_ns: Option<u64>,
    /// CLIENT REPLY suppresses the reply.
    pub is_silent: bool,
    /// The client must retry the command itself.
    pub retries: bool,
}

impl KeyWait {
    /// Whether another client may have run the command already, and its reply will enter this client's cache.
    pub(crate) fn has_tracked_reply_due(&self) -> bool {
        self.waiter.terms.is_tracked && self.waiter.state() != WaiterState::Waiting
    }
}

/// A KEYS or SCAN in progress.
#[derive(Debug)]
pub struct Walking {
    pub walk: Walk,
    /// Time of its steps so far.
    pub nanos: u64,
    /// The highest log position of the visited shards, which the reply waits for.
    pub seen_position: u64,
    /// The client has used its turn and must yield.
    pub is_paused: bool,
}
