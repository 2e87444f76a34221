//! Keeps a stalled target of the text log, such as a full pipe or a hanging disk, from stopping the threads that log.
//!
//! A thread of the queue writes the lines. The caller waits for its line, so a line is in the log before a crash or a
//! reply that follows it. Once a line takes too long, nobody waits until the queue has caught up.

use crate::lock::{Lock, LockGuard, ignore_poison};
use std::io;
use std::sync::{Arc, Condvar};
use std::time::Duration;
use tracing::Level;

/// How long a caller waits for its line.
const PATIENCE: Duration = Duration::from_millis(250);
const QUEUED_BYTES_MAX: usize = 1 << 20;

type Target = Box<dyn FnMut(Level, &[u8]) + Send>;

/// The lines on their way to one target.
pub struct LogQueue {
    target: Lock<Target>,
    state: Lock<QueueState>,
    queued: Condvar,
    written: Condvar,
}

#[derive(Default)]
struct QueueState {
    has_thread: bool,
    /// A caller has waited in vain, and lines are still queued.
    is_behind: bool,
    lines: Vec<(Level, Vec<u8>)>,
    bytes: usize,
    queued_count: u64,
    written_count: u64,
    dropped_count: u64,
}

impl LogQueue {
    /// Callers write to `target` themselves until [`Self::start_thread`].
    pub fn new(target: impl FnMut(Level, &[u8]) + Send + 'static) -> Arc<Self> {
        let target: Target = Box::new(target);
        Arc::new(Self {
            target: Lock::new(target),
            state: Lock::default(),
            queued: Condvar::new(),
            written: Condvar::new(),
        })
    }

    /// Starts the thread that writes. A process that goes to the background does that first, because it loses its threads.
    pub fn start_thread(self: &Arc<Self>) -> io::Result<()> {
        let queue = self.clone();
        std::thread::Builder::new().name("text-log".into()).spawn(move || queue.write_for_ever())?;
        self.state.lock().has_thread = true;
        Ok(())
    }

    /// Adds a line. It is dropped and counted if the target is stalled and the queue is full.
    pub fn push(&self, level: Level, line: &[u8]) {
        let mut state = self.state.lock();
        if !state.has_thread {
            drop(state);
            return self.target.lock()(level, line);
        }
        if state.is_behind && state.bytes >= QUEUED_BYTES_MAX {
            state.dropped_count += 1;
            return;
        }
        state.lines.push((level, line.to_vec()));
        state.bytes += line.len();
        state.queued_count += 1;
        self.queued.notify_one();
        if !state.is_behind {
            self.wait_until_written(state, PATIENCE);
        }
    }

    /// Waits up to `patience` for the lines that are queued now.
    pub fn flush(&self, patience: Duration) {
        self.wait_until_written(self.state.lock(), patience);
    }

    fn wait_until_written(&self, state: LockGuard<'_, QueueState>, patience: Duration) {
        let wanted = state.queued_count;
        let (mut state, outcome) = state.wait(|state| {
            ignore_poison(self.written.wait_timeout_while(state, patience, |it| it.written_count < wanted))
        });
        state.is_behind |= outcome.timed_out();
    }

    fn write_for_ever(&self) {
        loop {
            let (lines, dropped) = self.take_lines();
            // Lines are dropped only while the queue is behind, so this thread does not wait for its own line.
            if dropped > 0 {
                tracing::warn!("{dropped} lines of the log were dropped; check the disk or the program that takes it");
            }
            for (level, line) in &lines {
                self.target.lock()(*level, line);
            }
            let mut state = self.state.lock();
            state.written_count += lines.len() as u64;
            state.is_behind &= !state.lines.is_empty();
            self.written.notify_all();
        }
    }

    /// Waits for lines. Returns them, and how many were dropped behind them.
    fn take_lines(&self) -> (Vec<(Level, Vec<u8>)>, u64) {
        let wait =
            |state| (ignore_poison(self.queued.wait_while(state, |it: &mut QueueState| it.lines.is_empty())), ());
        let (mut state, ()) = self.state.lock().wait(wait);
        state.bytes = 0;
        (std::mem::take(&mut state.lines), std::mem::take(&mut state.dropped_count))
    }
}
