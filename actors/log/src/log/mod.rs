//! The [`Log`], which all threads of a node share.
//!
//! Records are appended while their shards are held, so they have the order in which the commands ran. They enter the
//! change stream and the buffer of the append-only file together. The log writer takes them from that buffer.
//!
//! | file | subject |
//! | --- | --- |
//! | `append` | how records enter the stream and the buffer, mostly without a lock |
//! | `stream` | the change stream: its ids and offsets, its backlog and its readers |
//! | `buffer`, `file_queue` | the bytes that wait for the file, and how the writer takes them |
//! | `published` | gives events to the machine of `positions`, and publishes the result |
//! | `wishes`, `waiters` | asking for a position, and waiting for it |
//! | `lease` | whether a read needs a round of confirmation |
//! | `changed_keys` | which keys some records change |
//! | `unwritten` | which reads need not wait while the disk refuses records |
//! | `embargo` | the position that a Pub/Sub message waits for |

mod append;
pub(crate) mod backoff;
pub(crate) mod buffer;
pub(crate) mod changed_keys;
pub(crate) mod disk_speed;
pub(crate) mod embargo;
mod file_queue;
mod lease;
pub(crate) mod message;
pub(crate) mod observer;
pub(crate) mod pacer;
pub(crate) mod published;
pub(crate) mod stream;
pub(crate) mod unwritten;
mod waiters;
pub(crate) mod wishes;

use crossbeam_utils::CachePadded;
use disk_speed::DiskSpeed;
use message::LogMessage;
use observer::LogObserver;
use published::{Owner, Published};
use simurgh_kernel::actor::Mailbox;
use simurgh_kernel::append_lock::{AppendGuard, AppendLock};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::Notify;
use simurgh_protocol::command::Renames;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use stream::StreamState;
use stream::subscribers::BacklogLimits;
use stream::throttle::WriteThrottle;
use unwritten::UnwrittenKeys;
use waiters::CoreWaiters;
use wishes::Wishes;

/// Connections stop reading while the buffer is larger than this, so a slow disk cannot exhaust memory.
pub const CONGESTED_BYTES: usize = 256 << 20;

/// The log of a node. What each group of records changes is padded, because each request reads the rest.
pub struct Log {
    /// The stream, which has the buffer of records. One lock gives both the same order.
    stream: AppendLock<StreamState>,
    /// No other lock is taken while this one is held.
    owner: CachePadded<Lock<Owner>>,
    published: Published,
    wishes: CachePadded<Wishes>,
    waiting: Vec<CoreWaiters>,
    /// Known only while writes are refused.
    unwritten: Lock<Option<UnwrittenKeys>>,
    grant_end_ns: AtomicU64,
    has_backlog: AtomicBool,
    /// Changes must be recorded even without a file: for replicas, or to find a replica's local writes.
    wants_records: AtomicBool,
    /// `aof-timestamp-enabled`.
    has_timestamps: AtomicBool,
    /// The buffer is larger than `CONGESTED_BYTES`. Every read from a socket asks, so this changes seldom.
    is_congested: AtomicBool,
    /// The writer has been sent [`LogMessage::Deferred`], and has taken no records since.
    is_deferring: AtomicBool,
    /// Memory of the buffer that is being filled.
    capacity: CachePadded<AtomicU64>,
    /// Memory of the buffer that is being written.
    capacity_taken: CachePadded<AtomicU64>,
    pub(crate) writer: Mailbox<LogMessage>,
    pub(crate) disk_speed: DiskSpeed,
    pub(crate) observer: Arc<dyn LogObserver>,
    pub throttle: WriteThrottle,
    /// Makes the group's actor look at this node's data. The log does that at the first commit of an epoch.
    pub wakes_group: Notify,
}

impl Log {
    /// An empty log under a new id, for a node with `cores` connection cores.
    pub fn new(limits: BacklogLimits, renames: &Renames, cores: usize, observer: Arc<dyn LogObserver>) -> Self {
        let stream = StreamState::new(limits, renames);
        Self {
            throttle: stream.subscribers.pacer.throttle.clone(),
            stream: AppendLock::new(stream),
            owner: CachePadded::default(),
            published: Published::default(),
            wishes: CachePadded::default(),
            waiting: (0..cores).map(|_| CoreWaiters::default()).collect(),
            unwritten: Lock::default(),
            grant_end_ns: AtomicU64::default(),
            has_backlog: AtomicBool::default(),
            wants_records: AtomicBool::default(),
            has_timestamps: AtomicBool::default(),
            is_congested: AtomicBool::default(),
            is_deferring: AtomicBool::default(),
            capacity: CachePadded::default(),
            capacity_taken: CachePadded::default(),
            writer: Mailbox::default(),
            disk_speed: DiskSpeed::default(),
            observer,
            wakes_group: Notify::new(),
        }
    }

    /// The caller must not have the stream's state already.
    fn state(&self) -> AppendGuard<'_, StreamState> {
        self.stream.lock()
    }
}
