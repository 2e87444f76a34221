//! What clients get of a replica's old data while the snapshot of a full sync loads. `repl-diskless-load` chooses.
//!
//! A replica that has started without data has none to serve until its first sync.

use simurgh_protocol::command::{Command, CommandFlags, CommandTraits};
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::{AcqRel, Acquire};

/// How the old data is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OldData {
    /// As always. This is also the state while no snapshot loads.
    Served = 0,
    /// Commands with the flag `no_async_loading` get LOADING.
    Restricted = 1,
    /// Commands without the flag `loading` get LOADING.
    Hidden = 2,
    /// Commands that use data get LOADING. The node does not show as loading, so PING and Sentinel see a sound replica.
    Absent = 4,
}

impl OldData {
    /// Whether a command gets LOADING.
    #[must_use]
    #[inline]
    pub fn refuses(self, command: Command) -> bool {
        let flags = command.spec().flags;
        match self {
            Self::Served => false,
            Self::Restricted => flags.contains(CommandFlags::NO_ASYNC_LOADING),
            Self::Hidden => !flags.contains(CommandFlags::LOADING),
            Self::Absent => {
                flags.intersects(CommandFlags::READONLY | CommandFlags::WRITE)
                    || command.has(CommandTraits::RUNS_SCRIPT)
                    || command.has(CommandTraits::REVEALS_KEYS)
                    || command.has(CommandTraits::REVEALS_FUNCTIONS)
            }
        }
    }
}

const ABSENT: u8 = OldData::Absent as u8;

/// The [`OldData`] of a node, for all threads. `Absent` is a bit of its own, because it outlasts a failed load.
#[derive(Debug, Default)]
pub struct SharedOldData(AtomicU8);

impl SharedOldData {
    /// The present state.
    #[inline]
    pub fn get(&self) -> OldData {
        match self.0.load(Acquire) {
            0 => OldData::Served,
            1 => OldData::Restricted,
            state if state & OldData::Hidden as u8 != 0 => OldData::Hidden,
            _ => OldData::Absent,
        }
    }

    /// Whether the node shows as loading.
    pub fn is_hidden(&self) -> bool {
        self.get() == OldData::Hidden
    }

    /// Only the link that loads the snapshot calls this.
    pub fn set(&self, state: OldData) {
        self.0.update(AcqRel, Acquire, |before| before & ABSENT | state as u8);
    }

    /// Says whether a first sync is still to come.
    pub fn set_absent(&self, is_absent: bool) {
        self.0.update(AcqRel, Acquire, |before| if is_absent { before | ABSENT } else { before & !ABSENT });
    }
}
