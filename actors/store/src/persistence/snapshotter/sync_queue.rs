//! The replicas that wait for `repl-diskless-sync-delay`, and the snapshot that they then share.

use super::{SnapshotError, SnapshotOutcome};
use simurgh_cluster::replication::FieldExpirySupport;
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_kernel::sync::{self, mpsc, oneshot};
use simurgh_log::StreamHead;
use simurgh_storage::snapshot::SnapshotPlan;
use std::sync::Arc;

/// A snapshot under way for replicas. It is cancelled when the last of them drops it.
pub struct SyncSnapshot {
    pub head: StreamHead,
    pub plan: Arc<SnapshotPlan>,
    ended: sync::Mutex<(oneshot::Receiver<SnapshotOutcome>, Option<SnapshotOutcome>)>,
}

impl SyncSnapshot {
    pub fn new(head: StreamHead, plan: Arc<SnapshotPlan>, ended: oneshot::Receiver<SnapshotOutcome>) -> Arc<Self> {
        Arc::new(Self { head, plan, ended: sync::Mutex::new((ended, None)) })
    }

    pub async fn outcome(&self) -> SnapshotOutcome {
        match &mut *self.ended.lock().await {
            (_, Some(outcome)) => outcome.clone(),
            (ended, outcome) => outcome.insert(ended.await.unwrap_or(Err(SnapshotError::Cancelled))).clone(),
        }
    }
}

impl Drop for SyncSnapshot {
    fn drop(&mut self) {
        self.plan.cancel();
    }
}

/// One replica's copy of a snapshot.
pub struct SnapshotShare {
    pub snapshot: Arc<SyncSnapshot>,
    pub pieces: mpsc::Receiver<Vec<u8>>,
}

struct QueuedReplica {
    support: FieldExpirySupport,
    share: oneshot::Sender<SnapshotShare>,
}

/// The waiting replicas. A replica leaves by dropping its receiver.
#[derive(Default)]
pub struct SyncQueue(Lock<Vec<QueuedReplica>>);

impl SyncQueue {
    fn replicas(&self) -> LockGuard<'_, Vec<QueuedReplica>> {
        let mut replicas = self.0.lock();
        replicas.retain(|replica| !replica.share.is_closed());
        replicas
    }

    pub fn join(&self, support: FieldExpirySupport) -> oneshot::Receiver<SnapshotShare> {
        let (share, receiver) = oneshot::channel();
        self.replicas().push(QueuedReplica { support, share });
        receiver
    }

    pub fn count(&self) -> u64 {
        self.replicas().len() as u64
    }

    /// Removes the replicas that read the same form of snapshot.
    pub fn take(&self, support: FieldExpirySupport) -> Vec<oneshot::Sender<SnapshotShare>> {
        self.replicas().extract_if(.., |replica| replica.support == support).map(|replica| replica.share).collect()
    }
}
