//! The interface to the allocator of the process, which the binary provides.

/// The allocator's statistics.
#[derive(Clone, Copy, Debug, Default)]
#[expect(missing_docs, reason = "the names that INFO and MEMORY STATS give")]
pub struct AllocatorFigures {
    /// What the process has allocated and not freed.
    pub allocated: usize,
    /// Free memory that threads keep for their next allocations.
    pub cached: usize,
    pub active: usize,
    pub resident: usize,
    pub muzzy: usize,
}

impl AllocatorFigures {
    /// What the allocator has handed to threads. As in Redis, fragmentation is measured against this.
    #[must_use]
    pub fn handed_out(&self) -> usize {
        self.allocated + self.cached
    }
}

/// The allocator of the process.
#[derive(Clone, Copy, Debug)]
pub struct Allocator {
    /// Bytes of the pages in use. This is cheap, but only its changes have a meaning.
    pub page_bytes: fn() -> usize,
    /// Reads the statistics.
    pub figures: fn() -> AllocatorFigures,
    /// The allocator's full report, as text.
    pub report: fn() -> String,
    /// Gives unused memory back to the system.
    pub purge: fn(),
    /// Whether the allocation around this address lies in a page that should be emptied. If so, the calling thread's next
    /// allocations fill the holes beside it.
    pub prepare_move: fn(*const u8) -> bool,
    /// Begins or ends a series of such moves in the calling thread.
    pub set_moving: fn(bool),
    /// Empties the calling thread's cache of free memory.
    pub empty_thread_cache: fn(),
    /// Gives the calling thread the arena of the core with this number.
    pub use_arena: fn(usize),
}
