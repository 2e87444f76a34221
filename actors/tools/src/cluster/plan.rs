//! Plans a rebalance: which slots move where, so that the groups weigh the same. It does no I/O.
//!
//! Only groups above their share give, and no slot moves twice. Slots are cut from the ends of ranges.

use simurgh_protocol::{HashSlot, SlotSet};
use std::cmp::Reverse;

/// Estimates are not worth a migration until a group is this far from its share.
const TOLERANCE_PERCENT: u64 = 5;
/// A move may miss its weight by this much of a share, if it stays contiguous that way.
const SLACK_PERCENT: u64 = 1;
/// How many of a group's ranges are tried as the start of a move.
const STARTS_MAX: usize = 16;
/// Keeps every sum of weights, times 100, within 64 bits.
const WEIGHT_MAX: u64 = 1 << 42;

/// A number for each slot.
#[derive(Debug, Clone)]
pub struct SlotWeights(Vec<u64>);

impl SlotWeights {
    pub fn all(weight: u64) -> Self {
        Self(vec![weight; HashSlot::COUNT.into()])
    }

    pub fn at(&self, slot: HashSlot) -> u64 {
        self.0[slot.index()]
    }

    pub fn add(&mut self, slot: HashSlot, weight: u64) {
        self.0[slot.index()] = self.at(slot).saturating_add(weight).min(WEIGHT_MAX);
    }

    pub fn of(&self, slots: &SlotSet) -> u64 {
        slots.iter().map(|slot| self.at(slot)).sum()
    }
}

#[derive(Debug, Clone)]
pub struct PlannedGroup {
    pub slots: SlotSet,
    /// It gives away all its slots.
    pub is_drained: bool,
}

/// Slots that go from one group to another. Groups are known by their index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    pub from: usize,
    pub to: usize,
    pub slots: SlotSet,
}

/// The moves, in an order in which only drained groups are ever left without slots. None if all groups are drained.
pub fn plan(groups: &[PlannedGroup], weights: &SlotWeights, is_estimate: bool) -> Vec<Move> {
    let owned: Vec<SlotSet> = groups.iter().map(|group| group.slots.clone()).collect();
    let loads = owned.iter().map(|slots| weights.of(slots)).collect();
    let mut planner =
        Planner { groups, weights, owned, loads, shares: vec![0; groups.len()], pinned: SlotSet::default(), slack: 0 };
    let Some(level) = planner.set_shares() else { return Vec::new() };
    if is_estimate {
        planner.slack = level * SLACK_PERCENT / 100;
    }
    if !is_estimate || !planner.is_tolerable() {
        planner.even_out();
        planner.finish_draining();
    }
    planner.moves()
}

/// Splits a move, so that a failure loses little work. A slot above `weight_max` travels alone.
pub fn portions(slots: &SlotSet, weights: &SlotWeights, slots_max: usize, weight_max: u64) -> Vec<SlotSet> {
    let (mut portions, mut weight): (Vec<Vec<HashSlot>>, u64) = (Vec::new(), 0);
    for slot in slots.iter() {
        weight += weights.at(slot);
        match portions.last_mut() {
            Some(portion) if portion.len() < slots_max && weight <= weight_max => portion.push(slot),
            Some(_) | None => {
                portions.push(vec![slot]);
                weight = weights.at(slot);
            }
        }
    }
    portions.into_iter().map(SlotSet::from_iter).collect()
}

struct Planner<'a> {
    groups: &'a [PlannedGroup],
    weights: &'a SlotWeights,
    /// The slots of each group after the moves so far, and their weight.
    owned: Vec<SlotSet>,
    loads: Vec<u64>,
    /// The weight that each group should have.
    shares: Vec<u64>,
    /// Slots that outweigh a share. Each has a group to itself.
    pinned: SlotSet,
    slack: u64,
}

