//! Bounds the long scripts and the long commands that run at the same time.
//!
//! Each has a Lua heap or a result of its own, and more of them than there are processors would finish no sooner. So the clients of a
//! core have two places for each kind. While both are taken, further requests of that kind wait with no shard held. That includes
//! short scripts, because a script shows its length only by running.

use crate::registry::shared::ClientShared;
use simurgh_kernel::sync::{Mutex, Notify};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

/// With one place, a single long job would stop all others.
const PLACES: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobKind {
    /// A script that has outlasted its first slice.
    Script,
    /// A command or transaction on a worker.
    Command,
}

/// The lanes of all cores.
#[derive(Debug)]
pub struct LongJobs(Box<[[Arc<JobLane>; 2]]>);

/// The places of one kind on one core.
#[derive(Debug, Default)]
pub struct JobLane {
    taken: AtomicUsize,
    /// The waiters get this in the order in which they came.
    front: Mutex<()>,
    freed: Notify,
}

/// A job's place, until it is dropped.
#[derive(Debug)]
pub(crate) struct JobPlace(Arc<JobLane>);

impl LongJobs {
    pub(crate) fn new(cores: usize) -> Self {
        Self((0..cores).map(|_| Default::default()).collect())
    }

    /// The lane for a job of this client.
    #[inline]
    pub fn lane(&self, client: &ClientShared, kind: JobKind) -> &Arc<JobLane> {
        &self.0[client.core()][kind as usize]
    }
}

impl JobLane {
    #[inline]
    pub(crate) fn is_full(&self) -> bool {
        self.taken.load(SeqCst) >= PLACES
    }

    /// Waits behind the earlier waiters until a place is free. The place is not reserved, because the job may wait long for its shards.
    pub async fn until_free(&self) {
        let _front = self.front.lock().await;
        while self.is_full() {
            self.freed.notified().await;
        }
    }

    /// Counts a job that has begun.
    pub(crate) fn take_place(self: &Arc<Self>) -> JobPlace {
        self.taken.fetch_add(1, SeqCst);
        JobPlace(self.clone())
    }

    pub(crate) fn has_waiters(&self) -> bool {
        self.front.try_lock().is_err()
    }
}

impl Drop for JobPlace {
    fn drop(&mut self) {
        self.0.taken.fetch_sub(1, SeqCst);
        self.0.freed.notify_one();
    }
}
