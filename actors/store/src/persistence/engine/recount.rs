//! Reads the old heads of keys that were overwritten without a read, with no shard held. That makes the counts of keys exact again.

use super::StorageEngine;
use crate::persistence::Store;
use crate::persistence::snapshotter::SnapshotHandles;
use crate::shard::{ShardMailbox, ShardMessage};
use simurgh_kernel::{blocking, time};
use simurgh_storage::residence::UNREAD_KEYS_MAX;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The pause while keys are overwritten, and while none is.
const BUSY_PAUSE: Duration = Duration::from_millis(20);
const IDLE_PAUSE: Duration = Duration::from_millis(100);
/// INFO and the metrics wait no longer for a slow disk, and then count some keys twice.
const FIGURES_PATIENCE: Duration = Duration::from_millis(500);

/// While this lives, requests read their keys before they overwrite them. So counts that are exact stay so.
#[derive(Debug)]
pub struct ExactCounts(Arc<AtomicU64>);

impl Drop for ExactCounts {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl StorageEngine {
    /// Whether a request that only overwrites its keys need not wait for them.
    #[inline]
    pub fn takes_unread_keys(&self) -> bool {
        self.tier.unread_keys.load(Relaxed) < UNREAD_KEYS_MAX && self.exact_counters.load(Relaxed) == 0
    }

    /// Whether some keys may count twice.
    pub fn has_unread_keys(&self) -> bool {
        self.tier.unread_keys.load(Relaxed) > 0
    }

    /// Settles the unread keys for someone who is about to count. A key whose read fails is left for that count to report.
    pub async fn make_counts_exact(&self, store: &Store) -> ExactCounts {
        self.exact_counters.fetch_add(1, Relaxed);
        let exact = ExactCounts(self.exact_counters.clone());
        recount(&store.shards, self).await;
        exact
    }
}

impl Store {
    /// As [`StorageEngine::make_counts_exact`], for figures that must not wait long.
    pub async fn prepare_figures(&self) -> Option<ExactCounts> {
        time::timeout(FIGURES_PATIENCE, self.engine.as_ref()?.make_counts_exact(self)).await.ok()
    }
}

/// Settles the keys that are unread now.
pub(super) async fn recount(mailbox: &ShardMailbox, engine: &StorageEngine) {
    if !engine.has_unread_keys() {
        return;
    }
    let mut unread = Vec::new();
    mailbox.ask_all(ShardMessage::ListUnread(&mut unread)).await;
    let (mut shards, keys): (Vec<_>, Vec<_>) = unread.into_iter().unzip();
    shards.dedup();
    let (tier, view) = (engine.tier.clone(), engine.tier.view());
    // Failures are counted, and reported by the checkpoint.
    let _ = blocking::read(move || keys.iter().try_for_each(|key| key.read(&tier, &*view))).await;
    mailbox.ask(&shards, ShardMessage::SettleRead).await;
}

/// Keeps the unread keys few. It is not the checkpointer's work, because a checkpoint may take seconds.
pub(super) async fn recount_regularly(handles: Arc<SnapshotHandles>) {
    let Some(engine) = &handles.engine else { return };
    while !handles.is_stopping() {
        let pause = if engine.has_unread_keys() { BUSY_PAUSE } else { IDLE_PAUSE };
        recount(&handles.shards, engine).await;
        handles.idleness.pause(pause).await;
    }
}
