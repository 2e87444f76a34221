//! Reads the part of a primary's stream that has left memory from the append-only file, and from the increments that are kept beside it.
//!
//! In a group the files hold the stream itself. Otherwise they hold its changes, and memory has the insertions between those. Only
//! groups with a valid checksum are used, and their length must match the offsets in their marks.

use super::StreamHead;
use super::subscribers::SubscriptionEnd;
use crate::log::Log;
use crate::log::observer::HostFuture;
use crate::positions::stage::AofStage;
use simurgh_cluster::replication::IncrementPlace;
use simurgh_kernel::core;
use simurgh_kernel::disk::Disk;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::aof::groups::{SealedGroups, read_groups, sealer_after, stream_in};
use simurgh_storage::aof::seal::LINE_BYTES_MAX;
use simurgh_storage::lineage::ReplicationId;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

/// The usual read. It grows until a whole group fits.
pub const WINDOW_BYTES: usize = 128 << 10;

/// Exempts so many more bytes from `maxmemory`, until it is dropped.
pub type LargeRead = Box<dyn Fn(usize) + Send + Sync>;

/// The increments of the append-only file, as the owner of their manifest knows them.
pub trait LogFiles: Sync {
    fn disk(&self) -> &dyn Disk;

    /// Where to begin a search for `offset`.
    fn place_before(&self, offset: u64) -> IncrementPlace;

    /// The path of each increment by its number, the kept ones included. `None` without a manifest.
    fn increments(&self) -> Option<BTreeMap<u64, String>>;

    /// Waits until no increment is being moved.
    fn until_settled(&self) -> HostFuture<'_, ()>;

    fn begin_large_read(&self) -> LargeRead;
}

/// Why the files do not give the next bytes.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("the append-only file no longer has its offset. Raise repl-backlog-size or repl-log-size")]
    OutOfReach,
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Ended(#[from] SubscriptionEnd),
}

/// One reader's place in the files.
pub(super) struct FileBacklog<'a> {
    log: &'a Log,
    files: &'a dyn LogFiles,
    /// The stream's current id.
    id: ReplicationId,
    /// The end of the bytes that were returned.
    pub offset: u64,
    place: IncrementPlace,
    /// `place` is exactly at `offset`, not somewhere before it.
    is_aligned: bool,
    is_verbatim: bool,
    /// Set while the last read is larger than usual, so that its buffers evict no keys.
    large_read: Option<LargeRead>,
}

impl<'a> FileBacklog<'a> {
    /// The place of history `id` after `offset`, in a stream that stands at `head`.
    pub fn open(
        log: &'a Log,
        files: &'a dyn LogFiles,
        head: &StreamHead,
        id: &ReplicationId,
        offset: u64,
        follows_ancestry: bool,
    ) -> Option<Self> {
        let verbatim_from = log.stream().verbatim_from;
        let has_insertions = || log.insertions(&head.lineage.id, offset..offset).is_some();
        if !verbatim_from.map_or_else(has_insertions, |from| from <= offset) {
            return None;
        }
        let is_verbatim = verbatim_from.is_some();
        let place = files.place_before(offset);
        let is_shared = head.has_reached(id, offset) || (follows_ancestry && log.has_token(id, offset));
        let id = head.lineage.id;
        let reader = Self { log, files, id, offset, place, is_aligned: false, is_verbatim, large_read: None };
        (is_shared && log.status().stage == AofStage::On).then_some(reader)
    }

    /// The next bytes of the stream.
    pub async fn read(&mut self) -> Result<Vec<u8>, ReadError> {
        loop {
            self.large_read = None;
            core::yield_now().await;
            let groups = self.next_groups().await?;
            let log = self.log;
            let head = log.head();
            if head.lineage.id != self.id {
                return Err(SubscriptionEnd::NewHistory.into());
            }
            let is_ours = |id, end| head.has_reached(&id, end) || (self.is_verbatim && log.has_token(&id, end));
            let mark = groups.mark.filter(|mark| mark.id().is_some_and(|id| is_ours(id, mark.offset)));
            let Some(end) = mark.map(|mark| mark.offset).filter(|&end| end > self.offset) else { continue };
            let found = self.stream_up_to(end, groups.changes);
            let (bytes, _) = found.filter(|&(_, older)| older == 0 || !self.is_aligned).ok_or(ReadError::OutOfReach)?;
            (self.offset, self.is_aligned) = (end, true);
            return Ok(bytes);
        }
    }

    /// The stream from this reader's offset to `end`, where `records` end too, and how many bytes of `records` are older.
    fn stream_up_to(&self, end: u64, mut records: Vec<u8>) -> Option<(Vec<u8>, usize)> {
        if !self.is_verbatim {
            return self.log.insertions(&self.id, self.offset..end)?.merge(&records, end);
        }
        let older = records.len().checked_sub(usize::try_from(end - self.offset).ok()?)?;
        records.drain(..older);
        Some((records, older))
    }

    async fn next_groups(&mut self) -> Result<SealedGroups, ReadError> {
        let mut has_waited = false;
        loop {
            // The manifest comes first: an increment is complete once it has a successor.
            let (path, successor) = self.locate().ok_or(ReadError::OutOfReach)?;
            let groups = match self.read_window(&path).await {
                // A rewrite has just moved the file.
                Err(ReadError::Io(error)) if error.kind() == ErrorKind::NotFound => {
                    self.files.until_settled().await;
                    let moved = self.locate().filter(|(now, _)| *now != path);
                    moved.ok_or(ReadError::OutOfReach)?;
                    continue;
                }
                read => read?,
            };
            if groups.length > 0 {
                self.place.byte += groups.length as u64;
                return Ok(groups);
            }
            if let Some(sequence) = successor {
                self.place = IncrementPlace { sequence, byte: 0 };
            } else if std::mem::replace(&mut has_waited, true) {
                return Err(ReadError::OutOfReach);
            } else {
                self.log.flush().await;
            }
        }
    }

    /// Moves past deleted increments. Returns the path of the current one, and the number of the next.
    fn locate(&mut self) -> Option<(String, Option<u64>)> {
        let mut files = self.files.increments()?.split_off(&self.place.sequence).into_iter();
        let (sequence, path) = files.next()?;
        self.place = self.place.max(IncrementPlace { sequence, byte: 0 });
        Some((path, files.next().map(|(successor, _)| successor)))
    }

    async fn read_window(&mut self, path: &str) -> Result<SealedGroups, ReadError> {
        let (seal_bytes, mut window) = (self.place.byte.min(LINE_BYTES_MAX as u64), Knob::FileWindow.or(WINDOW_BYTES));
        loop {
            let bytes = self.files.disk().read_range(path, self.place.byte - seal_bytes, window).await?;
            let (seal, rest) = bytes.split_at_checked(seal_bytes as usize).ok_or(ReadError::OutOfReach)?;
            let mut groups = read_groups(rest, sealer_after(seal));
            if self.is_verbatim {
                groups.changes = stream_in(&rest[..groups.length]);
            }
            if groups.length > 0 || bytes.len() < window || !groups.is_cut_short {
                return Ok(groups);
            }
            if window >= WINDOW_BYTES {
                let exempt = self.large_read.get_or_insert_with(|| self.files.begin_large_read());
                exempt(window);
            }
            window *= 2;
            core::yield_now().await;
        }
    }
}
