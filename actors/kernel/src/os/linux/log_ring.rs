//! A log file through io_uring: the write and the sync that must follow it are linked and submitted with one system call,
//! which also waits for them. Only these two operations are used, so that the ring is easy to reason about.
//!
//! It is not the default. The kernel hands a sync to a worker thread, so one durable append at a time took 82 µs
//! against 62 µs by plain system calls (64 bytes; 107 against 85 µs for 16 KiB; ext4 on a virtual disk, medians of 400,
//! five rounds; `examples/log_latency.rs`). Enable it only where it measures faster.
//!
//! `start` returns only after every entry has completed, so the kernel never holds the buffer longer. [`available`]
//! detects a kernel or seccomp filter that refuses io_uring.
#![allow(unsafe_code, reason = "a submission names a buffer by its address")]

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::sync::LazyLock;

use io_uring::types::{Fd, FsyncFlags};
use io_uring::{IoUring, Probe, opcode, squeue};
use rustix::io::Errno;

use crate::disk::plain::blocking_file;
use crate::disk::{Failure, RawFile, Sync};

/// A write and a sync.
const ENTRIES: u32 = 2;

const WRITE: u64 = 1;
const SYNC: u64 = 2;

/// A write's length is 32 bits wide; longer buffers go in parts.
const PART_LENGTH_MAX: usize = 1 << 30;

/// Whether this kernel lets this process use a ring with the two operations. Asked once.
pub fn available() -> bool {
    static AVAILABLE: LazyLock<bool> = LazyLock::new(|| new_queues().is_some());
    *AVAILABLE
}

/// Gives the file a ring of its own. If the system refuses, the caller gets the file back for plain system calls.
pub fn open(file: File) -> Result<Box<dyn RawFile>, File> {
    let Some(mut ring) = new_queues() else { return Err(file) };
    Ok(blocking_file(file, move |file, offset, bytes, sync| append(&mut ring, file, offset, bytes, sync)))
}

/// A ring for one file. A refusal is logged.
fn new_queues() -> Option<IoUring> {
    let warn = |error: &io::Error| {
        tracing::warn!(
            "log-io-uring: the system refuses io_uring: {error}. The append-only file uses plain system calls"
        );
    };
    probe().inspect_err(warn).ok()
}

fn probe() -> io::Result<IoUring> {
    let ring = IoUring::new(ENTRIES)?;
    let mut probe = Probe::new();
    ring.submitter().register_probe(&mut probe)?;
    let is_supported = probe.is_supported(opcode::Write::CODE) && probe.is_supported(opcode::Fsync::CODE);
    if is_supported { Ok(ring) } else { Err(io::ErrorKind::Unsupported.into()) }
}

/// The queues of a ring. Tests replace them, because a kernel splits or refuses a submission only when it is short of memory.
pub trait RingQueues {
    /// Queues entries for the next `enter`.
    ///
    /// # Safety
    /// Their buffers and files must stay valid until their completions have been taken.
    unsafe fn push(&mut self, entries: &[squeue::Entry]) -> io::Result<()>;
    /// Submits the queued entries and waits for `count` completions.
    fn enter(&mut self, count: usize) -> io::Result<()>;
    /// The number of entries that the kernel has not taken.
    fn unsubmitted(&mut self) -> usize;
    /// The user data and result of the next completion.
    fn take_completion(&mut self) -> Option<(u64, i32)>;
}

impl RingQueues for IoUring {
    unsafe fn push(&mut self, entries: &[squeue::Entry]) -> io::Result<()> {
        // SAFETY: the caller keeps the entries' buffers and files valid.
        unsafe { self.submission().push_multiple(entries) }.map_err(io::Error::other)
    }

    fn enter(&mut self, count: usize) -> io::Result<()> {
        self.submit_and_wait(count).map(drop)
    }

    fn unsubmitted(&mut self) -> usize {
        self.submission().len()
    }

    fn take_completion(&mut self) -> Option<(u64, i32)> {
        self.completion().next().map(|entry| (entry.user_data(), entry.result()))
    }
}

/// The results of one submission: a count or a negative errno, or `None` for an entry that was not submitted.
#[derive(Default)]
struct Answers {
    written: Option<i32>,
    synced: Option<i32>,
    /// The kernel took the write without the sync, which breaks their link: the sync may have run first.
    is_split: bool,
}

impl Answers {
    /// Whether the append is on the disk. `is_written` says that none of its bytes are left to write.
    fn is_durable(&self, is_written: bool) -> Result<bool, Failure> {
        match self.synced {
            // A short or failed write cancels the sync that is linked to it.
            Some(code) if code == -INTERRUPTED || code == -CANCELED && !is_written => Ok(false),
            Some(code) if code < 0 => Err(Failure::Sync(io::Error::from_raw_os_error(-code))),
            Some(_) => Ok(is_written && !self.is_split),
            None => Ok(false),
        }
    }
}

fn append(
    ring: &mut impl RingQueues,
    file: &File,
    mut offset: u64,
    mut bytes: &[u8],
    sync: Sync,
) -> Result<(), Failure> {
    loop {
        let part = &bytes[..bytes.len().min(PART_LENGTH_MAX)];
        let with_sync = sync == Sync::Data && part.len() == bytes.len();
        if part.is_empty() && !with_sync {
            return Ok(());
        }
        let answers = submit(ring, file, offset, part, with_sync).map_err(Failure::Write)?;
        let written = written_length(answers.written);
        // A failed sync outranks a failed write, which would be tried again.
        if answers.is_durable(written.as_ref().is_ok_and(|written| *written == bytes.len()))? {
            return Ok(());
        }
        let written = written?;
        bytes = &bytes[written..];
        offset += written as u64;
    }
}

