//! Sorted sets: unique members, each with a score, in the order of their scores (and of their bytes, where scores are
//! equal).
//!
//! Two representations: a listpack while members are few and short, and beyond that a counted tree of leaves with an index
//! (`leaves/ranked.rs`). A set that has left the first keeps the second; only where a command builds a new set does it choose
//! again, as in Redis. A small set with a long member stays packed, as an outgrown listpack (`packed/listpack/outgrown.rs`).
//! With a storage engine, a large one goes over to pages (`paged.rs`).
//!
//! ```text
//! listpack:  [ member | score | member | score ... ]     ordered; a score is an integer if it is whole, else its shortest text
//! ```

pub mod leftovers;
pub mod packed;
pub(crate) mod paged;
#[cfg(test)]
mod tests;

use crate::handover::{Handover, Stepwise};
use crate::leaves::{Member, RankedMembers};
use crate::packed::block::Malformed;
use crate::packed::listpack::{Listpack, OUTGROWN_BYTES_MAX};
use crate::packed::packed_or::{PackedForm, PackedOr};
use crate::primitives::key_hash::KeyHasher;
use crate::relocation::Relocation;
use packed::Pairs;
use simurgh_protocol::config::Packing;
use simurgh_protocol::number::format_f64;
use std::ops::Range;

/// A value that holds members with scores.
#[derive(Clone, Debug, Default)]
#[repr(transparent)]
pub struct SortedSet(pub(crate) PackedOr<Listpack, RankedMembers>);

/// The size limits of a packed sorted set, and the hasher for a larger one.
#[derive(Clone, Copy)]
pub struct SortedSetLimits<'a> {
    /// `zset-max-listpack-entries`.
    entries: u64,
    /// `zset-max-listpack-value`.
    value: u64,
    hasher: &'a KeyHasher,
}

impl<'a> SortedSetLimits<'a> {
    /// The limits that `packing` sets.
    #[must_use]
    pub fn new(packing: &Packing, hasher: &'a KeyHasher) -> Self {
        Self { entries: packing.sorted_set_entries, value: packing.sorted_set_value, hasher }
    }

    /// Whether a set of `count` members, the longest of `longest` bytes, is a listpack in Redis.
    pub fn allow(&self, count: usize, longest: usize) -> bool {
        count as u64 <= self.entries && longest as u64 <= self.value
    }
}

/// An iterator over one of two representations.
enum Either<P, R> {
    Packed(P),
    Ranked(R),
}

impl<T, P: Iterator<Item = T>, R: Iterator<Item = T>> Iterator for Either<P, R> {
    type Item = T;

    #[inline]
    fn next(&mut self) -> Option<T> {
        match self {
            Self::Packed(iter) => iter.next(),
            Self::Ranked(iter) => iter.next(),
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        match self {
            Self::Packed(iter) => iter.size_hint(),
            Self::Ranked(iter) => iter.size_hint(),
        }
    }
}

impl<T, P: DoubleEndedIterator<Item = T>, R: DoubleEndedIterator<Item = T>> DoubleEndedIterator for Either<P, R> {
    #[inline]
    fn next_back(&mut self) -> Option<T> {
        match self {
            Self::Packed(iter) => iter.next_back(),
            Self::Ranked(iter) => iter.next_back(),
        }
    }
}

impl<T, P: ExactSizeIterator<Item = T>, R: ExactSizeIterator<Item = T>> ExactSizeIterator for Either<P, R> {}

impl SortedSet {
    /// A step of a defragmentation. Returns the next position, 0 at the end.
    pub(crate) fn relocate(&mut self, position: u64, relocation: &mut Relocation) -> u64 {
        match self.0.get_mut() {
            PackedForm::Packed(list) => relocation.renew(list, Listpack::as_bytes),
            PackedForm::Large(set) => return set.relocate(position, relocation),
            PackedForm::Paged(_) => {}
        }
        0
    }

    /// A set of a listpack from elsewhere: pairs of a member and a score. One that is out of order is put into it; one with a member
    /// twice, or with a score that is none, is refused.
    pub fn from_listpack(list: Listpack, limits: &SortedSetLimits<'_>) -> Result<Self, Malformed> {
        packed::check(&list)?;
        if packed::is_ordered(&list) {
            return Ok(Self(PackedOr::packed(list)));
        }
        let mut ordered = Self::default();
        let no_limits = SortedSetLimits { entries: u64::MAX, value: u64::MAX, ..*limits };
        for (member, score) in Pairs::new(&list, 0..list.len() / 2) {
            member.with_text(|member| ordered.insert(member, score, &no_limits));
        }
        Ok(ordered)
    }

