//! Makes jemalloc the allocator of the process, and gives the node its figures and controls.

use simurgh_jemalloc::control::{self, empty_thread_cache, purge, read_size, report, use_arena};
use simurgh_jemalloc::{Jemalloc, prepare_move, set_moving};
use simurgh_system::{Allocator, AllocatorFigures};

#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// The allocator as the node uses it.
pub const HOOKS: Allocator =
    Allocator { page_bytes, figures, report, purge, prepare_move, set_moving, empty_thread_cache, use_arena };

/// Lets an idle server give freed memory back. The thread does not start with the allocator, because it would not survive `daemonize`.
pub fn start_background_thread() {
    if let Err(error) = control::start_background_thread() {
        tracing::warn!(
            "cannot start the allocator's background thread: {error}. Use MEMORY PURGE to give freed memory back"
        );
    }
}

fn page_bytes() -> usize {
    read_size(c"approximate_stats.active")
}

fn figures() -> AllocatorFigures {
    control::refresh_statistics();
    // jemalloc counts the threads' caches as allocated. Evicting a key fills them, and would seem to free nothing.
    // Arena 4096 stands for all arenas.
    let cached = read_size(c"stats.arenas.4096.tcache_bytes");
    AllocatorFigures {
        allocated: read_size(c"stats.allocated").saturating_sub(cached),
        cached,
        active: read_size(c"stats.active"),
        resident: read_size(c"stats.resident"),
        muzzy: 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freed_memory_counts_as_cached() {
        drop(std::hint::black_box(vec![1_u8; 4096]));
        assert!(figures().cached > 0);
    }

    #[test]
    fn jemalloc_has_read_our_settings() {
        assert!(report().contains("opt.narenas: 2\n"));
    }
}
