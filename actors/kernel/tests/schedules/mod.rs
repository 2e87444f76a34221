//! Which schedules a model check explores, as `tests/model/run` sets them.

/// The scenarios of all model checks together.
const SCENARIOS: usize = 15;

fn number_from(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |text| text.parse().expect("a number"))
}

/// The number of schedules for one scenario.
pub fn count() -> usize {
    number_from("SIMURGH_SCHEDULES", 100_000) as usize / SCENARIOS
}

/// The seed of the schedules.
pub fn seed() -> u64 {
    number_from("SIMURGH_SEED", 2_000_000_000)
}
