//! The records that Redis has appended to a file of ours, after a move back.
//!
//! They run by Redis's rules. The start then seals them like our own, so it first writes their marks into the file. That changes
//! only the letter case of names, and can be repeated after a crash.

use super::{PIECE, RecoveryError, disk_error, write_error};
use simurgh_kernel::disk::Disk;
use simurgh_storage::Author;
use simurgh_storage::aof::replay::{AofEnd, Replay, ReplayOptions};

/// The mark of a record lies within so many bytes of its beginning.
const HEAD_BYTES: usize = 64;

/// The end of one file.
#[derive(Default)]
pub(crate) struct Appended {
    options: ReplayOptions,
    length: u64,
    /// Whether we had sealed all our records. Otherwise the end may be a write of ours that a crash has torn.
    was_left: bool,
    /// Where the last seal ends, once that matters.
    start: Option<u64>,
    /// Where the records with a mark begin.
    marked: Vec<u64>,
}

impl Appended {
    pub(super) fn new(options: ReplayOptions, length: u64, was_left: bool) -> Self {
        Self { options, length, was_left, ..Self::default() }
    }

    /// Whether a record that may be appended is so. A very large group of ours is handed out before its seal too.
    pub(super) async fn covers(&mut self, disk: &dyn Disk, path: &str, offset: u64) -> Result<bool, RecoveryError> {
        if self.was_left && self.start.is_none() {
            self.start = self.read_through(disk, path).await?.own_end();
        }
        Ok(self.start.is_some_and(|start| offset >= start))
    }

    pub(super) fn note_mark(&mut self, offset: u64) {
        self.marked.extend(self.start.filter(|start| offset >= *start).map(|_| offset));
    }

    /// Writes the marks into a file that has been cut at its `end`, and corrects the checksum there.
    pub(crate) async fn write_marks(
        mut self,
        disk: &dyn Disk,
        path: &str,
        end: &mut AofEnd,
    ) -> Result<(), RecoveryError> {
        if self.marked.is_empty() {
            return Ok(());
        }
        let mut file = disk.append(path).await.map_err(disk_error(path))?;
        let mut rest = &self.marked[..];
        while let Some(&first) = rest.first() {
            let (near, later) = rest.split_at(rest.partition_point(|offset| offset - first < PIECE as u64));
            let mut piece = disk.read_range(path, first, PIECE + HEAD_BYTES).await.map_err(disk_error(path))?;
            for offset in near {
                Author::SomeRedis.mark_record(piece.get_mut((offset - first) as usize..).unwrap_or_default());
            }
            file.rewrite(first, piece).await.result.map_err(write_error(path))?;
            rest = later;
        }
        self.length = end.keep;
        let marked_end = self.read_through(disk, path).await?.finish();
        end.sealer = marked_end.map_err(|error| RecoveryError::Log { path: path.to_owned(), error })?.sealer;
        Ok(())
    }

    /// Reads the file without running it.
    async fn read_through(&self, disk: &dyn Disk, path: &str) -> Result<Replay, RecoveryError> {
        let mut replay = Replay::new(self.options.clone());
        for offset in (self.options.offset..self.length).step_by(PIECE) {
            let wanted = (self.length - offset).min(PIECE as u64) as usize;
            replay.feed(&disk.read_range(path, offset, wanted).await.map_err(disk_error(path))?);
            while replay.next_record().map_err(|error| RecoveryError::Log { path: path.to_owned(), error })?.is_some() {
            }
        }
        Ok(replay)
    }
}
