//! What clients get of a replica's old data while the snapshot of a full sync loads. `repl-diskless-load` chooses.

use simurgh_protocol::command::CommandFlags;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::{Acquire, Release};

/// How the old data is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OldData {
    /// As always. This is also the state while no snapshot loads.
    Served = 0,
    /// Commands with the flag `no_async_loading` get LOADING.
    Restricted = 1,
    /// Commands without the flag `loading` get LOADING.
    Hidden = 2,
}

impl OldData {
    /// Whether a command with these flags gets LOADING.
    #[must_use]
    #[inline]
    pub fn refuses(self, flags: CommandFlags) -> bool {
        match self {
            Self::Served => false,
            Self::Restricted => flags.contains(CommandFlags::NO_ASYNC_LOADING),
            Self::Hidden => !flags.contains(CommandFlags::LOADING),
        }
    }
}

/// The [`OldData`] of a node, for all threads.
#[derive(Debug, Default)]
pub struct SharedOldData(AtomicU8);

impl SharedOldData {
    /// The present state.
    #[inline]
    pub fn get(&self) -> OldData {
        match self.0.load(Acquire) {
            0 => OldData::Served,
            1 => OldData::Restricted,
            _ => OldData::Hidden,
        }
    }

    /// Whether the node shows as loading.
    pub fn is_hidden(&self) -> bool {
        self.get() == OldData::Hidden
    }

    /// Only the link that loads the snapshot calls this.
    pub fn set(&self, state: OldData) {
        self.0.store(state as u8, Release);
    }
}
