//! The thread that frees large values, so that no request waits for that.

use super::gauge::Gauge;
use crate::stats::Stats;
use simurgh_kernel::core::Core;
use simurgh_kernel::sync::oneshot;
use simurgh_storage::Discarded;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

pub struct Reaper {
    core: Core,
    memory: Arc<Gauge>,
    stats: Arc<Stats>,
}

impl Reaper {
    pub fn start(memory: Arc<Gauge>, stats: Arc<Stats>) -> io::Result<Self> {
        Ok(Self { core: Core::start("reaper", 0)?, memory, stats })
    }

    /// Frees values that have left the keyspace.
    pub fn discard(&self, discarded: Vec<Discarded>) {
        if discarded.is_empty() {
            return;
        }
        let objects = discarded.iter().map(Discarded::objects).sum::<usize>() as u64;
        self.stats.lazyfree_pending.fetch_add(objects, Relaxed);
        let bytes = discarded.iter().map(Discarded::bytes).sum();
        self.memory.transient.add_discarded(bytes);
        let (memory, stats) = (self.memory.clone(), self.stats.clone());
        self.core.spawn(async move {
            drop(discarded);
            memory.transient.remove_discarded(bytes);
            // Whoever sees none pending must see them all as freed.
            stats.lazyfreed_objects.add(objects);
            stats.lazyfree_pending.fetch_sub(objects, Release);
        });
    }

    /// Drops anything else that is large.
    pub fn free(&self, garbage: impl Send + 'static) {
        self.core.spawn(async move { drop(garbage) });
    }

    /// The few allocations in the thread's cache are scattered, and each keeps its pages in use.
    pub fn empty_thread_cache(&self) {
        if let Some(allocator) = self.memory.allocator {
            self.core.spawn(async move { (allocator.empty_thread_cache)() });
        }
    }

    /// Waits until the discarded values are freed.
    pub async fn until_idle(&self) {
        while self.stats.lazyfree_pending.load(Acquire) > 0 {
            let (marker, dropped) = oneshot::channel::<()>();
            self.free(marker);
            let _ = dropped.await;
        }
    }
}
