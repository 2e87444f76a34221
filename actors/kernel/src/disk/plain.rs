//! The real disk by plain system calls, on the calling thread. A thread that serves clients leaves reading and deleting
//! to another one.
//!
//! A durable append is a write and an `fdatasync`. `RWF_DSYNC` would save a call, but its error does not show which
//! half failed, and only a failed write may be retried.
#![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

use std::fs::{self, File, OpenOptions};
use std::future::ready;
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::task::{Context, Poll};

use rustix::io::Errno;

use super::log_file::{Done, Failure, LogFile, RawFile, Sync};
use super::{DirectoryLock, Disk, Operation, transfer};
use crate::os::{files, log_ring};
use crate::{blocking, file_mode};

/// A default ACL of the folder would replace the umask, but it cannot add to these.
const FILE_MODE: u32 = 0o660;
const FOLDER_MODE: u32 = 0o770;

/// A directory of the real file system as a disk's root.
#[derive(Debug, Clone)]
pub struct PlainDisk {
    root: PathBuf,
    ring: bool,
}

impl PlainDisk {
    /// A disk whose paths are relative to `root`.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into(), ring: false }
    }

    /// A disk that appends through io_uring, if the kernel allows it. A refusal is logged.
    pub fn with_ring(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into(), ring: log_ring::available() }
    }

    fn at(&self, path: &str) -> PathBuf {
        self.root.join(path)
    }

    /// An operation that a link to a replica makes on a core.
    fn aside<T: Send + 'static>(
        &self,
        path: &str,
        call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Operation<'static, T> {
        let path = self.at(path);
        Box::pin(blocking::run_if_serving(move || call(&path)))
    }

    fn open(&self, path: &str, fresh: bool) -> io::Result<LogFile> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(fresh)
            .truncate(fresh)
            .mode(FILE_MODE)
            .open(self.at(path))?;
        let length = file.metadata()?.len();
        let on_ring = if self.ring { log_ring::open(file) } else { Err(file) };
        let raw = on_ring.unwrap_or_else(|file| blocking_file(file, append_by_calls));
        Ok(LogFile::new(raw, length))
    }
}

fn done<'a, T: Send + 'a>(result: io::Result<T>) -> Operation<'a, T> {
    Box::pin(ready(result))
}

/// Allocates no more than the file holds, whatever `length` is.
fn read_range(path: &Path, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let there = usize::try_from(file.metadata()?.len().saturating_sub(offset)).unwrap_or(usize::MAX);
    transfer::read_all(offset, length.min(there), |bytes, offset| file.read_at(bytes, offset))
}

fn list(directory: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort_unstable();
    Ok(names)
}

fn sync_directory(directory: &Path) -> io::Result<()> {
    // The root may be "", which means here.
    let directory = if directory.as_os_str().is_empty() { Path::new(".") } else { directory };
    match File::open(directory)?.sync_all() {
        // Some file systems cannot sync a folder at all. Redis goes on there, too.
        Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::INVAL | Errno::BADF)) => Ok(()),
        result => result,
    }
}

/// Creates from the top down, syncing the parent of each new one, because a directory's name lives in its parent.
fn create_directory(directory: &Path) -> io::Result<()> {
    if directory.as_os_str().is_empty() || directory.is_dir() {
        return Ok(());
    }
    let parent = directory.parent().unwrap_or(Path::new(""));
    create_directory(parent)?;
    match fs::DirBuilder::new().mode(FOLDER_MODE).create(directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        Ok(()) | Err(_) => sync_directory(parent),
    }
}

fn has_no_locks(error: &io::Error) -> bool {
    let refusals = [Errno::NOLCK, Errno::NOSYS, Errno::NOTSUP, Errno::OPNOTSUPP, Errno::BADF];
    Errno::from_io_error(error).is_some_and(|code| refusals.contains(&code))
}

fn lock_directory(directory: &Path) -> io::Result<DirectoryLock> {
    let held = File::open(directory)?;
    let folder = directory.display();
    match held.try_lock().map_err(io::Error::from) {
        Ok(()) if files::may_be_shared(directory) => tracing::warn!(
            "{folder} is on a network or FUSE file system, where its lock may hold on this host only. Make sure that no \
             server on another host uses it"
        ),
        Err(error) if has_no_locks(&error) => {
            tracing::warn!("{folder} cannot be locked: {error}. Make sure that no other server uses it");
        }
        result => result?,
    }
    Ok(DirectoryLock::new(held))
}

impl Disk for PlainDisk {
    fn read<'a>(&'a self, path: &'a str) -> Operation<'a, Vec<u8>> {
        self.read_range(path, 0, usize::MAX)
    }

