//! Decides when the heap gets huge pages.
//!
//! A large keyspace is filled and read much faster in them, but they take memory in two ways. Memory becomes resident two megabytes at a time,
//! in each arena of the allocator, which can double a small keyspace. And Linux's `khugepaged` fills every such range again in which
//! one page is in use, without the allocator's knowing. So huge pages are for a heap that is large, and has given little back.

use simurgh_kernel::huge_pages::SmallPages;
use simurgh_kernel::process;
use simurgh_node::Node;
use simurgh_protocol::config::{ConfigKey, ConfigValues};

/// Huge pages begin once this much memory is in use for each core. Its arena then wastes at most a sixteenth of that.
const HUGE_FROM_BYTES_PER_CORE: usize = 32 << 20;
/// With many cores they begin here at the latest.
const HUGE_FROM_BYTES_MAX: usize = 256 << 20;
/// The allocator has so many arenas with one core too.
const ARENAS_MIN: usize = 2;
/// They end when so large a share of the heap has been freed, or is resident without being in use.
const SLACK_SHARE: usize = 16;
/// What is resident beside the allocator's pages anyway, such as stacks.
const OTHER_BYTES: usize = 16 << 20;

/// Whether these settings forbid huge pages. The kernel counts a whole one against a container, and the allocator knows only of its
/// used part.
#[must_use]
pub fn forbids_huge_pages(settings: &ConfigValues) -> bool {
    settings.on(ConfigKey::DisableThp) || settings.container.is_some()
}

fn huge_from_bytes(cores: usize) -> usize {
    (cores.max(ARENAS_MIN) * HUGE_FROM_BYTES_PER_CORE).min(HUGE_FROM_BYTES_MAX)
}

#[derive(Debug, Default)]
pub(super) struct PageSize {
    small_pages: Option<SmallPages>,
    /// The most that was in use since the heap was last small.
    peak_bytes: usize,
}

impl PageSize {
    /// Applies to the memory that is first touched from now on.
    pub fn choose(&mut self, node: &Node) {
        let Some(allocator) = node.store().memory().allocator else { return };
        let is_forbidden = forbids_huge_pages(&node.configuration().current().settings);
        let resident_bytes = || process::anonymous_bytes() as usize;
        if !is_forbidden && self.is_large_and_dense(node.process().cores, (allocator.page_bytes)(), resident_bytes) {
            self.small_pages = None;
        } else {
            self.small_pages.get_or_insert_with(SmallPages::begin);
        }
    }

    /// The peak shows freed memory before the kernel has filled any. It misses memory that one arena frees while another grows, which
    /// the resident bytes show.
    fn is_large_and_dense(&mut self, cores: usize, used_bytes: usize, resident_bytes: impl FnOnce() -> usize) -> bool {
        if used_bytes < huge_from_bytes(cores) {
            self.peak_bytes = 0;
            return false;
        }
        self.peak_bytes = self.peak_bytes.max(used_bytes);
        let bytes_max = used_bytes + used_bytes / SLACK_SHARE;
        self.peak_bytes <= bytes_max && resident_bytes() <= bytes_max + OTHER_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn huge_pages_are_for_a_large_heap_that_has_given_little_back() {
        let mut size = PageSize::default();
        let mut is_huge = |used: usize, resident: usize| size.is_large_and_dense(8, used << 20, || resident << 20);
        assert!(!is_huge(255, 255));
        assert!(is_huge(1000, 1030));
        assert!(!is_huge(1000, 1100), "the kernel has filled too much");
        assert!(is_huge(950, 980));
        assert!(!is_huge(900, 900), "a tenth is freed");
        assert!(is_huge(990, 1000), "it is in use again");
        assert!(!is_huge(10, 10));
        assert!(is_huge(300, 310), "new data after a flush");
    }

    #[test]
    fn few_cores_get_huge_pages_earlier() {
        assert_eq!([1, 2, 4, 64].map(|cores| huge_from_bytes(cores) >> 20), [64, 64, 128, 256]);
    }
}
