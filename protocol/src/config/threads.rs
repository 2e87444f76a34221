//! How many threads serve clients.

use super::Config;

/// By default there is at most one thread for so much memory. A busy thread keeps about a sixteenth of that for itself.
const BYTES_PER_THREAD: u64 = 32 << 20;
/// Memory never lowers the default below this, so that a long command does not stop all clients.
const THREADS_MIN: usize = 2;

impl Config {
    /// `threads`, or by default one for each processor that they may use, as far as `maxmemory` and the container's limit have room.
    #[must_use]
    pub fn thread_count(&self, processors: usize, container_bytes: Option<u64>) -> usize {
        if self.threads > 0 {
            return self.threads as usize;
        }
        let listed = self.pinned_processors.as_ref().map(Vec::len).filter(|count| *count > 0);
        let chosen_bytes = Some(self.chosen_memory_bytes).filter(|bytes| *bytes > 0);
        let memory_bytes = chosen_bytes.into_iter().chain(container_bytes).min();
        let fitting = memory_bytes.map(|bytes| ((bytes / BYTES_PER_THREAD) as usize).max(THREADS_MIN));
        listed.into_iter().chain(fitting).fold(processors, usize::min)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ConfigValues;

    #[test]
    fn the_default_fits_the_processors_and_the_memory() {
        let count = |threads, processors, chosen_mebibytes: u64, container_mebibytes: Option<u64>| {
            let chosen_memory_bytes = chosen_mebibytes << 20;
            let config = Config { threads, chosen_memory_bytes, ..ConfigValues::default().config() };
            config.thread_count(processors, container_mebibytes.map(|mebibytes| mebibytes << 20))
        };
        assert_eq!(count(0, 64, 0, None), 64);
        assert_eq!(count(0, 64, 0, Some(128)), 4);
        assert_eq!(count(0, 64, 96, Some(128)), 3);
        assert_eq!(count(0, 64, 4096, Some(256)), 8);
        assert_eq!(count(0, 8, 4096, None), 8);
        assert_eq!(count(0, 64, 1, None), 2);
        assert_eq!(count(0, 1, 1, None), 1);
        assert_eq!(count(32, 64, 96, Some(128)), 32);
    }
}