impl Planner<'_> {
    fn staying(&self) -> impl Iterator<Item = usize> {
        (0..self.groups.len()).filter(|&group| !self.groups[group].is_drained)
    }

    fn owner(&self, slot: HashSlot) -> Option<usize> {
        self.owned.iter().position(|slots| slots.contains(slot))
    }

    fn give(&mut self, from: usize, to: usize, slots: &SlotSet) {
        let weight = self.weights.of(slots);
        self.owned[from] = self.owned[from].without(slots);
        self.owned[to] = self.owned[to].union(slots);
        self.loads[from] -= weight;
        self.loads[to] += weight;
    }

    /// Returns the share of the groups without a pinned slot.
    fn set_shares(&mut self) -> Option<u64> {
        let mut open: Vec<usize> = self.staying().collect();
        open.sort_by_key(|&group| Reverse(self.loads[group]));
        let (heavy, rest) = self.heavy_slots(open.len());
        // Those that can stay where they are choose first.
        let homeless: Vec<HashSlot> = heavy.into_iter().filter(|&slot| !self.pin_in_place(slot, &mut open)).collect();
        for slot in homeless {
            self.give(self.owner(slot)?, *open.last()?, &slot.into());
            self.pin_in_place(slot, &mut open);
        }
        let count = open.len() as u64;
        let level = rest.checked_div(count)?;
        // The heaviest groups keep the remainder.
        for (rank, group) in (0..).zip(open) {
            self.shares[group] = level + u64::from(rank < rest % count);
        }
        Some(level)
    }

    /// The slots that outweigh an even share among `count` groups, and the weight of all others.
    fn heavy_slots(&self, count: usize) -> (Vec<HashSlot>, u64) {
        let mut slots: Vec<HashSlot> = self.owned.iter().flat_map(SlotSet::iter).collect();
        slots.sort_by_key(|&slot| Reverse(self.weights.at(slot)));
        let (mut heavy, mut rest) = (Vec::new(), self.loads.iter().sum::<u64>());
        for (slot, sharers) in slots.into_iter().zip((2..=count as u64).rev()) {
            if self.weights.at(slot) <= rest / sharers {
                break;
            }
            rest -= self.weights.at(slot);
            heavy.push(slot);
        }
        (heavy, rest)
    }

    /// Returns false if the slot's owner is not among the `open` groups.
    fn pin_in_place(&mut self, slot: HashSlot, open: &mut Vec<usize>) -> bool {
        let Some(place) = open.iter().position(|&group| self.owned[group].contains(slot)) else { return false };
        self.shares[open.remove(place)] = self.weights.at(slot);
        self.pinned = self.pinned.union(&slot.into());
        true
    }

    fn is_tolerable(&self) -> bool {
        (0..self.groups.len()).all(|group| {
            let (load, share) = (self.loads[group], self.shares[group]);
            let is_near = load.abs_diff(share) * 100 <= share * TOLERANCE_PERCENT;
            if self.groups[group].is_drained { self.owned[group].is_empty() } else { is_near }
        })
    }

    fn surplus(&self, group: usize) -> u64 {
        self.loads[group].saturating_sub(self.shares[group])
    }

    fn deficit(&self, group: usize) -> u64 {
        self.shares[group].saturating_sub(self.loads[group])
    }

    /// Pairs the largest surplus with the largest deficit, so that each move settles one of the two.
    fn even_out(&mut self) {
        let mut givers: Vec<usize> = (0..self.groups.len()).filter(|&group| self.surplus(group) > 0).collect();
        let mut takers: Vec<usize> = self.staying().filter(|&group| self.deficit(group) > 0).collect();
        givers.sort_by_key(|&group| (!self.groups[group].is_drained, Reverse(self.surplus(group))));
        for from in givers {
            takers.sort_by_key(|&group| Reverse(self.deficit(group)));
            for &to in &takers {
                let (surplus, deficit) = (self.surplus(from), self.deficit(to));
                // A remainder within the slack is worth a move only if many of them must fill one deficit, or the reverse.
                let is_small = surplus.min(deficit) <= self.slack;
                let has_moved = |group: usize| self.owned[group] != self.groups[group].slots;
                let is_remainder = is_small && has_moved(if surplus < deficit { from } else { to });
                if surplus.min(deficit) > 0 && surplus.max(deficit) > self.slack && !is_remainder {
                    let slots = self.best_cut(from, to, surplus.min(deficit));
                    self.give(from, to, &slots);
                }
            }
        }
    }

    /// Slots of `from` that weigh about `wanted`, and leave both groups with the fewest ranges.
    fn best_cut(&self, from: usize, to: usize, wanted: u64) -> SlotSet {
        let movable = self.owned[from].without(&self.pinned);
        let slots: Vec<HashSlot> = movable.iter().collect();
        let mut ranges: Vec<_> = movable.ranges().collect();
        ranges.sort_by_key(|&(first, last)| {
            !neighbours(first).chain(neighbours(last)).any(|slot| self.owned[to].contains(slot))
        });
        let cuts = ranges.into_iter().take(STARTS_MAX).flat_map(|(first, last)| {
            let (below, rest) = slots.split_at(slots.partition_point(|&slot| slot < first));
            let (through, above) = slots.split_at(slots.partition_point(|&slot| slot <= last));
            [self.cut(above.iter().chain(through).rev(), wanted), self.cut(rest.iter().chain(below), wanted)]
        });
        let cost = |cut: &SlotSet| {
            let ranges = self.owned[from].without(cut).ranges().len() + self.owned[to].union(cut).ranges().len();
            let miss = self.weights.of(cut).abs_diff(wanted).saturating_sub(self.slack);
            (miss, ranges, !self.borders_other_giver(cut, from), cut.len())
        };
        cuts.min_by_key(cost).unwrap_or_default()
    }

    /// Whether a later move from another group could continue the cut's range.
    fn borders_other_giver(&self, cut: &SlotSet, from: usize) -> bool {
        let beside = cut.ranges().flat_map(|(first, last)| neighbours(first).chain(neighbours(last)));
        beside.filter_map(|slot| self.owner(slot)).any(|owner| owner != from && self.surplus(owner) > 0)
    }

    /// Takes slots in their order, and steps over those that would overshoot.
    fn cut<'s>(&self, slots: impl Iterator<Item = &'s HashSlot>, mut wanted: u64) -> SlotSet {
        let mut taken = Vec::new();
        for &slot in slots {
            let weight = self.weights.at(slot);
            if weight < 2 * wanted {
                taken.push(slot);
                wanted = wanted.saturating_sub(weight);
            } else if wanted <= self.slack {
                break;
            }
        }
        // Slots without weight only travel to keep a range in one piece.
        taken.truncate(taken.iter().rposition(|&slot| self.weights.at(slot) > 0).map_or(0, |last| last + 1));
        taken.into_iter().collect()
    }

    /// What a drained group still has goes to a neighbour with room, or else to the lightest group.
    fn finish_draining(&mut self) {
        for from in (0..self.groups.len()).filter(|&group| self.groups[group].is_drained) {
            for slot in self.owned[from].clone().iter() {
                let weight = self.weights.at(slot);
                let has_room = |&group: &usize| {
                    let fits = weight == 0 || self.loads[group] + weight <= self.shares[group] + self.slack;
                    fits && !self.groups[group].is_drained
                };
                let neighbour = neighbours(slot).filter_map(|slot| self.owner(slot)).find(has_room);
                if let Some(to) = neighbour.or_else(|| self.staying().min_by_key(|&group| self.loads[group])) {
                    self.give(from, to, &slot.into());
                }
            }
        }
    }

    fn moves(&self) -> Vec<Move> {
        let pairs = (0..self.groups.len()).flat_map(|from| self.staying().map(move |to| (from, to)));
        let moves =
            pairs.map(|(from, to)| Move { from, to, slots: self.groups[from].slots.intersection(&self.owned[to]) });
        let mut moves: Vec<Move> = moves.filter(|it| it.from != it.to && !it.slots.is_empty()).collect();
        // A group that takes a pinned slot may give away all others. Without any slot, it would join their new owner.
        moves.sort_by_key(|it| it.slots.intersection(&self.pinned).is_empty());
        moves
    }
}

fn neighbours(slot: HashSlot) -> impl Iterator<Item = HashSlot> {
    let numbers = [slot.index().checked_sub(1), Some(slot.index() + 1)].into_iter().flatten();
    numbers.filter_map(|number| HashSlot::new(number.try_into().ok()?))
}

#[cfg(test)]
mod tests;
