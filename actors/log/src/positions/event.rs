//! All that can happen to the positions of the log, and all that can follow from it.

use super::promise::{FsyncMode, mode_of};
use super::stage::AofEvent;
use simurgh_cluster::group::{EpochStart, MemberAck, Quorum};
use simurgh_cluster::replication::MemberClaim;
use simurgh_protocol::config::{Config, GroupDurability};

/// What the rest of the node tells the log.
#[derive(Debug)]
pub enum LogEvent {
    /// The append-only file may enter another stage.
    File(AofEvent),
    /// Replies promise this from now on.
    ModeSet(FsyncMode),
    /// In a group: `group-durability`, and the mode that a file which is on gets without a quorum.
    DurabilitySet { durability: GroupDurability, mode: FsyncMode },
    /// The next start would know if the machine has restarted. Until then `replicated` works as `quorum`.
    BootMarked,
    /// The folder of the storage engine is gone. Writes are refused for this reason until a restart.
    Orphaned(String),
    /// Whether the cores wait for processors.
    ProcessorsShort(bool),

    /// The node is in a group, or looks for one. That is never taken back.
    GroupEntered,
    /// The node begins to count the acknowledgements of an epoch. All shards are held.
    Led { start: EpochStart, quorum: Box<Quorum> },
    /// The node stops counting. No reply that still waits is released by its epoch.
    Resigned,
    /// A link of `epoch` sends the stream up to `offset`, which the file has at `position`.
    Sent { epoch: u64, offset: u64, position: u64 },
    /// A member has acknowledged. Its link runs on `core`.
    Acked { member: MemberClaim, ack: MemberAck, core: usize },
    /// On a member, whose link runs on `core`: these positions of its own file are committed and replicated.
    CommitHeard { committed: u64, replicated: u64, core: usize },
    /// The group's timer. The writer announces nothing when a new base makes its position count again.
    Ticked,

    /// The copy may end with writes that will never be committed. A copy that is unknown stays so.
    CopyDoubted,
    /// The link has all that was committed when it began, and can hold back the replies to reads.
    CopyTrusted,
    /// The data in memory is gone, or is not that of the log.
    CopyLost,
    /// Other data replaces the copy. Nothing of it is known to be committed yet.
    CopyReplaced,
    /// This member could not apply the stream.
    FullSyncNeeded,
    /// The next primary may lack the end of the log, if there is a log.
    EndDoubted { has_log: bool },
    /// The primary goes on from the end of this log.
    EndConfirmed,
}

impl LogEvent {
    /// In a group: the event that puts the durability of `config` in force.
    pub fn durability_of(config: &Config) -> Self {
        Self::DurabilitySet { durability: config.group_durability, mode: mode_of(config) }
    }
}

/// What only the log writer can tell.
#[derive(Debug)]
pub(crate) enum WriterEvent {
    /// It has taken the records up to `appended`. Those up to `written` are in the file, and those up to `synced` on the disk.
    Written { appended: u64, written: u64, synced: u64 },
    /// The disk takes no records, for this reason.
    Refused(String),
    /// The disk takes records again.
    Accepted,
    /// The records that were lost with their file are in a new base, or `appendonly` is off.
    StallEnded,
    /// It begins or ends the change to the file of a cut.
    Switching(bool),
    /// One of the syncs that a new increment needs has ended.
    SwitchSynced,
    /// No connection appends any more.
    Closing,
}

/// An event of any origin.
#[derive(Debug)]
pub(crate) enum Event {
    Node(LogEvent),
    Writer(WriterEvent),
    /// A read needs the answers to this round of confirmation.
    RoundAsked(u64),
    /// A link sends a frame, which carries the last round that was asked for. The time is that of the clock for leases.
    FrameBegun {
        now_ns: u64,
    },
}

bitflags::bitflags! {
    /// What must be done after an event, in this order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct Actions: u16 {
        const PUBLISH_STATUS = 1;
        /// The written and the synced position.
        const PUBLISH_FILE = 1 << 1;
        /// The positions and the rounds of the group, and the lease.
        const PUBLISH_GROUP = 1 << 2;
        /// The links that wait belong to an epoch that is over.
        const FORGET_LINKS = 1 << 3;
        /// The links have a round to send.
        const WAKE_LINKS = 1 << 4;
        /// The quorum was counted, which the simulator's judges want to see.
        const REPORT_COUNT = 1 << 5;
        const FORGET_UNWRITTEN = 1 << 6;
        /// The mode or the stage may have changed.
        const WAKE_WRITER = 1 << 7;
        /// An epoch has its first commit.
        const WAKE_GROUP = 1 << 8;
        const ANNOUNCE_STATE = 1 << 9;
        /// Wakes those whose positions have been reached.
        const WAKE_KEPT = 1 << 10;
        /// Lets every waiting connection look at its replies again.
        const WAKE_ALL = 1 << 11;
    }
}