    /// A set of members that differ and are in order, in the representation that suits them.
    pub fn of_ordered(members: &[(impl AsRef<[u8]>, f64)], limits: &SortedSetLimits<'_>) -> Self {
        let longest = members.iter().map(|(member, _)| member.as_ref().len()).max().unwrap_or(0);
        let mut set = Self::default();
        set.make_room(members.len(), longest, limits);
        for (member, score) in members {
            match set.0.get_mut() {
                PackedForm::Packed(list) if packed::fits(list, member.as_ref()) => {
                    packed::push(list, member.as_ref(), *score);
                    set.keep_within(limits);
                }
                PackedForm::Packed(_) | PackedForm::Large(_) | PackedForm::Paged(_) => {
                    set.insert(member.as_ref(), *score, limits);
                }
            }
        }
        set
    }

    /// A set of the members with these ranks, in the representation that suits them.
    #[must_use]
    pub fn copy_ranks(&self, ranks: Range<usize>, limits: &SortedSetLimits<'_>) -> Self {
        if limits.allow(ranks.len(), 0) {
            let members: Vec<_> = self.members(ranks).map(|(member, score)| (member.to_vec(), score)).collect();
            return Self::of_ordered(&members, limits);
        }
        let mut ranked = RankedMembers::new(limits.hasher);
        for (member, score) in self.members(ranks) {
            member.with_text(|member| ranked.insert(member, score));
        }
        Self::of_ranked(ranked)
    }

    fn of_ranked(ranked: RankedMembers) -> Self {
        Self(PackedOr::large(Box::new(ranked)))
    }

    /// The listpack, of a set that is one in Redis too.
    #[must_use]
    pub fn as_listpack(&self) -> Option<&Listpack> {
        self.as_packed().filter(|list| !list.is_outgrown())
    }

    /// The listpack, which may be outgrown.
    #[must_use]
    pub fn as_packed(&self) -> Option<&Listpack> {
        match self.0.get() {
            PackedForm::Packed(list) => Some(list),
            PackedForm::Large(_) | PackedForm::Paged(_) => None,
        }
    }

