//! The turns of long reads that run on worker threads with no shard held, such as VSIM and TS.MRANGE.
//!
//! No shard makes such reads wait for each other. Without turns, 500 clients would get 500 threads, and memory for 500 answers.

use crate::registry::shared::ClientShared;
use simurgh_kernel::sync::{OwnedSemaphorePermit, Semaphore};
use simurgh_protocol::CommandError;
use simurgh_storage::effort;
use simurgh_store::persistence::Store;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A read of up to about so many milliseconds never waits for a longer one.
const BRIEF_MS_MAX: usize = 32;

/// Nobody gets this reply.
const CLIENT_GONE: CommandError = CommandError::Text("ERR The connection is closing");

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
}

impl Readers {
    pub(crate) fn new(cores: usize) -> Self {
        let [brief, lengthy, cold] = [(); 3].map(|()| Arc::new(Semaphore::new(cores)));
        Self { brief, lengthy, cold }
    }

    /// Waits for the turn of a read. Fails if its connection is closing by then, or the node is stopping.
    pub async fn turn(&self, store: &Store, client: &ClientShared, work: ReadWork) -> Result<ReadTurn, CommandError> {
        let queue = match work {
            ReadWork::Steps(steps) if steps / BRIEF_MS_MAX < effort::long_steps() => &self.brief,
            ReadWork::Steps(_) => &self.lengthy,
            ReadWork::Cold => &self.cold,
        };
        let turn = queue.clone().acquire_owned().await.expect("a queue is never closed");
        if store.shutdown.is_asked() {
            client.kill();
        }
        if client.close_asap.load(Relaxed) { Err(CLIENT_GONE) } else { Ok(turn) }
    }
}
