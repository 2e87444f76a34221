//! A set of shards. The kernel locks shards by such sets, and storage records them for waiting commands.

use std::ops::{BitAnd, BitOr, BitOrAssign, Sub, SubAssign};

/// The most shards of one node. Any multiple of 64 works; each further 64 add a word to every set.
pub const SHARDS_MAX: usize = 512;
/// The last word holds the script lock.
const WORDS: usize = SHARDS_MAX / 64 + 1;

/// Shard numbers, and possibly the script lock: a lock without data that comes before all shards.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct ShardSet([u64; WORDS]);

impl ShardSet {
    /// No shard.
    pub const EMPTY: Self = Self([0; WORDS]);
    /// The script lock's number.
    pub const SCRIPT_LOCK_INDEX: usize = SHARDS_MAX;
    /// Only the script lock.
    pub const SCRIPT_LOCK: Self = Self::one(Self::SCRIPT_LOCK_INDEX);

    /// Only shard `index`.
    #[must_use]
    #[inline]
    pub const fn one(index: usize) -> Self {
        let mut set = Self::EMPTY;
        set.insert(index);
        set
    }

    /// The shards below 64 whose bits are set.
    #[must_use]
    pub const fn of_bits(bits: u64) -> Self {
        let mut set = Self::EMPTY;
        set.0[0] = bits;
        set
    }

    /// The shards `0..count`.
    #[must_use]
    pub fn below(count: usize) -> Self {
        assert!(count <= SHARDS_MAX, "{count} shards do not fit a set");
        let unused_bits = |word: usize| ((word + 1) * 64).saturating_sub(count) as u32;
        Self(std::array::from_fn(|word| u64::MAX.unbounded_shr(unused_bits(word))))
    }

    /// Adds shard `index`.
    #[inline]
    pub const fn insert(&mut self, index: usize) {
        self.0[index / 64] |= 1 << (index % 64);
    }

    /// Removes shard `index`.
    #[inline]
    pub const fn remove(&mut self, index: usize) {
        self.0[index / 64] &= !(1 << (index % 64));
    }

    /// Whether shard `index` is a member.
    #[must_use]
    #[inline]
    pub fn has(&self, index: usize) -> bool {
        self.0.get(index / 64).is_some_and(|word| word >> (index % 64) & 1 != 0)
    }

    /// Whether every member of `other` is a member.
    #[must_use]
    #[inline]
    pub fn covers(self, other: Self) -> bool {
        (other - self).is_empty()
    }

    /// Whether the sets have a member in common.
    #[must_use]
    #[inline]
    pub fn meets(self, other: Self) -> bool {
        !(self & other).is_empty()
    }

    /// The members as bits, 64 shards to a word.
    #[must_use]
    #[inline]
    pub fn words(&self) -> &[u64] {
        &self.0
    }

    /// The number of members.
    #[must_use]
    #[inline]
    pub fn count(&self) -> usize {
        self.0.iter().filter(|word| **word != 0).map(|word| word.count_ones() as usize).sum()
    }

    /// Whether the set has no member.
    #[must_use]
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.iter().fold(0, |bits, word| bits | word) == 0
    }

    /// Removes and returns the lowest member.
    #[inline]
    pub fn pop_first(&mut self) -> Option<usize> {
        let (number, word) = self.0.iter_mut().enumerate().find(|(_, word)| **word != 0)?;
        let index = number * 64 + word.trailing_zeros() as usize;
        *word &= *word - 1;
        Some(index)
    }

    /// The members in ascending order; the script lock is the last.
    #[inline]
    pub fn iter(mut self) -> impl Iterator<Item = usize> {
        std::iter::from_fn(move || self.pop_first())
    }
}

impl BitOr for ShardSet {
    type Output = Self;

    #[inline]
    fn bitor(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] | other.0[word]))
    }
}

impl BitAnd for ShardSet {
    type Output = Self;

    #[inline]
    fn bitand(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] & other.0[word]))
    }
}

impl Sub for ShardSet {
    type Output = Self;

    #[inline]
    fn sub(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] & !other.0[word]))
    }
}

impl BitOrAssign for ShardSet {
    #[inline]
    fn bitor_assign(&mut self, other: Self) {
        *self = *self | other;
    }
}

impl SubAssign for ShardSet {
    #[inline]
    fn sub_assign(&mut self, other: Self) {
        *self = *self - other;
    }
}

impl FromIterator<usize> for ShardSet {
    fn from_iter<I: IntoIterator<Item = usize>>(indices: I) -> Self {
        let mut set = Self::EMPTY;
        indices.into_iter().for_each(|index| set.insert(index));
        set
    }
}

impl std::fmt::Debug for ShardSet {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_set().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::btree_set;

    proptest::proptest! {
        #[test]
        fn operations_agree_with_an_ordered_set(a in btree_set(0..=SHARDS_MAX, 0..99), b in btree_set(0..=SHARDS_MAX, 0..4)) {
            let (x, y): (ShardSet, ShardSet) = (a.iter().copied().collect(), b.iter().copied().collect());
            assert!((x | y).iter().eq(&a | &b) && (x & y).iter().eq(&a & &b) && (x - y).iter().eq(&a - &b));
            assert_eq!((x.covers(y), y.is_empty()), (a.is_superset(&b), b.is_empty()));
            assert_eq!((x.meets(y), x.count()), (!a.is_disjoint(&b), a.len()));
            assert!((0..2 * SHARDS_MAX).all(|index| x.has(index) == a.contains(&index)));
        }
    }

    #[test]
    fn below_has_exactly_the_lower_shards() {
        assert!((0..=SHARDS_MAX).all(|count| ShardSet::below(count).iter().eq(0..count)));
    }
}
