//! A file that is only appended to, and the rules that every disk shares:
//!
//! - *A failed sync poisons the file.* The kernel may have marked unwritten pages clean, so the next sync could succeed
//!   without them (fsyncgate, PostgreSQL 2018). A poisoned file accepts no more writes, and callers must not retry.
//! - *A failed write is undone.* The file is truncated to its previous end, or poisoned if that fails.
//! - *Room.* An append may write padding that later appends overwrite, because a sync is cheaper if the file does not grow.
//! - *One append at a time.* The caller gets its buffer back: empty after a success, or with the unwritten bytes after
//!   a failure.

use std::io;
use std::task::{Context, Poll, ready};

/// Whether an append must be durable before it is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sync {
    /// The append reaches the kernel. It survives a kill, but not a power loss.
    No,
    /// This append and all earlier ones survive a power loss.
    Data,
}

/// Which half of an append failed.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The write failed. None of its bytes are in the file, unless the file is now poisoned.
    #[error("write: {0}")]
    Write(io::Error),
    /// The sync failed, so the bytes may or may not be durable. The file is poisoned.
    #[error("sync: {0}")]
    Sync(io::Error),
    /// Refused because of an earlier failure.
    #[error("refused after an earlier failure: {0}")]
    Poisoned(String),
}

/// A finished append.
#[derive(Debug)]
pub struct Done {
    /// The result of the append.
    pub result: Result<(), Failure>,
    /// The buffer: cleared when it was appended, otherwise with its bytes, so that they can be written again.
    /// A [`RawFile`] returns it as it was handed in.
    pub buffer: Vec<u8>,
}

/// A disk's file: a positioned write that completes or fails, with an optional sync.
pub trait RawFile: Send {
    /// Begins to write all of `buffer` at `offset`, then to sync when asked. Short writes and EINTR are continued inside.
    fn start(&mut self, offset: u64, buffer: Vec<u8>, sync: Sync);

    /// Ready when the started write has finished.
    fn poll_done(&mut self, cx: &mut Context<'_>) -> Poll<Done>;

    /// Cuts the file (or extends it with zeros). Not durable by itself.
    fn set_length(&mut self, length: u64) -> io::Result<()>;

    /// A second handle of the same file, if this disk has such.
    fn duplicate(&self) -> io::Result<Box<dyn RawFile>> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// Syncs a [`LogFile`] from another thread while appends go on. The caller runs no other sync of that file meanwhile, and gives the
/// file up if this one fails.
#[derive(Debug)]
pub struct SyncHandle(LogFile);

impl SyncHandle {
    /// Makes everything durable that was appended before this call.
    pub async fn sync(mut self) -> Result<(), Failure> {
        // Not through `append`, which would cut the file back after a failure.
        self.0.raw.start(0, Vec::new(), Sync::Data);
        std::future::poll_fn(|cx| self.0.raw.poll_done(cx)).await.result
    }
}

/// An append-only file. See the module for its rules.
pub struct LogFile {
    raw: Box<dyn RawFile>,
    /// Where the next append goes.
    length: u64,
    /// How far the file reaches, with the room behind that.
    extent: u64,
    in_flight: Option<InFlight>,
    poison: Option<String>,
    /// The file has changed since its last successful sync, or has not been synced since it was opened.
    unsynced: bool,
    /// The buffer of an append that was refused.
    refused: Option<Vec<u8>>,
}

/// The file's state after the running append succeeds.
#[derive(Debug, Clone, Copy)]
struct InFlight {
    length: u64,
    extent: u64,
    /// How much of the buffer is room.
    room: usize,
    /// Whether all of the file is on the disk then.
    sync: Sync,
}

impl std::fmt::Debug for LogFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogFile")
            .field("length", &self.length)
            .field("extent", &self.extent)
            .field("in_flight", &self.in_flight)
            .field("poison", &self.poison)
            .finish_non_exhaustive()
    }
}

