//! Which runs are merged, and how large tables are. Sizes are bytes of files, and the newest run comes first.
//!
//! Runs of like size are merged six at a time, so a record is written again about once for each factor of six between a batch and
//! all data. Once the newer runs together are as large as the oldest, all are merged. So overwrites at most double the files.

use std::ops::Range;

const RUNS_PER_MERGE: usize = 6;
/// Runs up to this size are alike.
const SMALL_BYTES: u64 = 256 << 10;
/// Less waste than this is not worth a merge of all runs.
const WASTE_BYTES_MIN: u64 = 8 << 20;
/// From this many runs on, the cheapest neighbours are merged whatever their sizes.
const RUNS_HIGH: usize = 16;
/// Batches wait while there are this many runs, because a read looks into each.
pub(super) const RUNS_MAX: usize = 28;

/// A merge frees its inputs table by table, so small tables need little spare room. Large ones need few descriptors.
pub(super) fn table_bytes(all_bytes: u64) -> u64 {
    (all_bytes / 128).clamp(4 << 20, 256 << 20)
}

fn class_of(bytes: u64) -> u32 {
    bytes.checked_div(SMALL_BYTES).and_then(|times| times.checked_ilog(RUNS_PER_MERGE as u64)).map_or(0, |log| log + 1)
}

/// The runs that should be merged next.
pub(super) fn due(sizes: &[u64]) -> Option<Range<usize>> {
    let (oldest, newer) = sizes.split_last()?;
    let may_be_waste = newer.iter().sum::<u64>() >= WASTE_BYTES_MIN.max(*oldest);
    may_be_waste.then_some(0..sizes.len()).or_else(|| due_among_newest(sizes))
}

/// The same for runs that have older ones behind them.
pub(super) fn due_among_newest(sizes: &[u64]) -> Option<Range<usize>> {
    let classes: Vec<u32> = sizes.iter().map(|bytes| class_of(*bytes)).collect();
    let full_class = (0..=*classes.iter().max()?).rev().find_map(|class| {
        let front = &classes[..classes.iter().take_while(|other| **other <= class).count()];
        (front.iter().filter(|other| **other == class).count() >= RUNS_PER_MERGE).then_some(0..front.len())
    });
    let windows = (0..).zip(sizes.windows(RUNS_PER_MERGE)).filter(|_| sizes.len() >= RUNS_HIGH);
    let cheapest = || windows.min_by_key(|(_, window)| window.iter().sum::<u64>()).map(|(first, _)| first);
    full_class.or_else(|| cheapest().map(|first| first..first + RUNS_PER_MERGE))
}

/// The bits of a filter for each record of a run. Ten let one absent key in a hundred pass.
///
/// A damaged block makes an error of each older key that passes its filter. A block of a small run spans many older keys, so its
/// filter lets fewer pass, in proportion.
pub(super) fn filter_bits(records: u64, all_records: u64) -> f32 {
    const BITS_PER_DOUBLING: f32 = 1.5;
    let doublings = (all_records / records.max(1)).max(1).ilog2().min(20);
    10.0 + BITS_PER_DOUBLING * doublings as f32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds batches of new keys. Returns how often each byte was written, and the most runs at rest.
    fn load(batches: impl Iterator<Item = u64>) -> (u64, usize) {
        let (mut sizes, mut written, mut runs_max) = (Vec::new(), 0, 0);
        for batch in batches {
            sizes.insert(0, batch);
            written += batch;
            while let Some(runs) = due(&sizes) {
                let merged = sizes[runs.clone()].iter().sum();
                sizes.splice(runs, [merged]);
                written += merged;
            }
            runs_max = runs_max.max(sizes.len());
        }
        (written.div_ceil(sizes.iter().sum()), runs_max)
    }

    #[test]
    fn a_load_writes_each_byte_a_few_times_and_keeps_few_runs() {
        let mut rng = fastrand::Rng::with_seed(1);
        let (even, uneven) = (load((0..2000).map(|_| 4 << 20)), load((0..2000).map(|_| 1 << rng.u32(10..25))));
        assert!(even.0.max(uneven.0) <= 8, "{even:?} {uneven:?}");
        assert!(even.1.max(uneven.1) < RUNS_HIGH);
    }

    #[test]
    fn small_batches_leave_a_large_run_alone() {
        assert_eq!(due(&[900, 900, 900, 900, 900, 900, 100 << 20]), Some(0..6));
    }
}