    /// Number of members.
    #[must_use]
    pub fn len(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => list.len() / 2,
            PackedForm::Large(ranked) => ranked.len(),
            PackedForm::Paged(tree) => paged::len(tree),
        }
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Bytes of its blocks, in the allocator's size classes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => list.bytes(),
            PackedForm::Large(ranked) => ranked.bytes(),
            PackedForm::Paged(tree) => tree.bytes(),
        }
    }

    /// The name of the representation.
    #[must_use]
    pub fn encoding_name(&self) -> &'static str {
        if self.as_listpack().is_some() { "listpack" } else { "skiplist" }
    }

    /// How many allocations Redis would have, about. So the same sets are freed in the background.
    #[must_use]
    pub fn free_effort(&self) -> usize {
        match self.0.get() {
            PackedForm::Packed(_) => 1,
            PackedForm::Large(ranked) => ranked.len(),
            PackedForm::Paged(tree) => tree.free_effort(),
        }
    }

    /// Calls `with` for each member and the text of its score, by rising score.
    pub fn for_each(&self, with: &mut dyn FnMut(&[&[u8]])) {
        if let Some(tree) = self.pages() {
            return tree.for_each_leaf(|_, leaf| {
                paged::members_in(leaf).for_each(|(member, score)| with(&[member, format_f64(score).as_bytes()]));
            });
        }
        for (member, score) in self.members(0..self.len()) {
            member.with_text(|member| with(&[member, format_f64(score).as_bytes()]));
        }
    }

    /// The members of these ranks with their scores, by rising score; from the highest with `rev()`. Ranks beyond the last are left out.
    pub fn members(
        &self,
        ranks: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (Member<'_>, f64)> + ExactSizeIterator + use<'_> {
        match self.0.get() {
            PackedForm::Packed(list) => Either::Packed(Pairs::new(list, ranks)),
            PackedForm::Large(ranked) => Either::Ranked(Either::Ranked(ranked.range(ranks))),
            PackedForm::Paged(tree) => Either::Ranked(Either::Packed(Box::new(paged::members(tree, ranks)))),
        }
    }

    /// The score of a member.
    #[must_use]
    pub fn score_of(&self, member: &[u8]) -> Option<f64> {
        match self.0.get() {
            PackedForm::Packed(list) => packed::find(list, member).map(|(_, score)| score),
            PackedForm::Large(ranked) => ranked.score_of(member),
            PackedForm::Paged(tree) => paged::score_of(tree, member),
        }
    }

    /// How many members are before this one, and its score.
    #[must_use]
    pub fn rank_of(&self, member: &[u8]) -> Option<(usize, f64)> {
        match self.0.get() {
            PackedForm::Packed(list) => packed::rank_of(list, member),
            PackedForm::Large(ranked) => ranked.rank_of(member),
            PackedForm::Paged(tree) => paged::rank_of(tree, member),
        }
    }

    /// How many members have a score below this one.
    pub fn count_below(&self, score: f64) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => packed::count_while(list, |other| other < score),
            PackedForm::Large(ranked) => ranked.count_by_score(|other| other < score),
            PackedForm::Paged(tree) => paged::count_before(tree, score, false),
        }
    }

    /// How many members have at most this score.
    pub fn count_up_to(&self, score: f64) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => packed::count_while(list, |other| other <= score),
            PackedForm::Large(ranked) => ranked.count_by_score(|other| other <= score),
            PackedForm::Paged(tree) => paged::count_before(tree, score, true),
        }
    }

    /// How many members `is_before` holds for. It must hold for all up to some rank, and for none from there on.
    pub fn partition_point(&self, is_before: impl Fn(&[u8]) -> bool) -> usize {
        match self.0.get() {
            PackedForm::Packed(list) => {
                let is_before = |(member, _): &(Member<'_>, f64)| member.with_text(&is_before);
                Pairs::new(list, 0..usize::MAX).take_while(is_before).count()
            }
            PackedForm::Large(ranked) => ranked.count_by_text(is_before),
            PackedForm::Paged(tree) => paged::partition_point(tree, &is_before),
        }
    }

    /// One step of a scan, which gives all of a packed set at once. Returns the next cursor, or 0 at the end.
    pub fn scan(&self, cursor: u64, mut with: impl FnMut(&[u8], f64)) -> u64 {
        match self.0.get() {
            PackedForm::Packed(_) => {
                self.members(0..self.len()).for_each(|(member, score)| member.with_text(|member| with(member, score)));
                0
            }
            PackedForm::Large(ranked) => ranked.scan(cursor, with),
            PackedForm::Paged(tree) => paged::scan(tree, cursor, with),
        }
    }

    /// Adds a member, or gives it another score; the score that it had. The set goes over to a representation that has room for it.
    pub fn insert(&mut self, member: &[u8], score: f64, limits: &SortedSetLimits<'_>) -> Option<f64> {
        if let PackedForm::Packed(list) = self.0.get_mut() {
            match packed::find(list, member) {
                Some((at, old)) => {
                    if old != score {
                        packed::move_to(list, at, member, score);
                        self.keep_within(limits);
                    }
                    return Some(old);
                }
                None if packed::fits(list, member) => {
                    let count = list.len() / 2 + 1;
                    self.make_room(count, member.len(), limits);
                }
                None => self.become_ranked(limits),
            }
        }
        match self.0.get_mut() {
            PackedForm::Packed(list) => {
                packed::insert(list, member, score);
                self.keep_within(limits);
                None
            }
            PackedForm::Large(ranked) => ranked.insert(member, score),
            PackedForm::Paged(tree) => paged::insert(tree, member, score),
        }
    }

    /// Removes a member; the score that it had.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        match self.0.get_mut() {
            PackedForm::Packed(list) => {
                let (at, score) = packed::find(list, member)?;
                list.remove_run(at, 2);
                Some(score)
            }
            PackedForm::Large(ranked) => ranked.remove(member),
            PackedForm::Paged(tree) => paged::remove(tree, member),
        }
    }

    /// Removes the members of these ranks, which there are.
    pub fn remove_ranks(&mut self, ranks: Range<usize>) {
        match self.0.get_mut() {
            PackedForm::Packed(list) => packed::remove_ranks(list, ranks),
            PackedForm::Large(ranked) => ranked.remove_ranks(ranks),
            PackedForm::Paged(tree) => paged::remove_ranks(tree, ranks),
        }
    }

    /// Makes it outgrown or large if `count` new members, the longest of `longest` bytes, would exceed the limits by
    /// themselves. Duplicates count, as in Redis.
    pub fn make_room(&mut self, count: usize, longest: usize, limits: &SortedSetLimits<'_>) {
        let PackedForm::Packed(list) = self.0.get_mut() else { return };
        if limits.allow(count, longest) {
            return;
        }
        list.outgrow();
        if count as u64 > limits.entries || longest > OUTGROWN_BYTES_MAX || list.needs_table() {
            self.become_ranked(limits);
        }
    }

    /// Converts to the large form if a change has left an outgrown list too large.
    fn keep_within(&mut self, limits: &SortedSetLimits<'_>) {
        if self.as_packed().is_some_and(Listpack::needs_table) {
            self.become_ranked(limits);
        }
    }

    /// Starts the stepwise snapshot. The collection must not be packed.
    pub fn begin_handover(&mut self, record: Handover) {
        if let PackedForm::Large(ranked) = self.0.get_mut() {
            ranked.begin_handover(record);
        }
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        match self.0.get_mut() {
            PackedForm::Large(ranked) => ranked.as_stepwise(),
            PackedForm::Packed(_) | PackedForm::Paged(_) => None,
        }
    }

    fn become_ranked(&mut self, limits: &SortedSetLimits<'_>) {
        let mut ranked = RankedMembers::new(limits.hasher);
        for (member, score) in self.members(0..self.len()) {
            member.with_text(|member| ranked.insert(member, score));
        }
        *self = Self::of_ranked(ranked);
    }
}
