//! What the system's scheduler knows: how long a thread has run and waited, and how long the processors were idle.
//!
//! The figures come from `/proc`. Without it, and in the simulator, there are none.

/// The times of one thread since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThreadTimes {
    /// On a processor.
    pub running_ns: u64,
    /// Ready to run, while other threads had the processor.
    pub waiting_ns: u64,
}

#[cfg(not(madsim))]
pub(crate) use real::ThreadClock;
#[cfg(not(madsim))]
pub use real::idle_ns;

/// Simulated machines have no processors.
#[cfg(madsim)]
#[must_use]
pub fn idle_ns() -> Option<u64> {
    None
}

#[cfg(not(madsim))]
mod real {
    #![allow(clippy::disallowed_methods, reason = "this is the seam that the ban points to")]

    use super::ThreadTimes;
    use rustix::thread::{CpuSet, gettid, sched_getaffinity};

    /// `/proc/stat` counts hundredths of a second.
    const NS_PER_TICK: u64 = 10_000_000;

    /// Reads the times of one thread, from any thread.
    #[derive(Debug)]
    pub(crate) struct ThreadClock {
        path: String,
    }

    impl ThreadClock {
        pub fn of_this_thread() -> Self {
            Self { path: format!("/proc/self/task/{}/schedstat", gettid().as_raw_nonzero()) }
        }

        pub fn read(&self) -> Option<ThreadTimes> {
            let text = std::fs::read_to_string(&self.path).ok()?;
            let mut numbers = text.split(' ').map_while(|word| word.parse().ok());
            Some(ThreadTimes { running_ns: numbers.next()?, waiting_ns: numbers.next()? })
        }
    }

    /// The idle time of all processors that the caller may use, since the system's start.
    #[must_use]
    pub fn idle_ns() -> Option<u64> {
        let allowed = sched_getaffinity(None).ok()?;
        let text = std::fs::read_to_string("/proc/stat").ok()?;
        let processors = text.lines().filter_map(idle_ticks);
        let usable = processors.filter(|(number, _)| *number < CpuSet::MAX_CPU && allowed.is_set(*number));
        usable.map(|(_, ticks)| ticks.saturating_mul(NS_PER_TICK)).reduce(u64::saturating_add)
    }

    /// The number and the idle time in the line of one processor. Time in which it waits for a disk is idle too.
    fn idle_ticks(line: &str) -> Option<(usize, u64)> {
        let mut words = line.strip_prefix("cpu")?.split(' ');
        let number = words.next()?.parse().ok()?;
        let idle: u64 = words.nth(3)?.parse().ok()?;
        Some((number, idle.saturating_add(words.next()?.parse().ok()?)))
    }

    #[test]
    fn only_the_lines_of_single_processors_count() {
        assert_eq!(idle_ticks("cpu12 1 2 3 400 50 6 7 8 0 0"), Some((12, 450)));
        assert_eq!(idle_ticks("cpu  1 2 3 400 50 6 7 8 0 0"), None);
        assert_eq!(idle_ticks("ctxt 5"), None);
    }
}
