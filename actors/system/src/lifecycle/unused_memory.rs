//! Gives unused memory back to the system when the data has settled, and when the node falls idle.
//!
//! A thread's cache in the allocator shrinks only while the thread allocates, and freed pages wait ten seconds or more for a new use.
//! Idleness alone would not do, because a node that replicates or is read never falls idle.

use simurgh_kernel::{blocking, core};
use simurgh_node::Node;
use std::sync::atomic::Ordering::Relaxed;

/// The data has settled when nothing has changed or moved it for so long.
const SETTLED_NS: u64 = 2_000_000_000;
/// For so long it is worth looking for holes. That outlasts the rest behind an earlier walk.
const JUST_SETTLED_NS: u64 = 15_000_000_000;

#[derive(Debug, Default)]
pub(super) struct UnusedMemory {
    /// The counts of changes and of frees in the background at the last round, and when they last differed from those before.
    counts: (u64, u64),
    changed_ns: u64,
    is_settled: bool,
    is_idle: bool,
    /// The threads have been asked to empty their caches.
    is_uncached: bool,
}

impl UnusedMemory {
    pub fn has_just_settled(&self, now_ns: u64) -> bool {
        self.is_settled && !self.is_uncached && now_ns - self.changed_ns < JUST_SETTLED_NS
    }

    /// Takes one step in each round of the timer, so the caches are empty when the pages go.
    pub fn give_back(&mut self, node: &Node, now_ns: u64) {
        let memory = node.store().memory();
        let Some(allocator) = memory.allocator else { return };
        let counts = (node.stats().changes.get(), memory.background_frees.load(Relaxed));
        if std::mem::replace(&mut self.counts, counts) != counts || node.store().loading().is_loading() {
            self.changed_ns = now_ns;
        }
        let (is_settled, is_idle) = (now_ns - self.changed_ns >= SETTLED_NS, node.store().idleness().is_idle());
        let rest_begins = (is_settled && !self.is_settled) || (is_idle && !self.is_idle);
        (self.is_settled, self.is_idle) = (is_settled, is_idle);
        if std::mem::replace(&mut self.is_uncached, rest_begins) && (is_settled || is_idle) {
            // Gigabytes take long to return, and the timer's thread also accepts connections.
            let memory = memory.clone();
            core::spawn(blocking::run(move || memory.purge()));
        }
        if rest_begins {
            (allocator.empty_thread_cache)();
            node.store().reaper().empty_thread_cache();
            for core in node.cores().get().unwrap_or_default() {
                core.spawn(async move { (allocator.empty_thread_cache)() });
            }
        }
    }
}
