//! A set of slots, kept as ranges.

use super::HashSlot;
use std::fmt;

/// A set of slots. It prints as CLUSTER NODES does: `0-99 105`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SlotSet(
    /// In ascending order: the first slot of each range, and the slot behind its last.
    Vec<u16>,
);

impl SlotSet {
    /// All slots.
    #[must_use]
    pub fn all() -> Self {
        Self(vec![0, HashSlot::COUNT])
    }

    /// The slots from `first` to `last`. Empty if `last` is the lower.
    #[must_use]
    pub fn range(first: HashSlot, last: HashSlot) -> Self {
        Self(if first <= last { vec![first.0, last.0 + 1] } else { Vec::new() })
    }

    /// Share number `index` of all slots, when they are dealt into `count` ranges.
    #[must_use]
    pub fn share(index: usize, count: usize) -> Self {
        let bound = |index: usize| (index * usize::from(HashSlot::COUNT) + count / 2) / count;
        (bound(index)..bound(index + 1)).map(HashSlot::wrapping).collect()
    }

    /// Whether the set has the slot.
    #[must_use]
    pub fn contains(&self, slot: HashSlot) -> bool {
        self.0.partition_point(|bound| *bound <= slot.0) % 2 == 1
    }

    /// Whether it has no slot.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of slots.
    #[must_use]
    pub fn len(&self) -> usize {
        self.ranges().map(|(first, last)| last.index() - first.index() + 1).sum()
    }

    /// The lowest slot.
    #[must_use]
    pub fn first(&self) -> Option<HashSlot> {
        self.0.first().copied().map(HashSlot)
    }

    /// The first and the last slot of each range.
    pub fn ranges(&self) -> impl ExactSizeIterator<Item = (HashSlot, HashSlot)> {
        self.0.as_chunks().0.iter().map(|[first, end]| (HashSlot(*first), HashSlot(end - 1)))
    }

    /// The slots, in order.
    pub fn iter(&self) -> impl Iterator<Item = HashSlot> {
        self.ranges().flat_map(|(first, last)| (first.0..=last.0).map(HashSlot))
    }

    /// The slots of either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        self.combine(other, |here, there| here || there)
    }

    /// The slots of any of the sets.
    #[must_use]
    pub fn union_of<'a>(sets: impl IntoIterator<Item = &'a Self>) -> Self {
        Self::of_ranges(sets.into_iter().flat_map(Self::ranges).collect())
    }

    fn of_ranges(mut ranges: Vec<(HashSlot, HashSlot)>) -> Self {
        ranges.sort_unstable();
        let mut bounds: Vec<u16> = Vec::new();
        for (HashSlot(first), HashSlot(last)) in ranges {
            match bounds.last_mut() {
                Some(end) if *end >= first => *end = (*end).max(last + 1),
                Some(_) | None => bounds.extend([first, last + 1]),
            }
        }
        Self(bounds)
    }

    /// The slots of both sets.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        self.combine(other, |here, there| here && there)
    }

    /// The slots that `other` lacks.
    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        self.combine(other, |here, there| here && !there)
    }

    fn combine(&self, other: &Self, is_kept: fn(bool, bool) -> bool) -> Self {
        let (mut bounds, mut here, mut there) = (Vec::new(), 0, 0);
        while let Some(&bound) = self.0.get(here).into_iter().chain(other.0.get(there)).min() {
            here += usize::from(self.0.get(here) == Some(&bound));
            there += usize::from(other.0.get(there) == Some(&bound));
            if is_kept(here % 2 == 1, there % 2 == 1) != (bounds.len() % 2 == 1) {
                bounds.push(bound);
            }
        }
        Self(bounds)
    }
}

impl From<HashSlot> for SlotSet {
    fn from(slot: HashSlot) -> Self {
        Self::range(slot, slot)
    }
}

impl FromIterator<HashSlot> for SlotSet {
    fn from_iter<T: IntoIterator<Item = HashSlot>>(slots: T) -> Self {
        Self::of_ranges(slots.into_iter().map(|slot| (slot, slot)).collect())
    }
}

impl TryFrom<Vec<u16>> for SlotSet {
    type Error = &'static str;

    fn try_from(bounds: Vec<u16>) -> Result<Self, Self::Error> {
        let is_valid = bounds.len().is_multiple_of(2)
            && bounds.is_sorted_by(|low, high| low < high)
            && bounds.last().is_none_or(|end| *end <= HashSlot::COUNT);
        if is_valid { Ok(Self(bounds)) } else { Err("these are no ranges of slots") }
    }
}

impl fmt::Display for SlotSet {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (first, last)) in self.ranges().enumerate() {
            let space = if index == 0 { "" } else { " " };
            if first == last { write!(out, "{space}{first}")? } else { write!(out, "{space}{first}-{last}")? }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn slots() -> impl Strategy<Value = BTreeSet<HashSlot>> {
        prop::collection::btree_set((16370..16400usize).prop_map(HashSlot::wrapping), 0..30)
    }

    proptest! {
        #[test]
        fn ranges_behave_as_a_set(one in slots(), other in slots()) {
            let (ours, theirs) = (SlotSet::from_iter(one.clone()), SlotSet::from_iter(other.clone()));
            prop_assert_eq!(ours.union(&theirs), SlotSet::from_iter(&one | &other));
            prop_assert_eq!(SlotSet::union_of([&ours, &theirs]), ours.union(&theirs));
            prop_assert_eq!(ours.intersection(&theirs), SlotSet::from_iter(&one & &other));
            prop_assert_eq!(ours.without(&theirs), SlotSet::from_iter(&one - &other));
            prop_assert!(ours.len() == one.len() && ours.iter().eq(one.iter().copied()));
            prop_assert!(other.iter().all(|slot| ours.contains(*slot) == one.contains(slot)));
            prop_assert_eq!(SlotSet::try_from(ours.0.clone()), Ok(ours));
        }
    }

    #[test]
    fn three_shares_are_those_of_redis_cli() {
        assert_eq!(
            [0, 1, 2].map(|index| SlotSet::share(index, 3).to_string()),
            ["0-5460", "5461-10922", "10923-16383"]
        );
    }

    #[test]
    fn malformed_bounds_are_refused() {
        for bounds in [vec![1], vec![2, 2], vec![3, 1], vec![0, 16385]] {
            assert!(SlotSet::try_from(bounds).is_err());
        }
    }
}
