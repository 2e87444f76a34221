//! All that the log writer needs from the rest of the node.
//!
//! The writer owns the open increment. The manifest, the rewrites and the rules for a disk that runs short belong to the
//! snapshotter, which answers through this trait.

use crate::log::buffer::NextIncrement;
use crate::log::observer::HostFuture;
use crate::positions::promise::FsyncMode;
use simurgh_kernel::disk::{Disk, LogFile, Sync};
use simurgh_storage::KeyHasher;
use simurgh_storage::aof::seal::Sealer;

/// The bounds of [`RoomAdvice::step_bytes`].
pub const STEP_BYTES_MIN: u64 = 32 << 10;
pub const STEP_BYTES_MAX: u64 = 16 << 20;

/// The node around a log writer.
pub trait WriterHost: Send + std::marker::Sync {
    fn disk(&self) -> &dyn Disk;

    /// The folder of the append-only file.
    fn folder(&self) -> String;

    /// The hash by which requests name their keys.
    fn hasher(&self) -> &KeyHasher;

    fn is_replica(&self) -> bool;

    /// Whether a stop was requested.
    fn is_stopping(&self) -> bool;

    /// Whether the node has had no work for a while.
    fn is_idle(&self) -> bool;

    /// Waits until the node is no longer idle.
    fn until_work(&self) -> HostFuture<'_, ()>;

    fn rewrite(&self) -> RewriteState;

    /// What [`crate::ClosedAof::base_bytes`] says.
    fn base_bytes(&self) -> u64;

    fn report(&self, report: WriterReport);

    /// Measures the disk. The file lacks `group_bytes` that the writer has taken. `None` if there is no advice.
    fn measure_room(&self, group_bytes: u64) -> HostFuture<'_, Option<RoomAdvice>>;

    /// Creates the increment that goes on at `sealer`, after one of `old_length` bytes. The manifest names it, unless it
    /// `starts` a file that has no base yet. Calls `after_sync` after each sync.
    fn begin_increment<'a>(
        &'a self,
        sealer: Sealer,
        starts: bool,
        old_length: u64,
        after_sync: &'a (dyn Fn() + std::marker::Sync),
    ) -> HostFuture<'a, Result<(LogFile, NextIncrement), String>>;

    /// Records in the manifest that the file has ended in order at `position`.
    fn note_orderly_stop(&self, position: u64) -> HostFuture<'_, ()>;

    /// Lets the next start know that the kernel may have dropped records.
    fn note_failed_sync(&self) -> HostFuture<'_, ()>;

    /// Stops the node, so that it acknowledges nothing that may be lost.
    fn fail(&self, why: String) -> HostFuture<'_, ()>;
}

/// What the writer tells the node.
#[derive(Clone, Copy, Debug)]
pub enum WriterReport {
    /// The open increment has this length. It is 0 without one.
    Length(u64),
    /// A write has ended, with its `sync`. `is_beside_sync` if a sync runs in the background.
    Wrote { nanos: u64, has_records: bool, mode: FsyncMode, sync: Sync, is_beside_sync: bool },
    /// A sync in the background has ended.
    Synced { nanos: u64 },
    /// Writes are about to be refused, or to be allowed again.
    Refuses(bool),
    /// The disk needs a rewrite soon.
    RewriteNeeded,
    /// The increment of a running rewrite is lost.
    RewriteVoid,
}

/// How far a rewrite is.
#[derive(Clone, Copy, Debug)]
pub struct RewriteState {
    pub is_running: bool,
    /// It runs, or is about to begin.
    pub is_expected: bool,
}

/// What the free space of the disk means for the writer.
#[derive(Clone, Copy, Debug)]
pub struct RoomAdvice {
    pub free_bytes: u64,
    /// After so many more bytes the room is measured again.
    pub step_bytes: u64,
    /// The room to keep for a rewrite. 0 if there is no need, or no room.
    pub reserve_bytes: u64,
    /// One group of records can be a large part of the free space.
    pub is_small: bool,
    /// A rewrite would fit, would free room, and should not be put off.
    pub wants_rewrite: bool,
    /// Further records would soon take the room of that rewrite.
    pub is_tight: bool,
    /// The records until the next look would take that room, and no later rewrite would fit.
    pub is_last_chance: bool,
}
