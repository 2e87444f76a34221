//! What nodes report to the simulator's judges (`sim_hooks::report_fact`). Other builds create none of these.

use simurgh_cluster::SlotSet;
use simurgh_cluster::group::{EpochStart, GroupId, GroupView, LogEnd, LogPlace, Members, NodeId};
use simurgh_kernel::sim_hooks::{self, report_fact};
use simurgh_log::LogFact;
use simurgh_protocol::Args;
use simurgh_protocol::command::{DataCommand, Origin};
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_protocol::resp::Protocol;
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::{Context, HandlerSettings};
use std::sync::Arc;

/// Something that a node relies on from now on, also after a power loss.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum DiskFact {
    /// The file at this path has its new contents.
    Replaced(String),
    /// A start would load the files that this manifest names in `folder`.
    ManifestInstalled { folder: String, manifest: Box<Manifest> },
    /// The append-only file is synced up to this position.
    LogSynced(u64),
}

/// The handler of a data command has run, and its shards are still held. So these facts come in the order of the commits of each key.
#[derive(Clone, Debug)]
pub struct Executed {
    /// The command.
    pub command: DataCommand,
    /// Its name and arguments.
    pub words: Vec<Vec<u8>>,
    /// The client's database.
    pub database: usize,
    /// The time at which it has run.
    pub now_ms: i64,
    /// Where it comes from.
    pub origin: Origin,
    /// The protocol of its reply.
    pub protocol: Protocol,
    /// The settings that it has run under.
    pub settings: HandlerSettings,
    /// Whether a read leaves the expired keys that it meets.
    pub keeps_expired: bool,
    /// Whether the node records its changes. Otherwise [`Removed`] names no key.
    pub is_recorded: bool,
    /// Whether it has found nothing, and waits.
    pub has_blocked: bool,
    /// Its reply, unless a part of it is outside the buffer.
    pub reply: Option<Vec<u8>>,
}

impl Executed {
    /// Reports the command whose reply begins at `reply_start`, unless it has done nothing and runs again with more shards.
    #[inline(always)]
    pub fn report(command: DataCommand, cx: &Context<'_>, args: &Args<'_>, reply_start: usize) {
        if !sim_hooks::is_on() || cx.effects.lacking.is_some() || matches!(cx.origin, Origin::Primary | Origin::Import)
        {
            return;
        }
        let is_whole = !cx.effects.has_unusual_reply && !cx.reply.is_stopped();
        report_fact(|| Self {
            command,
            words: args.from(0).map(<[u8]>::to_vec).collect(),
            database: cx.database,
            now_ms: cx.now_ms,
            origin: cx.origin,
            protocol: cx.reply.protocol(),
            settings: cx.settings.clone(),
            keeps_expired: cx.effects.keeps_expired,
            is_recorded: cx.effects.recording,
            has_blocked: cx.effects.block.is_some(),
            reply: cx.reply.bytes().get(reply_start..).filter(|_| is_whole).map(<[u8]>::to_vec),
        });
    }
}

/// A node has appended some records to its stream at once.
#[derive(Clone, Debug)]
pub struct Recorded {
    /// The records, without their SELECT.
    pub records: Vec<u8>,
    /// Their end in the append-only file.
    pub position: u64,
}

/// A node is about to commit a change that no client has asked for, such as an expiry or an eviction.
#[derive(Clone, Debug)]
pub struct Removed {
    /// Each run of records, with its database.
    pub records: Vec<(usize, Vec<u8>)>,
    /// The policy, if the node has a limit for which it evicts.
    pub policy: Option<MaxMemoryPolicy>,
}

/// A primary has stopped taking writes, and still holds all shards.
#[derive(Clone, Debug)]
pub struct Demoted;

/// A primary is about to report leftovers as deleted.
#[derive(Clone, Debug)]
pub struct Purged {
    /// Its epoch.
    pub epoch: u64,
    /// Its append-only file has the deletions up to here.
    pub position: u64,
}

/// A node begins a full sync for a replica.
#[derive(Clone, Debug)]
pub struct HistoryOffered {
    /// The replication id that the replica gets.
    pub id: String,
    /// Whether the node is a primary.
    pub is_by_primary: bool,
}

/// Something that has just become true on a node of a group.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum GroupFact {
    /// A controller has handled an event, and its actions are done. It neither votes nor follows until it is vetted.
    Stepped { view: Arc<GroupView>, is_vetted: bool },
    /// A node has reported the end of its log for the election of `epoch`.
    Promised { node: NodeId, epoch: u64 },
    /// A node writes a new epoch, which goes on from the log that ends at `after`.
    EpochBegun { node: NodeId, members: Members, is_unanimous: bool, start: EpochStart, after: Option<LogPlace> },
    /// A member sends an acknowledgement to the primary of `epoch`.
    Acknowledged { node: NodeId, epoch: u64 },
    /// A primary has committed its epoch up to this place.
    Committed(LogPlace),
    /// The same, as a position in its own file.
    FileCommitted { epoch: u64, group: GroupId, position: u64 },
    /// A majority has written a primary's epoch up to this place, and has not synced it.
    Replicated(LogPlace),
    /// The target of a migration will answer a mark with `offset`, and its file has the keys up to `position`.
    Marked { group: GroupId, offset: u64, position: u64 },
    /// The primary of `epoch` lets the replies of reads go.
    ReadsConfirmed { epoch: u64 },
    /// The primary of an epoch serves these slots from now on.
    Serves { epoch: u64, group: GroupId, slots: SlotSet },
    /// A member has dropped what its log had beyond the offset `fork`. It ended at `from`, and now ends at `to`.
    Rewound { from: Option<LogPlace>, fork: u64, to: Option<LogPlace> },
    /// A member lets its clients see the stream up to this end.
    Shown(LogEnd),
}

/// Reports a fact of the log under the name that the judges know.
pub(crate) fn report_of_log(fact: LogFact) {
    match fact {
        LogFact::Synced(position) => report_fact(|| DiskFact::LogSynced(position)),
        LogFact::Committed(place) => report_fact(|| GroupFact::Committed(place)),
        LogFact::FileCommitted(EpochStart { group, epoch, .. }, position) => {
            report_fact(|| GroupFact::FileCommitted { epoch, group, position });
        }
        LogFact::Replicated(place) => report_fact(|| GroupFact::Replicated(place)),
        LogFact::ReadsConfirmed(epoch) => report_fact(|| GroupFact::ReadsConfirmed { epoch }),
    }
}
