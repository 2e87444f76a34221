//! The disk interface. [`Disk`] has the rare operations: list, rename, read. [`LogFile`] has the frequent one: append a
//! buffer and sync it in one submission. The buffer is returned, so appends do not allocate.
//!
//! There are three implementations: [`PlainDisk`] (system calls), the same with `uring` for its log files, and the
//! simulator's, which loses power. All pass [`conformance`].
//!
//! What a crash may undo, and so what callers must do:
//!
//! | done | survives power loss once |
//! | --- | --- |
//! | bytes appended | an append with [`Sync::Data`] succeeded after them |
//! | a file created, renamed or unlinked | [`Disk::sync_directory`] of its directory succeeded |
//!
//! Paths are relative to the disk's root, with `/` between parts.

use std::any::Any;
use std::io;
use std::pin::Pin;

pub mod conformance;
mod log_file;
#[cfg(not(madsim))]
pub(crate) mod plain;
mod reserve;
pub mod transfer;

pub use log_file::{Done, Failure, LogFile, RawFile, Sync, SyncHandle};
#[cfg(not(madsim))]
pub use plain::PlainDisk;
pub use reserve::Reserve;

/// The future of a disk operation. Boxing is acceptable on these cold paths.
pub type Operation<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Holds a directory for one node, until dropped.
#[derive(Debug)]
pub struct DirectoryLock(Box<dyn Any + Send + std::marker::Sync>);

impl DirectoryLock {
    /// Wraps whatever releases the lock when dropped.
    pub fn new(held: impl Any + Send + std::marker::Sync) -> Self {
        Self(Box::new(held))
    }

    /// A second descriptor of a real disk's lock. The folder stays locked while any process has one open.
    pub fn duplicate(&self) -> io::Result<std::fs::File> {
        self.0.downcast_ref::<std::fs::File>().ok_or(io::ErrorKind::Unsupported)?.try_clone()
    }
}

/// Directories and files. Production does these on the calling thread: they belong to start-up, to shutting down and to the
/// log writer's own core. On a thread that serves clients, reading and deleting move to another thread.
pub trait Disk: Send + std::marker::Sync {
    /// The whole of a file.
    fn read<'a>(&'a self, path: &'a str) -> Operation<'a, Vec<u8>>;

    /// At most `length` bytes from `offset`; fewer only where the file ends.
    fn read_range<'a>(&'a self, path: &'a str, offset: u64, length: usize) -> Operation<'a, Vec<u8>>;

    /// Says that a file will not be read soon, so that its synced bytes leave the page cache. They would count in a container's
    /// usage, and push out the cache of other programs. This is only a hint, so a failure is not reported.
    fn drop_cached<'a>(&'a self, _path: &'a str) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        Box::pin(std::future::ready(()))
    }

    /// A file's length.
    fn length<'a>(&'a self, path: &'a str) -> Operation<'a, u64>;

    /// When a file was last written, in nanoseconds of Unix time, or 0 if this disk cannot tell.
    fn modified_ns<'a>(&'a self, _path: &'a str) -> Operation<'a, u64> {
        Box::pin(std::future::ready(Ok(0)))
    }

    /// The room that is left on the file system of a directory, if this disk can tell.
    fn free_bytes<'a>(&'a self, _directory: &'a str) -> Operation<'a, u64> {
        Box::pin(std::future::ready(Err(io::ErrorKind::Unsupported.into())))
    }

    /// The names in a directory, sorted.
    fn list<'a>(&'a self, directory: &'a str) -> Operation<'a, Vec<String>>;

    /// Opens a new, empty file for appending, replacing any existing file. The name is durable once the directory is synced.
    fn create<'a>(&'a self, path: &'a str) -> Operation<'a, LogFile>;

    /// Opens a file that exists for appending at its end.
    fn append<'a>(&'a self, path: &'a str) -> Operation<'a, LogFile>;

    /// Cuts (or extends with zeros) a file and makes that durable.
    fn truncate<'a>(&'a self, path: &'a str, length: u64) -> Operation<'a, ()>;

    /// Moves a file over another name in one step, which a crash either undoes or does not. Durable once the directory
    /// is synced (both, when they differ).
    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> Operation<'a, ()>;

    /// Gives a file the mode of one that it replaces under another name, if this disk has modes. [`Disk::rename`] does so itself.
    fn inherit_mode(&self, _path: &str, _replaced: &str) {}

    /// Removes a name. Durable once the directory is synced.
    fn unlink<'a>(&'a self, path: &'a str) -> Operation<'a, ()>;

    /// Makes the names in a directory durable.
    fn sync_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, ()>;

    /// Durably creates a directory and its parents, unless they exist.
    fn create_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, ()>;

    /// Takes a directory for one node alone; fails with [`io::ErrorKind::WouldBlock`] while another holds it.
    fn lock_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, DirectoryLock>;
}
