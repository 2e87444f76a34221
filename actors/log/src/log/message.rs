//! The messages of the log writer (`writer/mod.rs`). After each, it writes the records that wait.

use simurgh_kernel::sync::oneshot;
use simurgh_storage::aof::seal::Sealer;

pub(crate) enum LogMessage {
    /// Records wait in the buffer, or somebody waits for a sync.
    Appended,
    /// Records wait that need not be written at once. This message only sets the timer.
    Deferred,
    /// A rewrite has begun, so later records go to a new increment.
    Cut,
    /// `appendfsync` or the stage of the file has changed.
    ModeChanged,
    /// The sync in the background has ended.
    Synced,
    /// A sync or an idle seal may be due.
    Tick,
    Close(oneshot::Sender<Option<ClosedAof>>),
}

/// The end of an append-only file that is closed, synced and complete.
#[derive(Clone, Copy, Debug)]
pub struct ClosedAof {
    pub sealer: Sealer,
    /// The length of the last increment.
    pub length: u64,
    /// `aof_base_size`, from which growth is measured.
    pub base_bytes: u64,
    pub has_timestamps: bool,
}