impl LogFile {
    /// For disks: an open file that is `length` bytes long.
    pub fn new(raw: Box<dyn RawFile>, length: u64) -> Self {
        Self { raw, length, extent: length, in_flight: None, poison: None, unsynced: true, refused: None }
    }

    /// How long the file is, without an append under way.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// The file's length including room.
    pub fn extent(&self) -> u64 {
        self.extent
    }

    /// Whether an append or a truncation has not been synced yet.
    pub fn needs_sync(&self) -> bool {
        self.unsynced && self.poison.is_none()
    }

    /// A handle for one sync beside the appends.
    pub fn sync_handle(&self) -> io::Result<SyncHandle> {
        if self.poison.is_some() {
            return Err(io::Error::other(self.refusal()));
        }
        Ok(SyncHandle(Self::new(self.raw.duplicate()?, self.length)))
    }

    /// Why appends are refused, if they are.
    pub fn poison(&self) -> Option<&str> {
        self.poison.as_deref()
    }

    /// Begins to append `buffer`; an empty one with [`Sync::Data`] only syncs.
    ///
    /// # Panics
    /// When an append is under way: its buffer has not been handed back.
    pub fn start(&mut self, buffer: Vec<u8>, sync: Sync) {
        self.start_at(self.length, buffer, 0, sync);
    }

    /// Begins to write `buffer` at `offset`, its last `room` bytes as room.
    fn start_at(&mut self, offset: u64, buffer: Vec<u8>, room: usize, sync: Sync) {
        assert!(self.in_flight.is_none(), "one append at a time");
        let end = offset + buffer.len() as u64;
        let (length, extent) = (self.length.max(end - room as u64), self.extent.max(end));
        self.in_flight = Some(InFlight { length, extent, room, sync });
        if self.poison.is_some() {
            self.refused = Some(buffer);
        } else {
            self.raw.start(offset, buffer, sync);
        }
    }

    /// Ready when the append under way is done.
    ///
    /// # Panics
    /// When none is.
    pub fn poll_done(&mut self, cx: &mut Context<'_>) -> Poll<Done> {
        let InFlight { length, extent, room, sync } = self.in_flight.expect("an append is under way");
        let Done { mut result, mut buffer } = match self.refused.take() {
            Some(buffer) => Done { result: Err(self.refusal()), buffer },
            None => ready!(self.raw.poll_done(cx)),
        };
        self.in_flight = None;
        match &mut result {
            Ok(()) => {
                (self.length, self.extent) = (length, extent);
                self.unsynced = sync == Sync::No;
                buffer.clear();
            }
            Err(Failure::Write(error)) => self.cut_back(error),
            Err(Failure::Sync(error)) => {
                (self.length, self.extent) = (length, extent);
                self.poison = Some(format!("sync: {error}"));
            }
            Err(Failure::Poisoned(_)) => {}
        }
        buffer.truncate(buffer.len().saturating_sub(room));
        Poll::Ready(Done { result, buffer })
    }

    /// Appends and waits. The future must be driven to its end.
    pub async fn append(&mut self, buffer: Vec<u8>, sync: Sync) -> Done {
        self.append_with_room(buffer, 0, sync).await
    }

    /// Writes all of `buffer`, but its last `room` bytes are padding that the next append overwrites.
    pub async fn append_with_room(&mut self, buffer: Vec<u8>, room: usize, sync: Sync) -> Done {
        self.start_at(self.length, buffer, room, sync);
        std::future::poll_fn(|cx| self.poll_done(cx)).await
    }

    /// Writes existing bytes at `offset` again, so that the next sync covers them. Recovery needs this, because bytes
    /// from an earlier process may be readable without being on the disk.
    ///
    /// # Panics
    /// When the file does not reach so far.
    pub async fn rewrite(&mut self, offset: u64, bytes: Vec<u8>) -> Done {
        assert!(offset + bytes.len() as u64 <= self.length, "a rewrite stays within the file");
        self.start_at(offset, bytes, 0, Sync::No);
        std::future::poll_fn(|cx| self.poll_done(cx)).await
    }

