//! Draws the faults of a timeline's disks, network and processes.

use simurgh_kernel::net::faults::Faults as NetworkFaults;

use super::{Crash, DurabilityMode};
use crate::disk::DiskFaults;
use crate::random::SeededRandom;

/// A disk that is slow rather than stuck, so that much is under way whenever something happens.
const SLOW: u64 = 6;

pub fn draw_faults(random: &mut SeededRandom, seed: u64, mode: DurabilityMode) -> DiskFaults {
    let least = *random.pick(&[5000, 20_000, 80_000]);
    let full = least + random.index(2 * least);
    let (stall_one_in, stall_ms_max) = (*random.pick(&[0, 0, 50, SLOW]), *random.pick(&[5, 100, 700, 4000]));
    // Where one sync serves a second's writes, or none is asked for, a failure is as rare as that unless it is likelier.
    let is_synced_seldom = mode != DurabilityMode::Always;
    DiskFaults {
        sync_fails_one_in: *random.pick(if is_synced_seldom { &[0, 0, 6, 20] } else { &[0, 0, 60, 300] }),
        stall_one_in,
        stall_ms_max: stall_ms_max.min(if stall_one_in == SLOW { 100 } else { u64::MAX }),
        capacity: *random.pick(&[usize::MAX, usize::MAX, full]),
        short_one_in: *SeededRandom::of(seed, "short transfers").pick(&[0, 0, 2, 10]),
        sync_lies_one_in: *random.pick(&[0, 0, 0, 0, if is_synced_seldom { 3 } else { 20 }]),
        read_fails_one_in: *random.pick(&[0, 0, 0, 10]),
        write_fails_one_in: *random.pick(&[0, 0, 0, 100]),
        ..DiskFaults::default()
    }
}

/// How the lives of a single node end.
pub fn draw_crashes(seed: u64) -> Vec<Crash> {
    let mut random = SeededRandom::of(seed, "ends of lives");
    let kinds: &[&[Crash]] =
        &[&[Crash::Kill], &[Crash::Power], &[Crash::Kill, Crash::Power], &[Crash::Shutdown], &Crash::USUAL];
    let (kinds, count) = (*random.pick(kinds), *random.pick(&[0, 1, 1, 2, 2, 3, 4]));
    let mut crashes: Vec<Crash> = (0..count).map(|_| *random.pick(kinds)).collect();
    for (crash, one_in) in [(Crash::Wipe, 40), (Crash::Rot, 3)] {
        if random.chance(one_in) {
            crashes.insert(random.index(crashes.len() + 1), crash);
        }
    }
    crashes
}

pub fn draw_network(seed: u64) -> NetworkFaults {
    let mut random = SeededRandom::of(seed, "network");
    let latency_us_max = *random.pick(&[1100, 2000, 10_000]);
    let calm = NetworkFaults { latency_ns: 1_000_000..latency_us_max * 1000, ..NetworkFaults::default() };
    if random.chance(3) {
        return calm;
    }
    let window = *random.pick(&[65_536, 65_536, 4096, 1000]);
    NetworkFaults {
        window_bytes: window / 2..window + 1,
        bandwidth: *random.pick(&[0, 0, 0, 2_000_000]),
        short_one_in: *random.pick(&[0, 8, 8, 2]),
        reset_one_in: *random.pick(&[0, 0, 2000, 200]),
        silence_one_in: *random.pick(&[0, 0, 1000]),
        hang_one_in: *random.pick(&[0, 0, 20]),
        ..calm
    }
}
