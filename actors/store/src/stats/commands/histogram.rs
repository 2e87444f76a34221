//! The histogram of a command's times. Its buckets are 1/128 wide, which gives two significant digits.

use super::{WORD_BITS, add, mark};
use simurgh_protocol::Reply;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// Buckets of a power of two.
const STEPS: u64 = 128;
/// Times above this, in nanoseconds, count as this.
const NANOS_MAX: u64 = 1_000_000_000;
/// Number of buckets.
const BUCKETS: usize = bucket_of(NANOS_MAX) + 1;

/// The bucket of a time.
#[inline]
const fn bucket_of(nanos: u64) -> usize {
    let nanos = if nanos > NANOS_MAX { NANOS_MAX } else { nanos };
    let shift = ((nanos / STEPS) | 1).ilog2();
    (shift as u64 * STEPS + (nanos >> shift)) as usize
}

/// The longest time that a bucket counts, in nanoseconds.
fn bucket_end(bucket: usize) -> u64 {
    let bucket = bucket as u64;
    if bucket < 2 * STEPS {
        return bucket;
    }
    let shift = bucket / STEPS - 1;
    ((bucket - shift * STEPS + 1) << shift) - 1
}

/// The counters of a histogram.
#[derive(Debug)]
pub(super) struct Buckets {
    counts: [AtomicU64; BUCKETS],
    /// A bit for each bucket that has ever been used. Most never are, and INFO need not read those.
    marks: [AtomicU64; BUCKETS.div_ceil(WORD_BITS)],
}

impl Buckets {
    pub fn new() -> Box<Self> {
        Box::new(Self { counts: [const { AtomicU64::new(0) }; _], marks: [const { AtomicU64::new(0) }; _] })
    }

    #[inline(always)]
    pub fn add(&self, nanos: u64, is_own: bool) {
        let bucket = bucket_of(nanos);
        if add(&self.counts[bucket], 1, is_own) == 0 {
            mark(&self.marks, bucket);
        }
    }

    pub fn reset(&self) {
        self.counts.iter().for_each(|count| count.store(0, Relaxed));
    }
}

/// The distribution of a command's times: the buckets that have calls, each with the number of calls up to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram(Vec<(usize, u64)>);

impl Histogram {
    pub(super) fn sum_of(lanes: &[&Buckets]) -> Self {
        let (mut used, mut calls) = (Vec::new(), 0);
        for (word, first) in (0..BUCKETS).step_by(WORD_BITS).enumerate() {
            let mut marks = lanes.iter().fold(0, |marks, lane| marks | lane.marks[word].load(Relaxed));
            while marks != 0 {
                let bucket = first + marks.trailing_zeros() as usize;
                marks &= marks - 1;
                if let count @ 1.. = lanes.iter().map(|lane| lane.counts[bucket].load(Relaxed)).sum::<u64>() {
                    calls += count;
                    used.push((bucket, calls));
                }
            }
        }
        Self(used)
    }

    fn calls_up_to(&self, bucket: usize) -> u64 {
        self.0[..self.0.partition_point(|(used, _)| *used <= bucket)].last().map_or(0, |(_, calls)| *calls)
    }

    pub(super) fn total(&self) -> u64 {
        self.0.last().map_or(0, |(_, calls)| *calls)
    }

    /// Bounds in microseconds that double from 1 to the longest time, each with the number of calls up to it.
    pub fn doublings(&self) -> Vec<(u64, u64)> {
        let step = |bucket: usize| (bucket_end(bucket) / 1000, self.calls_up_to(bucket));
        (10..=NANOS_MAX.ilog2() + 1).map(|power| bucket_of(1 << power)).map(step).collect()
    }

    /// The time, in nanoseconds, that `percent` of all did not exceed.
    #[must_use]
    pub fn percentile(&self, percent: f64) -> u64 {
        let wanted = ((percent / 100.0 * self.total() as f64).ceil() as u64).max(1);
        self.0.get(self.0.partition_point(|(_, calls)| *calls < wanted)).map_or(0, |(bucket, _)| bucket_end(*bucket))
    }
}

/// Answers a histogram as LATENCY HISTOGRAM does: ends of powers of two in microseconds, with how many were not longer.
pub fn write_histogram(histogram: &Histogram, reply: &mut Reply) {
    let mut steps = histogram.doublings();
    steps.dedup_by_key(|(_, calls)| *calls);
    steps.retain(|(_, calls)| *calls > 0);
    reply.map(steps.len());
    for (micros, count) in steps {
        reply.integer(i64::try_from(micros).unwrap_or(i64::MAX));
        reply.integer(i64::try_from(count).unwrap_or(i64::MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_follow_one_another_and_are_narrow() {
        let mut expected = 0;
        for bucket in 0..BUCKETS {
            assert_eq!(bucket_of(expected), bucket);
            let end = bucket_end(bucket);
            assert_eq!(bucket_of(end), bucket);
            assert!((end - expected) * STEPS <= end.max(1));
            expected = end + 1;
        }
        assert_eq!(bucket_of(u64::MAX), BUCKETS - 1);
        assert_eq!(bucket_end(bucket_of(21_000)), 21_119);
    }
}