    /// Cuts the file to `length`. Not durable until the next sync.
    pub fn set_length(&mut self, length: u64) -> Result<(), Failure> {
        assert!(self.in_flight.is_none(), "one operation at a time");
        if self.poison.is_some() {
            return Err(self.refusal());
        }
        self.raw.set_length(length).map_err(Failure::Write)?;
        (self.length, self.extent, self.unsynced) = (length, length, true);
        Ok(())
    }

    /// Cuts off the room, if there is any. Not durable until the next sync.
    pub fn cut_room(&mut self) -> Result<(), Failure> {
        if self.extent == self.length { Ok(()) } else { self.set_length(self.length) }
    }

    fn cut_back(&mut self, write_error: &io::Error) {
        (self.extent, self.unsynced) = (self.length, true);
        if let Err(error) = self.raw.set_length(self.length) {
            self.poison = Some(format!("write: {write_error}; and cutting the file back: {error}"));
        }
    }

    fn refusal(&self) -> Failure {
        Failure::Poisoned(self.poison.clone().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Lock;
    use std::collections::VecDeque;
    use std::sync::Arc;

    /// A file that fails by script and records its calls.
    #[derive(Default)]
    struct Scripted {
        failures: VecDeque<Option<Failure>>,
        truncation_fails: bool,
        noted: Arc<Lock<Vec<String>>>,
        done: Option<Done>,
    }

    impl RawFile for Scripted {
        fn start(&mut self, offset: u64, buffer: Vec<u8>, sync: Sync) {
            self.noted.lock().push(format!("write {} at {offset} {sync:?}", buffer.len()));
            let result = self.failures.pop_front().flatten().map_or(Ok(()), Err);
            self.done = Some(Done { result, buffer });
        }

        fn poll_done(&mut self, _cx: &mut Context<'_>) -> Poll<Done> {
            Poll::Ready(self.done.take().expect("something was started"))
        }

        fn set_length(&mut self, length: u64) -> io::Result<()> {
            self.noted.lock().push(format!("cut to {length}"));
            if self.truncation_fails { Err(io::ErrorKind::Other.into()) } else { Ok(()) }
        }
    }

    fn file(failures: Vec<Option<Failure>>, truncation_fails: bool) -> (LogFile, Arc<Lock<Vec<String>>>) {
        let noted = Arc::default();
        let raw = Scripted { failures: failures.into(), truncation_fails, noted: Arc::clone(&noted), done: None };
        (LogFile::new(Box::new(raw), 100), noted)
    }

    fn append(file: &mut LogFile, sync: Sync) -> Result<(), Failure> {
        let mut buffer = Vec::with_capacity(32);
        buffer.extend_from_slice(b"0123456789");
        file.start(buffer, sync);
        let Poll::Ready(done) = file.poll_done(&mut Context::from_waker(std::task::Waker::noop())) else {
            panic!("the scripted file is always done")
        };
        let expected: &[u8] = if done.result.is_ok() { b"" } else { b"0123456789" };
        assert_eq!(done.buffer, expected, "cleared unless it must be written again");
        assert!(done.buffer.capacity() >= 32, "the buffer comes back with its room");
        done.result
    }

    /// D3: after a failed sync the data may be gone from the page cache, so no later sync may vouch for it.
    #[test]
    fn d3_a_failed_sync_poisons_the_file() {
        let (mut log, noted) = file(vec![Some(Failure::Sync(io::ErrorKind::Other.into()))], false);
        assert!(matches!(append(&mut log, Sync::Data), Err(Failure::Sync(_))));
        assert!(log.poison().is_some());
        assert!(matches!(append(&mut log, Sync::Data), Err(Failure::Poisoned(_))));
        assert!(matches!(append(&mut log, Sync::No), Err(Failure::Poisoned(_))));
        assert!(matches!(log.set_length(0), Err(Failure::Poisoned(_))));
        assert_eq!(*noted.lock(), ["write 10 at 100 Data"], "nothing reaches a poisoned file");
    }

    /// D4, D6: a full disk leaves no half record, and the file serves again when there is room.
    #[test]
    fn d4_a_failed_write_is_cut_back() {
        let (mut log, noted) = file(vec![None, Some(Failure::Write(io::ErrorKind::StorageFull.into()))], false);
        append(&mut log, Sync::No).unwrap();
        assert!(matches!(append(&mut log, Sync::No), Err(Failure::Write(_))));
        assert_eq!(log.length(), 110);
        append(&mut log, Sync::Data).unwrap();
        assert_eq!(*noted.lock(), ["write 10 at 100 No", "write 10 at 110 No", "cut to 110", "write 10 at 110 Data"]);
        assert_eq!(log.length(), 120);
    }

    /// The next append goes over the room, wherever that was laid out, and a failed one leaves none.
    #[test]
    fn room_is_written_over_and_cut_off() {
        let full = || Some(Failure::Write(io::ErrorKind::StorageFull.into()));
        let (mut log, noted) = file(vec![None, None, full()], false);
        let append = |log: &mut LogFile, room: usize| {
            let mut future = std::pin::pin!(log.append_with_room(b"0123456789".to_vec(), room, Sync::Data));
            let Poll::Ready(done) = future.as_mut().poll(&mut Context::from_waker(std::task::Waker::noop())) else {
                panic!("the scripted file is always done")
            };
            done
        };
        assert!(append(&mut log, 6).result.is_ok());
        assert_eq!((log.length(), log.extent()), (104, 110));
        assert!(append(&mut log, 0).result.is_ok());
        assert_eq!((log.length(), log.extent()), (114, 114));
        assert_eq!(append(&mut log, 3).buffer, b"0123456", "what is to be written again");
        assert_eq!((log.length(), log.extent()), (114, 114));
        assert!(append(&mut log, 3).result.is_ok());
        log.cut_room().unwrap();
        log.cut_room().unwrap();
        assert_eq!((log.length(), log.extent()), (121, 121));
        let writes = ["write 10 at 100 Data", "write 10 at 104 Data", "write 10 at 114 Data", "cut to 114"];
        assert_eq!(*noted.lock(), [&writes[..], &["write 10 at 114 Data", "cut to 121"]].concat());
    }

    /// D7: a file must be synced before the next increment follows it.
    #[test]
    fn d7_what_was_written_or_cut_since_the_last_sync_needs_another() {
        let full = || Some(Failure::Write(io::ErrorKind::StorageFull.into()));
        let (mut log, _) = file(vec![None, None, full(), None, None, full(), None, full()], false);
        assert!(log.needs_sync(), "another life may have left it so");
        append(&mut log, Sync::Data).unwrap();
        assert!(!log.needs_sync());
        append(&mut log, Sync::No).unwrap();
        assert!(log.needs_sync(), "written");
        append(&mut log, Sync::Data).unwrap_err();
        assert!(log.needs_sync(), "nothing of it was synced");
        append(&mut log, Sync::Data).unwrap();
        log.set_length(110).unwrap();
        assert!(log.needs_sync(), "cut");
        append(&mut log, Sync::Data).unwrap();
        append(&mut log, Sync::No).unwrap_err();
        assert!(log.needs_sync(), "cut back");
        append(&mut log, Sync::Data).unwrap();
        assert!(!log.needs_sync());
    }

    #[test]
    fn a_failed_write_that_cannot_be_cut_back_poisons() {
        let (mut log, _) = file(vec![Some(Failure::Write(io::ErrorKind::StorageFull.into()))], true);
        assert!(matches!(append(&mut log, Sync::No), Err(Failure::Write(_))));
        assert!(matches!(append(&mut log, Sync::No), Err(Failure::Poisoned(_))));
    }

    #[test]
    #[should_panic(expected = "one append at a time")]
    fn a_second_start_is_a_mistake() {
        let (mut log, _) = file(vec![], false);
        log.start(vec![1], Sync::No);
        log.start(vec![2], Sync::No);
    }
}
