//! The numbers that a timeline's clients and director go by. Each timeline draws its own, because a mistake that needs a long queue or
//! ten partitions in a row hides from any fixed mix.

use std::cell::Cell;

use crate::random::SeededRandom;

/// What a choice may weigh beside the others.
const WEIGHTS: [u64; 8] = [0, 1, 1, 1, 2, 2, 4, 12];

thread_local! {
    static SEED: Cell<u64> = const { Cell::new(0) };
}

/// Fixes the habits of this thread's timeline.
pub fn draw(seed: u64) {
    SEED.set(seed);
}

/// This timeline's number with that name. It is as likely to be in any order of magnitude from `low` to `high`.
pub fn count(name: &str, low: u64, high: u64) -> u64 {
    let mut random = SeededRandom::of(SEED.get(), name);
    let from = low << random.below(u64::from((high / low).ilog2()) + 1);
    random.between(from, (2 * from).min(high))
}

/// One of so many choices, by the weights that this timeline gives to those with that name.
pub fn choose(name: &str, choices: u64, random: &mut SeededRandom) -> u64 {
    let mut habit = SeededRandom::of(SEED.get(), name);
    let weights: Vec<u64> = (0..choices).map(|_| *habit.pick(&WEIGHTS)).collect();
    let mut lot = random.below(weights.iter().sum::<u64>().max(1));
    weights.iter().position(|weight| lot.checked_sub(*weight).map(|rest| lot = rest).is_none()).unwrap_or(0) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_count_stays_within_a_timeline_and_reaches_each_magnitude_among_them() {
        let of_seed = |seed| {
            draw(seed);
            assert_eq!(count("keys", 1, 1000), count("keys", 1, 1000));
            count("keys", 1, 999).ilog10()
        };
        assert_eq!((0..100).map(of_seed).collect::<BTreeSet<_>>(), BTreeSet::from([0, 1, 2]));
    }

    #[test]
    fn each_choice_is_missing_in_some_timeline_and_made_in_another() {
        let made_by = |seed| {
            draw(seed);
            let mut random = SeededRandom::of(seed, "test");
            (0..500).map(|_| choose("steps", 6, &mut random)).collect::<BTreeSet<_>>()
        };
        let made: Vec<_> = (0..60).map(made_by).collect();
        for choice in 0..6 {
            assert!(made.iter().any(|it| it.contains(&choice)) && made.iter().any(|it| !it.contains(&choice)));
        }
    }
}
