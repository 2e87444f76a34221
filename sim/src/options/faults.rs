//! Draws the faults of a timeline's disks and network.

use simurgh_kernel::net::faults::Faults as NetworkFaults;

use super::DurabilityMode;
use crate::disk::DiskFaults;
use crate::random::SeededRandom;

/// A disk that is slow rather than stuck, so that much is under way whenever something happens.
const SLOW: u64 = 6;

/// The toy ends when the disk is full, so only a node meets one that fills up.
pub fn draw_faults(random: &mut SeededRandom, seed: u64, is_node: bool, mode: DurabilityMode) -> DiskFaults {
    let least = *random.pick(&[5000, 20_000, 80_000]);
    let full = if is_node { least + random.index(2 * least) } else { usize::MAX };
    let (stall_one_in, stall_ms_max) = (*random.pick(&[0, 0, 50, SLOW]), *random.pick(&[5, 100, 700, 4000]));
    // Where one sync serves a second's writes, or none is asked for, a failure is as rare as that unless it is likelier.
    let is_synced_seldom = mode != DurabilityMode::Always;
    let faults = DiskFaults {
        sync_fails_one_in: *random.pick(if is_synced_seldom { &[0, 0, 6, 20] } else { &[0, 0, 60, 300] }),
        stall_one_in,
        stall_ms_max: stall_ms_max.min(if stall_one_in == SLOW { 100 } else { u64::MAX }),
        capacity: *random.pick(&[usize::MAX, usize::MAX, full]),
        ..DiskFaults::default()
    };
    if !is_node {
        return faults;
    }
    // Drawn apart, so that it changes nothing else.
    let mut apart = SeededRandom::of(seed, "short transfers");
    DiskFaults {
        short_one_in: *apart.pick(&[0, 0, 2, 10]),
        sync_lies_one_in: *random.pick(&[0, 0, 0, 0, if is_synced_seldom { 3 } else { 20 }]),
        read_fails_one_in: *random.pick(&[0, 0, 0, 10]),
        write_fails_one_in: *random.pick(&[0, 0, 0, 100]),
        ..faults
    }
}

pub fn draw_network(seed: u64, is_node: bool) -> NetworkFaults {
    let mut random = SeededRandom::of(seed, "network");
    let latency_us_max = *random.pick(&[1100, 2000, 10_000]);
    let calm = NetworkFaults { latency_ns: 1_000_000..latency_us_max * 1000, ..NetworkFaults::default() };
    if !is_node || random.chance(3) {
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
