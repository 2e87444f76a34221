//! The state of the log that requests ask for, and its form as one word.

use super::promise::FsyncMode;
use super::stage::AofStage;
use simurgh_protocol::config::GroupDurability;

/// What a node that is not the primary may show its clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum CopyState {
    /// It has not followed or led since it started, so it may have no copy at all.
    #[default]
    Unknown,
    /// Its copy may end with writes that will never be committed, or the group has no place for it.
    Doubtful,
    /// Whatever a read sees is committed, or its reply can wait for that.
    Current,
}

/// The state of the log at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogStatus {
    /// The mode in force. Where a quorum is the default, a file that is on has `Always`.
    pub mode: FsyncMode,
    pub stage: AofStage,
    /// Writes are refused, because the append-only file fails.
    pub refuses: bool,
    /// Promised records were lost with their file. No position moves until a new base holds them.
    pub is_stalled: bool,
    /// The storage engine that the records apply to is gone. Writes are refused from then on.
    pub is_orphaned: bool,
    /// The node is in a group, or looks for one.
    pub is_in_group: bool,
    /// What replies wait for, unless their client chooses otherwise.
    pub durability: GroupDurability,
    /// That has been `quorum` at some time. Replies from then may still wait.
    pub has_promised_quorum: bool,
    /// The same for `replicated`.
    pub has_promised_replication: bool,
    pub copy: CopyState,
    /// This member could not apply the stream. Its log stays valid for elections until the full sync replaces it.
    pub needs_full_sync: bool,
    /// No primary has confirmed the end of this log yet. No rewrite begins by itself then, because only what is still in
    /// the increments can be dropped.
    pub may_be_cut: bool,
    /// The writer changes to a new file.
    pub(crate) is_switching: bool,
    pub(crate) is_short_of_processors: bool,
    /// No connection appends any more.
    pub(crate) is_closing: bool,
}

/// The lowest six bits of the word decide the default promise: the mode, and the next three flags.
const MODE_MASK: u32 = 7;
const WAITS_FOR_QUORUM: u32 = 1 << 3;
pub(super) const IS_SWITCHING: u32 = 1 << 4;
pub(super) const IS_REPLICATED: u32 = 1 << 5;
const IS_STALLED: u32 = 1 << 6;
const IS_ORPHANED: u32 = 1 << 7;
const IS_IN_GROUP: u32 = 1 << 8;
const HAS_PROMISED_QUORUM: u32 = 1 << 9;
const NEEDS_FULL_SYNC: u32 = 1 << 10;
const MAY_BE_CUT: u32 = 1 << 11;
const IS_SHORT_OF_PROCESSORS: u32 = 1 << 12;
const IS_CLOSING: u32 = 1 << 13;
const REFUSES: u32 = 1 << 14;
const HAS_PROMISED_REPLICATION: u32 = 1 << 15;
const STAGE_SHIFT: u32 = 16;
const COPY_SHIFT: u32 = 24;

impl LogStatus {
    /// Whether batches wait for the commit of the one before (see [`Pacer`](crate::Pacer)).
    #[inline]
    pub fn is_paced(self) -> bool {
        self.is_short_of_processors && self.durability == GroupDurability::Quorum
    }

    pub(crate) fn to_word(self) -> u32 {
        let flag = |is_set: bool, bit: u32| if is_set { bit } else { 0 };
        self.mode as u32
            | flag(self.durability == GroupDurability::Quorum, WAITS_FOR_QUORUM)
            | flag(self.durability == GroupDurability::Replicated, IS_REPLICATED)
            | flag(self.is_switching, IS_SWITCHING)
            | flag(self.refuses, REFUSES)
            | flag(self.is_stalled, IS_STALLED)
            | flag(self.is_orphaned, IS_ORPHANED)
            | flag(self.is_in_group, IS_IN_GROUP)
            | flag(self.has_promised_quorum, HAS_PROMISED_QUORUM)
            | flag(self.has_promised_replication, HAS_PROMISED_REPLICATION)
            | flag(self.needs_full_sync, NEEDS_FULL_SYNC)
            | flag(self.may_be_cut, MAY_BE_CUT)
            | flag(self.is_short_of_processors, IS_SHORT_OF_PROCESSORS)
            | flag(self.is_closing, IS_CLOSING)
            | (self.stage as u32) << STAGE_SHIFT
            | (self.copy as u32) << COPY_SHIFT
    }

    /// Always inlined, so that a caller pays only for the fields that it reads.
    #[inline(always)]
    pub(crate) fn of_word(word: u32) -> Self {
        Self {
            mode: match word & MODE_MASK {
                0 => FsyncMode::Off,
                1 => FsyncMode::No,
                2 => FsyncMode::EverySecond,
                3 => FsyncMode::Write,
                4 => FsyncMode::Always,
                _ => FsyncMode::Deferred,
            },
            stage: match (word >> STAGE_SHIFT) as u8 {
                0 => AofStage::Loading,
                1 => AofStage::Off,
                2 => AofStage::Scheduled,
                3 => AofStage::Opening,
                4 => AofStage::Starting,
                5 => AofStage::On,
                _ => AofStage::Failed,
            },
            copy: match word >> COPY_SHIFT {
                0 => CopyState::Unknown,
                1 => CopyState::Doubtful,
                _ => CopyState::Current,
            },
            refuses: word & REFUSES != 0,
            is_stalled: word & IS_STALLED != 0,
            is_orphaned: word & IS_ORPHANED != 0,
            is_in_group: word & IS_IN_GROUP != 0,
            durability: match word & (WAITS_FOR_QUORUM | IS_REPLICATED) {
                0 => GroupDurability::Async,
                IS_REPLICATED => GroupDurability::Replicated,
                _ => GroupDurability::Quorum,
            },
            has_promised_quorum: word & HAS_PROMISED_QUORUM != 0,
            has_promised_replication: word & HAS_PROMISED_REPLICATION != 0,
            needs_full_sync: word & NEEDS_FULL_SYNC != 0,
            may_be_cut: word & MAY_BE_CUT != 0,
            is_switching: word & IS_SWITCHING != 0,
            is_short_of_processors: word & IS_SHORT_OF_PROCESSORS != 0,
            is_closing: word & IS_CLOSING != 0,
        }
    }
}
