//! The Pub/Sub messages that wait to be sent to other nodes of the cluster (`group/relay.rs`).

use bytes::Bytes;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::Notify;
use simurgh_log::Embargo;
use std::sync::Arc;

/// A message, and who gets it.
#[derive(Debug)]
pub struct OutgoingMessage {
    pub frame: Bytes,
    /// The nodes of the other groups get it.
    pub is_for_others: bool,
    /// The other nodes of this group get it, because it is not in the change stream.
    pub is_for_own: bool,
    /// What it waits for, and the epoch of the role in which it was published.
    pub embargo: Option<(Arc<Embargo>, u64)>,
}

/// A queue with a limit in bytes, and one reader.
#[derive(Debug)]
pub struct RelayQueue<T> {
    waiting: Lock<(Vec<T>, usize)>,
    filled: Notify,
}

impl<T> Default for RelayQueue<T> {
    fn default() -> Self {
        Self { waiting: Lock::new((Vec::new(), 0)), filled: Notify::new() }
    }
}

impl<T> RelayQueue<T> {
    /// What may wait unless `cluster-link-sendbuf-limit` is set.
    const BYTES_MAX: usize = 256 << 20;

    /// Returns false, and drops the item, if `bytes_max` or more wait already. 0 is the usual limit.
    pub fn push(&self, item: T, bytes: usize, bytes_max: usize) -> bool {
        let (items, waiting_bytes) = &mut *self.waiting.lock();
        let has_room = *waiting_bytes < if bytes_max == 0 { Self::BYTES_MAX } else { bytes_max };
        if has_room {
            items.push(item);
            *waiting_bytes += bytes + size_of::<T>();
            self.filled.notify_one();
        }
        has_room
    }

    /// Takes all items, once there is one. Nothing is lost if the future is dropped.
    pub async fn take(&self) -> Vec<T> {
        loop {
            let (items, _) = std::mem::take(&mut *self.waiting.lock());
            if !items.is_empty() {
                return items;
            }
            self.filled.notified().await;
        }
    }
}
