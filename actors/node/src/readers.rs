//! The turns of long reads that run on worker threads with no shard held, such as VSIM and TS.MRANGE.
//!
//! No shard makes such reads wait for each other. Without turns, 500 clients would get 500 threads, and memory for 500 answers.

use simurgh_kernel::sync::{OwnedSemaphorePermit, Semaphore};
use simurgh_storage::effort;
use std::sync::Arc;

/// A read of up to about so many milliseconds never waits for a longer one.
const BRIEF_MS_MAX: usize = 32;

/// The right to run one read.
pub type ReadTurn = OwnedSemaphorePermit;

/// What a read has to do.
#[derive(Clone, Copy)]
pub enum ReadWork {
    /// It computes for about so many steps.
    Steps(usize),
    /// It also waits for the disk, which must not delay the others.
    Cold,
}

/// Each queue runs one read for each core.
pub struct Readers {
    brief: Arc<Semaphore>,
    lengthy: Arc<Semaphore>,
    cold: Arc<Semaphore>,
    cores: usize,
}

impl Readers {
    pub(crate) fn new(cores: usize) -> Self {
        let [brief, lengthy, cold] = [(); 3].map(|()| Arc::new(Semaphore::new(cores)));
        Self { brief, lengthy, cold, cores }
    }

    fn queue(&self, work: ReadWork) -> Arc<Semaphore> {
        match work {
            ReadWork::Steps(steps) if steps / BRIEF_MS_MAX < effort::long_steps() => self.brief.clone(),
            ReadWork::Steps(_) => self.lengthy.clone(),
            ReadWork::Cold => self.cold.clone(),
        }
    }

    /// Waits for the turn of a read.
    pub fn turn(&self, work: ReadWork) -> impl Future<Output = ReadTurn> + use<> {
        let queue = self.queue(work);
        async move { queue.acquire_owned().await.expect("a queue is never closed") }
    }

    /// The same if that needs no waiting.
    pub fn try_turn(&self, work: ReadWork) -> Option<ReadTurn> {
        self.queue(work).try_acquire_owned().ok()
    }

    /// Whether a read has a turn.
    pub fn is_busy(&self) -> bool {
        [&self.brief, &self.lengthy, &self.cold].iter().any(|queue| queue.available_permits() < self.cores)
    }
}