    fn read_range<'a>(&'a self, path: &'a str, offset: u64, length: usize) -> Operation<'a, Vec<u8>> {
        self.aside(path, move |path| read_range(path, offset, length))
    }

    fn drop_cached<'a>(&'a self, path: &'a str) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        Box::pin(async move { drop(self.aside(path, files::drop_cached).await) })
    }

    fn length<'a>(&'a self, path: &'a str) -> Operation<'a, u64> {
        // `dbfilename` may be empty, and then does not stand for the folder.
        if path.is_empty() {
            return done(Err(io::ErrorKind::NotFound.into()));
        }
        self.aside(path, |path| fs::metadata(path).map(|found| found.len()))
    }

    fn modified_ns<'a>(&'a self, path: &'a str) -> Operation<'a, u64> {
        self.aside(path, |path| {
            let since_1970 = fs::metadata(path)?.modified()?.duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
            Ok(u64::try_from(since_1970.as_nanos()).unwrap_or(u64::MAX))
        })
    }

    fn free_bytes<'a>(&'a self, directory: &'a str) -> Operation<'a, u64> {
        self.aside(directory, |path| {
            let space = rustix::fs::statvfs(path)?;
            Ok(space.f_bavail.saturating_mul(space.f_frsize))
        })
    }

    fn list<'a>(&'a self, directory: &'a str) -> Operation<'a, Vec<String>> {
        done(list(&self.at(directory)))
    }

    fn create<'a>(&'a self, path: &'a str) -> Operation<'a, LogFile> {
        done(self.open(path, true))
    }

    fn append<'a>(&'a self, path: &'a str) -> Operation<'a, LogFile> {
        done(self.open(path, false))
    }

    fn truncate<'a>(&'a self, path: &'a str, length: u64) -> Operation<'a, ()> {
        done(OpenOptions::new().write(true).open(self.at(path)).and_then(|file| {
            file.set_len(length)?;
            file.sync_all()
        }))
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str) -> Operation<'a, ()> {
        file_mode::inherit(&self.at(from), &self.at(to));
        done(fs::rename(self.at(from), self.at(to)))
    }

    fn unlink<'a>(&'a self, path: &'a str) -> Operation<'a, ()> {
        self.aside(path, |path| fs::remove_file(path))
    }

    fn sync_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, ()> {
        done(sync_directory(&self.at(directory)))
    }

    fn create_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, ()> {
        // Another server may have left the folder open. The root is the operator's.
        if !directory.is_empty() {
            file_mode::close_to_others(&self.at(directory));
        }
        done(create_directory(&self.at(directory)))
    }

    fn inherit_mode(&self, path: &str, replaced: &str) {
        file_mode::inherit(&self.at(path), &self.at(replaced));
    }

    fn lock_directory<'a>(&'a self, directory: &'a str) -> Operation<'a, DirectoryLock> {
        done(lock_directory(&self.at(directory)))
    }
}

fn append_by_calls(file: &File, offset: u64, bytes: &[u8], sync: Sync) -> Result<(), Failure> {
    transfer::write_all(bytes, offset, |bytes, offset| file.write_at(bytes, offset)).map_err(Failure::Write)?;
    match sync {
        Sync::Data => file.sync_data().map_err(Failure::Sync),
        Sync::No => Ok(()),
    }
}

/// A log file that `append` writes at an offset and syncs. Everything is done when `start` returns.
pub(crate) fn blocking_file(
    file: File,
    append: impl FnMut(&File, u64, &[u8], Sync) -> Result<(), Failure> + Send + 'static,
) -> Box<dyn RawFile> {
    Box::new(BlockingFile { file, append, done: None })
}

struct BlockingFile<Append> {
    file: File,
    append: Append,
    done: Option<Done>,
}

impl<Append: FnMut(&File, u64, &[u8], Sync) -> Result<(), Failure> + Send> RawFile for BlockingFile<Append> {
    fn start(&mut self, offset: u64, buffer: Vec<u8>, sync: Sync) {
        let result = (self.append)(&self.file, offset, &buffer, sync);
        self.done = Some(Done { result, buffer });
    }

    fn poll_done(&mut self, _cx: &mut Context<'_>) -> Poll<Done> {
        Poll::Ready(self.done.take().expect("a write was started"))
    }

    fn set_length(&mut self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    /// The second handle never has a ring.
    fn duplicate(&self) -> io::Result<Box<dyn RawFile>> {
        Ok(blocking_file(self.file.try_clone()?, append_by_calls))
    }
}