/// Submits the write (unless `bytes` is empty) and the sync, and waits for both.
fn submit(ring: &mut impl RingQueues, file: &File, offset: u64, bytes: &[u8], with_sync: bool) -> io::Result<Answers> {
    let fd = Fd(file.as_raw_fd());
    let length = u32::try_from(bytes.len()).expect("a part is at most 1 GiB");
    let link = if with_sync { squeue::Flags::IO_LINK } else { squeue::Flags::empty() };
    let write = opcode::Write::new(fd, bytes.as_ptr(), length).offset(offset).build().flags(link).user_data(WRITE);
    let sync = opcode::Fsync::new(fd).flags(FsyncFlags::DATASYNC).build().user_data(SYNC);
    let entries: &[squeue::Entry] = match (bytes.is_empty(), with_sync) {
        (false, true) => &[write, sync],
        (false, false) => &[write],
        (true, _) => &[sync],
    };
    // SAFETY: `fd` is open and `bytes` borrowed for the whole of this function, and `wait_for` returns only when the
    // kernel has answered every entry (or could not have taken any), so it never reads `bytes` afterwards.
    unsafe { ring.push(entries) }?;
    wait_for(ring, entries.len())
}

/// Waits until all `count` entries are answered. Once the kernel may have taken them there is no way back, so an error
/// that does not mean "try again" ends the process: the buffer would stay shared.
fn wait_for(ring: &mut impl RingQueues, count: usize) -> io::Result<Answers> {
    let mut answers = Answers::default();
    let mut answered = 0;
    while answered < count {
        match ring.enter(count - answered) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            // The kernel lacks memory, or wants completions to be taken first.
            Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::AGAIN | Errno::BUSY)) => {
                std::thread::yield_now()
            }
            Err(error) => {
                tracing::error!(
                    "io_uring failed during a write: {error}. The server stops; restart it with log-io-uring no"
                );
                std::process::abort();
            }
        }
        answers.is_split |= (1..count).contains(&ring.unsubmitted());
        while let Some((operation, result)) = ring.take_completion() {
            answered += 1;
            match operation {
                WRITE => answers.written = Some(result),
                _ => answers.synced = Some(result),
            }
        }
    }
    Ok(answers)
}

const CANCELED: i32 = Errno::CANCELED.raw_os_error();
const INTERRUPTED: i32 = Errno::INTR.raw_os_error();

fn written_length(answer: Option<i32>) -> Result<usize, Failure> {
    match answer {
        None => Ok(0),
        Some(0) => Err(Failure::Write(io::ErrorKind::WriteZero.into())),
        Some(code) if code == -INTERRUPTED => Ok(0),
        Some(code) => usize::try_from(code).map_err(|_| Failure::Write(io::Error::from_raw_os_error(-code))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;

    /// Each `enter` fails or takes some entries, as scripted. After the script it takes all.
    #[derive(Default)]
    struct ScriptedQueues {
        script: VecDeque<Result<usize, Errno>>,
        queued: Vec<u64>,
        completed: VecDeque<u64>,
        submissions: Vec<Vec<u64>>,
    }

    impl RingQueues for ScriptedQueues {
        unsafe fn push(&mut self, entries: &[squeue::Entry]) -> io::Result<()> {
            self.queued.extend(entries.iter().map(squeue::Entry::get_user_data));
            Ok(())
        }

        fn enter(&mut self, _count: usize) -> io::Result<()> {
            let count = self.script.pop_front().unwrap_or(Ok(self.queued.len()))?;
            self.completed.extend(&self.queued[..count]);
            self.submissions.push(self.queued.drain(..count).collect());
            Ok(())
        }

        fn unsubmitted(&mut self) -> usize {
            self.queued.len()
        }

        fn take_completion(&mut self) -> Option<(u64, i32)> {
            self.completed.pop_front().map(|operation| (operation, i32::from(operation == WRITE)))
        }
    }

    /// The submissions that a durable append of one byte makes.
    fn submissions(script: &[Result<usize, Errno>]) -> Vec<Vec<u64>> {
        let mut ring = ScriptedQueues { script: script.iter().copied().collect(), ..ScriptedQueues::default() };
        append(&mut ring, &tempfile::tempfile().unwrap(), 0, b"x", Sync::Data).unwrap();
        ring.submissions
    }

    #[test]
    fn a_split_submission_is_followed_by_another_sync() {
        assert_eq!(submissions(&[Ok(1)]), [[WRITE], [SYNC], [SYNC]]);
        assert_eq!(submissions(&[Ok(1), Err(Errno::BUSY)]), [[WRITE], [SYNC], [SYNC]]);
    }

    #[test]
    fn a_submission_is_retried_after_eagain_ebusy_and_eintr() {
        assert_eq!(submissions(&[Err(Errno::AGAIN), Err(Errno::BUSY), Err(Errno::INTR)]), [[WRITE, SYNC]]);
    }

    #[test]
    fn a_sync_counts_only_if_it_was_linked_to_a_whole_write() {
        let answers = |synced, is_split| Answers { written: Some(1), synced: Some(synced), is_split };
        assert!(answers(0, false).is_durable(true).unwrap());
        assert!(!answers(0, true).is_durable(true).unwrap());
        assert!(!answers(0, false).is_durable(false).unwrap());
        assert!(!answers(-CANCELED, false).is_durable(false).unwrap());
        assert!(answers(-Errno::IO.raw_os_error(), true).is_durable(false).is_err());
    }
}
