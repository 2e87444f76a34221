//! The one reader of the stream from an offset. Replicas, members and migrations read through it, and so do backups,
//! which attach as replicas.
//!
//! ```text
//! offset   ... in the files only ...|... in the backlog in memory ...|
//!               `read_files`               `poll_read`              head
//! ```

use super::StreamHead;
use super::file_backlog::{FileBacklog, LogFiles, ReadError};
use super::fork::BytesBeforeCut;
use super::subscribers::{Subscription, SubscriptionEnd};
use crate::log::Log;
use simurgh_storage::lineage::ReplicationId;
use std::task::{Poll, Waker};

/// Where a reader may begin.
#[derive(Clone, Copy)]
pub enum Sources<'a> {
    Memory,
    Files(&'a dyn LogFiles),
    /// In the bytes that were kept at a cut of the log, then in memory, and else in the files.
    All(&'a dyn LogFiles),
}

enum Source<'a> {
    Memory(Subscription<'a>),
    Files(Box<FileBacklog<'a>>),
}

/// One reader of the stream. While it is in memory, the backlog keeps what it lacks.
pub struct StreamReader<'a> {
    log: &'a Log,
    source: Source<'a>,
    /// Where the stream stood when the reader began, or when it reached memory.
    pub head: StreamHead,
    /// The bytes that precede the first read, if the reader began before a cut of the log.
    pub before_cut: Vec<u8>,
}

/// Where the stream stood at a read from memory.
#[derive(Clone, Copy, Debug)]
pub struct ReadEnd {
    /// A position of the append-only file that covers the records which were read.
    pub position: u64,
    /// The head, with the position that makes its offset durable too.
    pub marked_head: StreamHead,
}

impl Log {
    /// A reader of the bytes after `offset`, if history `id` is this stream's up to there. With `follows_ancestry`, `id`
    /// may be any earlier id, and not only the last one.
    ///
    /// Only the first read from the files shows whether they still reach that far back.
    pub fn read_from<'a>(
        &'a self,
        id: &ReplicationId,
        offset: u64,
        follows_ancestry: bool,
        sources: Sources<'a>,
    ) -> Option<StreamReader<'a>> {
        match sources {
            Sources::Memory => self.subscribe(id, offset, follows_ancestry).map(StreamReader::in_memory),
            Sources::Files(files) => {
                let head = self.head();
                let backlog = FileBacklog::open(self, files, &head, id, offset, follows_ancestry)?;
                Some(StreamReader { log: self, source: Source::Files(Box::new(backlog)), head, before_cut: Vec::new() })
            }
            Sources::All(files) => {
                let kept = self.before_cut(id, offset);
                let kept = kept.unwrap_or(BytesBeforeCut { id: *id, end: offset, bytes: Vec::new() });
                let read = |sources| self.read_from(&kept.id, kept.end, follows_ancestry, sources);
                let reader = read(Sources::Memory).or_else(|| read(Sources::Files(files)))?;
                Some(StreamReader { before_cut: kept.bytes, ..reader })
            }
        }
    }

    /// A reader of the bytes that follow a snapshot which is cut now, at an offset above 0 unless `allows_zero`. All shards
    /// are held.
    pub fn read_after_snapshot(&self, allows_zero: bool) -> StreamReader<'_> {
        StreamReader::in_memory(self.subscribe_at_cut(allows_zero))
    }
}

impl<'a> StreamReader<'a> {
    fn in_memory(subscription: Subscription<'a>) -> Self {
        let Subscription { log, head, .. } = subscription;
        Self { log, source: Source::Memory(subscription), head, before_cut: Vec::new() }
    }

    pub fn is_in_files(&self) -> bool {
        matches!(self.source, Source::Files(_))
    }

    /// The next bytes from the files. There are none for a reader that is in memory.
    pub async fn read_files(&mut self) -> Result<Vec<u8>, ReadError> {
        match &mut self.source {
            Source::Files(files) => files.read().await,
            Source::Memory(_) => Ok(Vec::new()),
        }
    }

    /// Leaves the files if the backlog in memory has the rest. Returns whether the reader is in memory.
    pub fn reach_memory(&mut self) -> Result<bool, SubscriptionEnd> {
        let Source::Files(files) = &self.source else { return Ok(true) };
        let id = self.head.lineage.id;
        let Some(subscription) = self.log.subscribe(&id, files.offset, false) else { return Ok(false) };
        if subscription.head.lineage.id != id {
            return Err(SubscriptionEnd::NewHistory);
        }
        *self = Self::in_memory(subscription);
        Ok(true)
    }

    /// Replaces `out` with the next bytes. The reader must be in memory.
    pub fn poll_read(&self, waker: &Waker, out: &mut Vec<u8>) -> Poll<Result<ReadEnd, SubscriptionEnd>> {
        let Source::Memory(subscription) = &self.source else { panic!("a reader leaves the files before it waits") };
        let mut state = self.log.state();
        let read = state.subscribers.poll_read(subscription.number, waker, out);
        read.map_ok(|()| ReadEnd { position: state.head.file_position, marked_head: state.marked_head() })
    }

    /// The offset up to which it has read.
    pub fn offset(&self) -> Result<u64, SubscriptionEnd> {
        match &self.source {
            Source::Memory(subscription) => self.log.state().subscribers.offset_of(subscription.number),
            Source::Files(files) => Ok(files.offset),
        }
    }

    /// The bytes in memory that it has not read yet. A reader of the files needs none.
    pub fn behind(&self) -> Result<u64, SubscriptionEnd> {
        let Source::Memory(subscription) = &self.source else { return Ok(0) };
        let state = self.log.state();
        Ok(state.head.offset - state.subscribers.offset_of(subscription.number)?)
    }
}
