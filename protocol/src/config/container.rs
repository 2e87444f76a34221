//! What a container's limit of memory means for `maxmemory`.

/// What a process needs beside its data, and beside what its threads need.
const PROCESS_BYTES: u64 = 16 << 20;
/// Each thread that serves clients has an arena and a cache in the allocator.
const THREAD_BYTES: u64 = 2 << 20;

/// The memory of a server in a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContainerMemory {
    /// Beyond this, the kernel kills the process.
    pub limit_bytes: u64,
    /// The `maxmemory` that leaves room for what it does not count, such as buffers.
    pub room_bytes: u64,
    /// With a larger `maxmemory`, the data alone would reach the limit.
    pub most_bytes: u64,
}

impl ContainerMemory {
    /// For a server in which so many threads serve clients.
    #[must_use]
    pub fn new(limit_bytes: u64, threads: usize) -> Self {
        let beside_threads = limit_bytes.saturating_sub(PROCESS_BYTES + THREAD_BYTES * threads as u64);
        // The allocator keeps about an eighth more resident than is in use.
        let most_bytes = (beside_threads / 8 * 7).max(limit_bytes / 4);
        Self { limit_bytes, room_bytes: most_bytes.min(limit_bytes / 4 * 3), most_bytes }
    }

    /// The most that the allocator's pages may take. Holes in them that no key fills count against `maxmemory` beyond this.
    #[must_use]
    pub fn page_bytes_max(self) -> u64 {
        self.most_bytes + self.most_bytes / 10
    }

    /// With more in the allocator's pages, the kernel may act at any moment.
    #[must_use]
    pub fn brink_bytes(self) -> u64 {
        self.limit_bytes.saturating_sub(PROCESS_BYTES.max(self.limit_bytes / 32)).max(self.page_bytes_max())
    }

    /// So much fits beside the most data. A request, or all clients, may always take it.
    #[must_use]
    pub fn spare_bytes(self) -> u64 {
        (self.limit_bytes - self.most_bytes) / 3
    }

    /// What replication may keep beside the data: a stream for a slow replica, or the old data during a full sync. The data may fill the
    /// room, and half of the rest is for other buffers.
    #[must_use]
    pub fn replication_bytes(self) -> u64 {
        (self.limit_bytes - self.room_bytes) / 2
    }

    /// The limit in force under this `maxmemory`. A chosen value stands, unless the kernel would act first.
    #[must_use]
    pub fn bound(self, max_memory_bytes: u64) -> u64 {
        if max_memory_bytes == 0 { self.room_bytes } else { max_memory_bytes.min(self.most_bytes) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_room_is_three_quarters_and_less_for_many_threads() {
        let mebibytes = |limit: u64, threads| ContainerMemory::new(limit << 20, threads).room_bytes >> 20;
        assert_eq!(mebibytes(4096, 64), 3072);
        assert_eq!([2, 16, 64].map(|threads| mebibytes(128, threads)), [94, 70, 32]);
    }

    #[test]
    fn a_chosen_maxmemory_stands_as_far_as_its_data_fits() {
        let container = ContainerMemory { limit_bytes: 100, room_bytes: 75, most_bytes: 85 };
        assert_eq!([0, 1, 80, 99, 500].map(|chosen| container.bound(chosen)), [75, 1, 80, 85, 85]);
    }
}
