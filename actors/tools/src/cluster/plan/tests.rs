//! Tests of the planner, on charts that are written as text.

use super::*;
use crate::cluster::replies::parse_slots;
use simurgh_storage::Random;

/// A `!` in front marks a drained group.
fn groups(texts: &[&str]) -> Vec<PlannedGroup> {
    let group = |text: &&str| PlannedGroup {
        slots: parse_slots(text.trim_start_matches('!')).unwrap(),
        is_drained: text.starts_with('!'),
    };
    texts.iter().map(group).collect()
}

fn even(count: usize) -> Vec<PlannedGroup> {
    (0..count).map(|index| PlannedGroup { slots: SlotSet::share(index, count), is_drained: false }).collect()
}

fn weights(ranges: &[(&str, u64)]) -> SlotWeights {
    let mut weights = SlotWeights::all(0);
    for &(range, weight) in ranges {
        parse_slots(range).unwrap().iter().for_each(|slot| weights.add(slot, weight));
    }
    weights
}

/// The groups after the moves. Checks what every plan must keep.
fn apply(before: &[PlannedGroup], moves: &[Move]) -> Vec<PlannedGroup> {
    let mut after = before.to_vec();
    for Move { from, to, slots } in moves {
        assert!(slots.without(&before[*from].slots).is_empty() && slots.without(&after[*from].slots).is_empty());
        after[*from].slots = after[*from].slots.without(slots);
        after[*to].slots = after[*to].slots.union(slots);
        assert!(after[*from].is_drained || !after[*from].slots.is_empty(), "{before:?}");
    }
    assert!(after.iter().all(|group| !group.is_drained || group.slots.is_empty()));
    after
}

fn loads(groups: &[PlannedGroup], weights: &SlotWeights) -> Vec<u64> {
    groups.iter().map(|group| weights.of(&group.slots)).collect()
}

fn by_slots(texts: &[&str]) -> Vec<String> {
    let moves = plan(&groups(texts), &SlotWeights::all(1), false);
    moves.iter().map(|Move { from, to, slots }| format!("{from}>{to} {slots}")).collect()
}

#[test]
fn even_groups_stay_as_they_are() {
    for count in [1, 3, 7] {
        assert_eq!(plan(&even(count), &SlotWeights::all(1), false), []);
    }
}

#[test]
fn a_new_group_gets_ranges_that_touch() {
    assert_eq!(by_slots(&["0-8191", "8192-16383", ""]), ["0>2 5462-8191", "1>2 8192-10922"]);
}

#[test]
fn a_border_shifts() {
    assert_eq!(by_slots(&["0-99", "100-16383"]), ["1>0 100-8191"]);
}

#[test]
fn a_drained_group_gives_to_its_neighbours() {
    assert_eq!(by_slots(&["0-5460", "!5461-10922", "10923-16383"]), ["1>0 5461-8191", "1>2 8192-10922"]);
    assert_eq!(by_slots(&["!0-16383"]), [""; 0]);
}

#[test]
fn a_drained_group_also_gives_slots_without_weight() {
    let (before, weights) = (groups(&["0-99", "!100-199", "200-16383"]), weights(&[("0-99 200-299", 10)]));
    assert_eq!(plan(&before, &weights, true), [Move { from: 1, to: 0, slots: before[1].slots.clone() }]);
}

#[test]
fn a_small_difference_of_estimates_moves_nothing() {
    assert_eq!(plan(&even(2), &weights(&[("0-8191", 104), ("8192-16383", 96)]), true), []);
    assert_eq!(plan(&even(2), &weights(&[("0-8191", 110), ("8192-16383", 90)]), true).len(), 1);
}

#[test]
fn hot_slots_are_parted() {
    let weights = weights(&[("0-16383", 1), ("7 9", 1_000_000)]);
    let after = apply(&even(3), &plan(&even(3), &weights, true));
    let mut loads = loads(&after, &weights);
    loads.sort_unstable();
    assert!(loads[0] > 16_000 && loads[2] < 1_001_000, "{loads:?}");
}

#[test]
fn one_slot_with_all_the_weight_moves_nothing() {
    assert_eq!(plan(&even(3), &weights(&[("7", 1000)]), true), []);
}

#[test]
fn one_more_among_many_groups_is_filled() {
    let (before, weights) = ([even(250), groups(&[""])].concat(), SlotWeights::all(1000));
    for is_estimate in [false, true] {
        let moves = plan(&before, &weights, is_estimate);
        let slots = apply(&before, &moves)[250].slots.len();
        assert!((62..=66).contains(&slots) && moves.iter().all(|it| it.to == 250), "{slots}");
    }
}

#[test]
fn random_clusters_become_even_with_few_moves() {
    for seed in 0..40 {
        let mut random = Random::new(seed);
        let mut below = |limit: usize| random.below(limit);
        let mut before = groups(&vec![""; 2 + below(6)]);
        let count = before.len();
        for piece in 0..12 {
            let owner = &mut before[below(count)];
            owner.slots = owner.slots.union(&SlotSet::share(piece, 12));
        }
        before[0].is_drained = below(2) == 0;
        let (is_estimate, hot) = (seed % 2 == 1, if seed % 4 == 3 { below(8) } else { 0 });
        let mut weights = SlotWeights::all(u64::from(!is_estimate));
        for slot in HashSlot::all().filter(|_| is_estimate) {
            weights.add(slot, below(1 + slot.index() / 100) as u64);
        }
        (0..hot).for_each(|_| weights.add(HashSlot::wrapping(below(16384)), below(1_000_000) as u64));

        let moves = plan(&before, &weights, is_estimate);
        let staying = usize::from(before[0].is_drained);
        let (old, new) = (loads(&before, &weights), loads(&apply(&before, &moves), &weights).split_off(staying));
        let (least, most) = (*new.iter().min().unwrap(), *new.iter().max().unwrap());
        assert!(staying == 1 || most <= *old.iter().max().unwrap(), "{seed}: {old:?} {new:?}");
        if !is_estimate {
            assert!(most - least <= 1 && moves.len() < count, "{seed}: {new:?} {moves:?}");
        } else if hot == 0 {
            assert!((most - least) * 10 <= most && moves.len() <= count, "{seed}: {new:?} {moves:?}");
        }
    }
}

#[test]
fn portions_are_bounded_by_slots_and_weight() {
    let split = portions(&parse_slots("0-9 20").unwrap(), &weights(&[("0-20", 1), ("5", 99)]), 4, 10);
    assert_eq!(split.iter().map(ToString::to_string).collect::<Vec<_>>(), ["0-3", "4", "5", "6-9", "20"]);
}
