//! Gives the memory that an idle node does not use back to the system.
//!
//! A thread's cache in the allocator shrinks only while the thread allocates, and freed pages wait ten seconds for a new use.

use simurgh_kernel::{blocking, core};
use simurgh_node::Node;

/// How far the node has come since it last had work.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum UnusedMemory {
    #[default]
    Kept,
    /// The threads have been asked to empty their caches.
    Uncached,
    Returned,
}

impl UnusedMemory {
    /// Takes one step in each round of the timer, so the caches are empty when the pages go.
    pub fn give_back(&mut self, node: &Node) {
        let Some(allocator) = node.store().memory().allocator else { return };
        *self = match *self {
            Self::Kept | Self::Uncached | Self::Returned if !node.store().idleness().is_idle() => Self::Kept,
            Self::Kept => {
                (allocator.empty_thread_cache)();
                for core in node.cores().get().unwrap_or_default() {
                    core.spawn(async move { (allocator.empty_thread_cache)() });
                }
                Self::Uncached
            }
            Self::Uncached => {
                // Gigabytes take long to return, and the timer's thread also accepts connections.
                let memory = node.store().memory().clone();
                core::spawn(blocking::run(move || memory.purge()));
                Self::Returned
            }
            Self::Returned => Self::Returned,
        };
    }
}
