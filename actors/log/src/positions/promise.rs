//! When a reply may leave.
//!
//! A reply has a position: the end of the last record that it may show. That is its own record for a write, and the last
//! change of its shards for a read, or where members count that of its keys. It leaves once its [`Promise`] is kept up to that position.
//!
//! | in force | promise | kept when the record is |
//! | --- | --- | --- |
//! | `appendonly no`, `appendfsync deferred` | none | |
//! | `no`, `everysec`, `write` | `InForce` | written to the file |
//! | `always` | `Synced` | on the disk |
//! | `group-durability replicated` | `Replicated` | in the files of a majority. A read on the primary also needs a lease or `Confirmed` |
//! | `group-durability quorum` | `Quorum` | on the disks of a majority. A read on the primary also needs `Confirmed` |
//!
//! CLIENT DURABILITY can ask more of the file, and can ask for a quorum or give it up. Pub/Sub messages and the bytes for
//! replicas wait by the same rule.

use super::choice::{DurabilityChoice, GroupChoice};
use super::status::{IS_REPLICATED, IS_SWITCHING, LogStatus};
use simurgh_protocol::config::{AppendFsync, Config, GroupDurability};

/// What a reply promises about the append-only file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub enum FsyncMode {
    /// `appendonly no`.
    #[default]
    Off = 0,
    /// Written before the reply; the kernel decides when to sync.
    No = 1,
    /// Written before the reply, synced within about a second.
    EverySecond = 2,
    /// Another word for `EverySecond`.
    Write = 3,
    /// On the disk before the reply: survives power loss.
    Always = 4,
    /// Written within about 10 ms after the reply, synced within about a second.
    Deferred = 5,
}

impl FsyncMode {
    /// The word for this mode in CLIENT DURABILITY.
    pub fn name(self) -> &'static str {
        match self {
            Self::Off | Self::No => "no",
            Self::EverySecond => "everysec",
            Self::Write => "write",
            Self::Always => "always",
            Self::Deferred => "deferred",
        }
    }
}

/// The state that a record must reach before a reply that depends on it is sent, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// Written, and in `always` on the disk.
    InForce,
    /// On the disk, whatever the mode in force.
    Synced,
    /// In the files of a majority of the group's members.
    Replicated,
    /// On the disks of a majority of the group's members.
    Quorum,
    /// No record, but a round of confirmation has been answered. It follows a read that has no lease.
    Confirmed,
}

impl Promise {
    /// Whether other nodes must keep it.
    #[inline]
    #[must_use]
    pub fn needs_members(self) -> bool {
        self >= Self::Replicated
    }

    /// The stronger of the server's mode and the client's choice. `None` if replies need not wait.
    #[must_use]
    pub fn of(in_force: FsyncMode, chosen: Option<FsyncMode>) -> Option<Self> {
        match (in_force, chosen) {
            (FsyncMode::Off, _) | (FsyncMode::Deferred, None) => None,
            (FsyncMode::Always, _) | (_, Some(FsyncMode::Always)) => Some(Self::Synced),
            (FsyncMode::No | FsyncMode::EverySecond | FsyncMode::Write | FsyncMode::Deferred, _) => Some(Self::InForce),
        }
    }

    /// What the replies of a client with this choice wait for.
    pub(crate) fn with_choice(status: LogStatus, chosen: DurabilityChoice) -> Option<Self> {
        match (chosen.group, status.durability) {
            (Some(GroupChoice::Quorum), _) | (None, GroupDurability::Quorum) => Some(Self::Quorum),
            (None, GroupDurability::Replicated) => Some(Self::Replicated),
            (Some(GroupChoice::Async), _) | (None, GroupDurability::Async) => Self::of(status.mode, chosen.file),
        }
    }

    /// What other replies wait for, from the published word of the status.
    ///
    /// A change to a new file takes several syncs. `deferred` would get far ahead of the file meanwhile, so it waits then.
    #[inline]
    pub(crate) fn by_default(word: u32) -> Option<Self> {
        const BY_MODE: [Option<Promise>; 2 * IS_REPLICATED as usize] = {
            let mut promises = [Some(Promise::Quorum); _];
            let mut word = IS_REPLICATED as usize;
            while word < promises.len() {
                promises[word] = Some(Promise::Replicated);
                word += 1;
            }
            let mut switch = 0;
            while switch <= IS_SWITCHING as usize {
                promises[switch | FsyncMode::Off as usize] = None;
                promises[switch | FsyncMode::Deferred as usize] = Some(Promise::InForce);
                promises[switch | FsyncMode::No as usize] = Some(Promise::InForce);
                promises[switch | FsyncMode::EverySecond as usize] = Some(Promise::InForce);
                promises[switch | FsyncMode::Write as usize] = Some(Promise::InForce);
                promises[switch | FsyncMode::Always as usize] = Some(Promise::Synced);
                switch += IS_SWITCHING as usize;
            }
            promises[FsyncMode::Deferred as usize] = None;
            promises
        };
        BY_MODE[word as usize % BY_MODE.len()]
    }
}

/// The mode from `appendonly` and `appendfsync`.
pub fn mode_of(config: &Config) -> FsyncMode {
    if !config.append_only {
        return FsyncMode::Off;
    }
    match config.append_fsync {
        AppendFsync::Always => FsyncMode::Always,
        AppendFsync::Write => FsyncMode::Write,
        AppendFsync::EverySecond => FsyncMode::EverySecond,
        AppendFsync::No => FsyncMode::No,
        AppendFsync::Deferred => FsyncMode::Deferred,
    }
}
