//! The reasons for which a client's next request has to wait.

use crate::client::blocking::BlockingCall;
use crate::client::deferred::DeferredRead;
use crate::client::durability::{Acknowledged, AofWait};
use crate::client::state::RouteState;
use crate::readers::ReadTurn;
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::{ClusterMap, MapChange};
use simurgh_kernel::sync::oneshot;
use simurgh_storage::ViewRead;
use simurgh_storage::blocking::{Waiter, WaiterState};
use simurgh_storage::lineage::ReplicationId;
use simurgh_storage::walk::Walk;
use simurgh_store::control::group::OrderOutcome;
use simurgh_store::indexes::IndexWait;
use simurgh_store::persistence::engine::Loads;
use simurgh_store::persistence::{Reload, SnapshotOutcome};
use simurgh_store::shards::census::{Census, CensusDetail};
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

/// Asynchronous work that the connection must finish before the next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// DEBUG SLEEP: blocks the whole core, as in Redis.
    Sleep(Duration),
    /// DEBUG RELOAD, DEBUG LOADAOF: the keyspace is loaded from the disk.
    Reload(Reload),
    /// CONFIG REWRITE, ACL LOAD and the like: a call on another thread.
    Blocking,
    /// SAVE: the snapshot's end.
    Snapshot,
    /// FLUSHALL: the empty snapshot. The reply is written already, and leaves afterwards.
    Flush,
    /// WAIT, WAITAOF: the acknowledgements of the disk or of replicas.
    Acknowledged(Acknowledged),
    /// CLIENT TOKEN: the commit of the writes in its own hold.
    Token,
    /// CLIENT AWAIT: the stream from the primary.
    Applied,
    /// A reply that depends on the append-only file.
    Aof(AofWait),
    /// SHUTDOWN: the node stops.
    Shutdown {
        /// Save a snapshot first.
        saves: bool,
        /// Stop even if saving fails.
        forced: bool,
        /// Without waiting for replicas.
        is_now: bool,
    },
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
    /// GROUP, and changes of users in a group: the group's answer.
    Order,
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
    /// The end of the snapshot that SAVE waits for.
    pub snapshot: Option<oneshot::Receiver<SnapshotOutcome>>,
    /// The call of [`Wait::Blocking`].
    pub blocking_call: Option<Box<BlockingCall>>,
    pub token: Option<Box<TokenWait>>,
    pub order: Option<Box<OrderWait>>,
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

/// The answer that [`Wait::Order`] waits for.
#[derive(Debug)]
pub struct OrderWait {
    pub outcome: oneshot::Receiver<OrderOutcome>,
    pub reply: OrderReply,
}

/// The reply to an order that has succeeded.
#[derive(Debug)]
pub enum OrderReply {
    Ok,
    Count(usize),
    Text(Vec<u8>),
    /// The name of the migration that has begun for these slots.
    Migration(SlotSet),
    /// The last so many bytes of the replies. An error takes their place.
    Written(usize),
}

/// The place in the change stream that CLIENT AWAIT waits for.
#[derive(Debug)]
pub struct TokenWait {
    pub id: ReplicationId,
    pub offset: u64,
    pub deadline_ns: Option<u64>,
    /// CLIENT REPLY suppresses the reply.
    pub is_silent: bool,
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
