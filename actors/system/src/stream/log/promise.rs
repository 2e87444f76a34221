//! The modes of `appendfsync`, and what a reply waits for in each.

use simurgh_protocol::config::{AppendFsync, Config};

/// What a reply promises about the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Mode {
    /// There is no log.
    Off = 0,
    /// Written before the reply unless the disk refuses, synced when the kernel likes.
    No = 1,
    /// Written before the reply unless the disk refuses, synced within about a second.
    EverySecond = 2,
    /// Written before the reply, however long the disk refuses; synced within about a second.
    Write = 3,
    /// On the disk before the reply: survives power loss.
    Always = 4,
}

impl Mode {
    pub(super) fn from_bits(bits: u8) -> Self {
        match bits {
            1 => Self::No,
            2 => Self::EverySecond,
            3 => Self::Write,
            4 => Self::Always,
            _ => Self::Off,
        }
    }
}

/// What must have become of a record before a reply that tells of it may leave, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// Written, or refused by the disk: reads go on when the disk is full, as in Redis.
    Attempted,
    /// Written, and in `always` on the disk.
    InForce,
    /// On the disk, whatever the mode in force.
    Synced,
}

impl Promise {
    /// What a client is promised that chose a mode for itself; none if its replies need not wait. The stronger of the two counts.
    #[must_use]
    pub fn of(in_force: Mode, chosen: Option<Mode>) -> Option<Self> {
        match (in_force, chosen) {
            (Mode::Off, _) => None,
            (Mode::Always, _) | (_, Some(Mode::Always)) => Some(Self::Synced),
            (Mode::Write, _) | (_, Some(Mode::Write)) => Some(Self::InForce),
            (Mode::No | Mode::EverySecond, _) => Some(Self::Attempted),
        }
    }
}

/// What replies promise, by `appendonly` and `appendfsync`.
pub(crate) fn mode_of(config: &Config) -> Mode {
    if !config.append_only {
        return Mode::Off;
    }
    match config.append_fsync {
        AppendFsync::Always => Mode::Always,
        AppendFsync::Write => Mode::Write,
        AppendFsync::EverySecond => Mode::EverySecond,
        AppendFsync::No => Mode::No,
    }
}
