//! A small histogram of durations with fixed bounds, for events that are rarer than requests.

use crate::stats::Counter;

const BUCKETS: usize = 23;

/// 1, 2.5 and 5 in each decade from a microsecond to ten seconds, and a last bucket without a bound.
const BOUNDS_NS: [u64; BUCKETS] = {
    let (mut bounds, mut index) = ([u64::MAX; BUCKETS], 0);
    while index < BUCKETS - 1 {
        bounds[index] = [1000, 2500, 5000][index % 3] * 10u64.pow(index as u32 / 3);
        index += 1;
    }
    bounds
};

#[derive(Debug, Default)]
pub struct DurationHistogram {
    counts: [Counter; BUCKETS],
    sum_ns: Counter,
}

impl DurationHistogram {
    pub fn add(&self, nanos: u64) {
        self.counts[BOUNDS_NS.partition_point(|&bound| bound < nanos)].add(1);
        self.sum_ns.add(nanos);
    }

    pub fn sum_ns(&self) -> u64 {
        self.sum_ns.get()
    }

    /// Each bound in nanoseconds, with the number of durations up to it.
    pub fn cumulative(&self) -> [(u64, u64); BUCKETS] {
        let mut total = 0;
        std::array::from_fn(|index| {
            total += self.counts[index].get();
            (BOUNDS_NS[index], total)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_includes_its_bound() {
        let histogram = DurationHistogram::default();
        [0, 1000, 1001, 10_000_000_001].into_iter().for_each(|nanos| histogram.add(nanos));
        assert_eq!(histogram.cumulative()[..2], [(1000, 2), (2500, 3)]);
        assert_eq!(histogram.cumulative()[BUCKETS - 2..], [(10_000_000_000, 3), (u64::MAX, 4)]);
    }
}
