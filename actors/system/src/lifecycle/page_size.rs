//! Keeps a small server, and one in a container, on small pages.
//!
//! Memory on huge pages becomes resident two megabytes at a time, in each arena of the allocator. That is nothing beside a large
//! keyspace, which is read much faster from them, but it can double a small one.

use simurgh_kernel::huge_pages::SmallPages;
use simurgh_node::Node;

/// Huge pages begin once this much memory is in use.
const HUGE_FROM_BYTES: usize = 16 << 20;
/// Under a `maxmemory` of up to this size they never begin.
const SMALL_LIMIT_BYTES: u64 = 64 << 20;

#[derive(Debug, Default)]
pub(super) struct PageSize(Option<SmallPages>);

impl PageSize {
    /// Applies to the memory that is first touched from now on.
    pub fn choose(&mut self, node: &Node) {
        let Some(allocator) = node.store.memory.allocator else { return };
        let live = node.configuration.current();
        let is_small = (1..=SMALL_LIMIT_BYTES).contains(&live.config.max_memory_bytes);
        // The kernel counts a whole huge page against a container, and the allocator knows only of its used part.
        let is_limited = is_small || live.settings.container.is_some();
        if is_limited || (allocator.page_bytes)() < HUGE_FROM_BYTES {
            self.0.get_or_insert_with(SmallPages::begin);
        } else {
            self.0 = None;
        }
    }
}
