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

/// What a client may expect for its next job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Standing {
    #[default]
    Usual,
    /// Its last job was long. It lets the waiters go first, or a pipeline would keep its place for ever.
    HasHadPlace,
    HasWaited,
    /// Another client has taken the place while this one waited for its shards. It may have one beyond the usual number.
    Overtaken,
    /// Its input has ended, and it waits no more.
    Leaving,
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
    /// Whether a job may begin. If not, its client must await [`JobLane::until_free`].
    #[inline]
    pub(crate) fn admits(&self, standing: &mut Standing) -> bool {
        let taken = self.taken.load(SeqCst);
        let (is_admitted, after_refusal) = match standing {
            Standing::Usual => (taken < PLACES, Standing::HasWaited),
            Standing::HasHadPlace => (taken < PLACES && self.front.try_lock().is_ok(), Standing::HasWaited),
            Standing::HasWaited => (taken < PLACES, Standing::Overtaken),
            Standing::Overtaken => (taken <= PLACES, Standing::Overtaken),
            Standing::Leaving => return true,
        };
        *standing = if is_admitted { Standing::Usual } else { after_refusal };
        is_admitted
    }

    /// Waits behind the earlier waiters until a place is free. The place is not reserved, because the job may wait long for its shards.
    pub async fn until_free(&self) {
        let _front = self.front.lock().await;
        while self.taken.load(SeqCst) >= PLACES {
            self.freed.notified().await;
        }
    }

    /// Counts a job that has begun.
    pub(crate) fn take_place(self: &Arc<Self>) -> JobPlace {
        self.taken.fetch_add(1, SeqCst);
        JobPlace(self.clone())
    }
}

impl Drop for JobPlace {
    fn drop(&mut self) {
        self.0.taken.fetch_sub(1, SeqCst);
        self.0.freed.notify_one();
    }
}
