//! The elements of large sorted sets, found by member and by rank.
//!
//! ```text
//! scored member:  [ score f64 ][ length ][ member ]
//! ```
//!
//! Each is one block that two structures point to: a [`Dict`] by member, which owns it, and a [`Ranked`] by score and member.
//! Redis shares its skip list's nodes with a hash table in the same way.
//!
//! The invariant behind the unsafe code: a `Handle` exists only in the tree of a [`ScoredDict`] (or on the stack of its methods),
//! and the block it points to is owned by the table beside it. Blocks do not move, whatever the table does, since it moves only
//! pointers to them; a handle leaves the tree before its block leaves the table or gets another score.
#![allow(unsafe_code)]

use crate::entry::LENGTH_MAX;
use crate::handover::{Handover, SnapshotPiece, StepBudget, Stepwise, save_all};
use crate::primitives::key_hash::KeyHasher;
use crate::primitives::random::Random;
use crate::relocation::Relocation;
use crate::tables::dict::Dict;
use crate::tables::dict::handover::DictHandover;
use crate::tables::ranked::{Ranked, Ranking};
use crate::tables::tagged_block::{BlockElement, TaggedBlock, length_width};
use std::marker::PhantomData;
use std::ops::Range;

/// Members that a snapshot writes together.
const TOGETHER: usize = 64;
const SCORE: usize = size_of::<f64>();

/// A member with its score.
#[derive(Debug)]
pub struct Scored(TaggedBlock);

/// A borrowed member with its score.
#[derive(Clone, Copy, Debug)]
pub struct ScoredRef<'a> {
    block: TaggedBlock,
    owner: PhantomData<&'a Scored>,
}

impl<'a> ScoredRef<'a> {
    /// The score.
    #[must_use]
    #[inline]
    pub fn score(&self) -> f64 {
        // SAFETY: every block begins with its score.
        let bytes = unsafe { self.block.bytes(0, SCORE) };
        f64::from_ne_bytes(bytes.try_into().expect("a score takes eight bytes"))
    }

    /// The member.
    #[must_use]
    #[inline]
    pub fn member(&self) -> &'a [u8] {
        // SAFETY: the length is behind the score, and as many bytes behind it; the block is borrowed for `'a`.
        unsafe {
            let (length, offset) = self.block.length(SCORE);
            self.block.bytes(offset, length)
        }
    }

    fn size(&self) -> usize {
        let length = self.member().len();
        SCORE + length_width(length) + length
    }
}

impl Scored {
    /// A member of at most [`LENGTH_MAX`] bytes, with its score.
    #[must_use]
    pub fn new(member: &[u8], score: f64) -> Self {
        assert!(member.len() <= LENGTH_MAX, "a member is below 2 GiB");
        let block = TaggedBlock::allocate(SCORE + length_width(member.len()) + member.len(), 0);
        // SAFETY: the block is new, and was allocated for exactly the parts written here.
        unsafe {
            let offset = block.write(0, &score.to_ne_bytes());
            let offset = block.write_length(offset, member.len());
            block.write(offset, member);
        }
        Self(block)
    }

    /// A view of the member.
    #[must_use]
    pub fn view(&self) -> ScoredRef<'_> {
        ScoredRef { block: self.0, owner: PhantomData }
    }

    /// Replaces the score.
    fn set_score(&mut self, score: f64) {
        // SAFETY: `new` begins every block with its score, and `&mut self` is exclusive.
        unsafe { self.0.write(0, &score.to_ne_bytes()) };
    }
}

impl Drop for Scored {
    fn drop(&mut self) {
        // SAFETY: the element owned the block, which was allocated for this size.
        unsafe { self.0.free(self.view().size()) }
    }
}

// SAFETY: the raw pointer is the block's; only the score is written again.
unsafe impl BlockElement for Scored {
    type View<'a> = ScoredRef<'a>;

    fn block(&self) -> TaggedBlock {
        self.0
    }

    unsafe fn of_block(block: TaggedBlock) -> Self {
        Self(block)
    }

    #[inline]
    unsafe fn view_block<'a>(block: TaggedBlock) -> ScoredRef<'a> {
        ScoredRef { block, owner: PhantomData }
    }

    #[inline]
    fn key_of(view: Self::View<'_>) -> &[u8] {
        view.member()
    }

    fn size_of(view: Self::View<'_>) -> usize {
        view.size()
    }
}

/// The tree's pointer to a block that the table owns.
#[derive(Clone, Copy)]
struct Handle(TaggedBlock);

impl Handle {
    /// # Safety
    /// The handle and its copies are used only while the element is alive.
    unsafe fn of(element: &Scored) -> Self {
        Self(element.0)
    }

    /// # Safety
    /// The element is neither freed nor changed during `'a`.
    #[inline]
    unsafe fn view<'a>(self) -> ScoredRef<'a> {
        ScoredRef { block: self.0, owner: PhantomData }
    }
}

impl Ranking for Handle {
    #[inline]
    fn score(self) -> f64 {
        // SAFETY: `Handle::of` requires a live element at every use, and the view ends here.
        unsafe { self.view() }.score()
    }

    #[inline]
    fn prefetch(self) {
        self.0.prefetch();
    }
}

/// Members with scores, found by member and by rank. Members of equal score are in the order of their bytes.
#[derive(Debug)]
pub struct ScoredDict {
    dict: Dict<Scored>,
    ranked: Ranked<Handle>,
}

impl ScoredDict {
    /// A step of a defragmentation. Returns the next position, 0 at the end.
    pub(crate) fn relocate(&mut self, position: u64, relocation: &mut Relocation) -> u64 {
        let mut wanted = Vec::new();
        let next = self.dict.relocate(position, relocation, |element, relocation| {
            wanted.extend(Some(element.view().member()).filter(|member| relocation.wants(member)).map(<[u8]>::to_vec));
        });
        for member in wanted {
            let score = self.score_of(&member).expect("the scan has just found it");
            let (rank, element) = (self.place(score, &member), Scored::new(&member, score));
            // The old handle leaves the tree before its block leaves the table.
            self.ranked.remove(rank);
            // SAFETY: the table owns the element from the next line on.
            let handle = unsafe { Handle::of(&element) };
            self.dict.insert(element);
            self.ranked.insert(rank, handle);
        }
        next
    }

    /// An empty set, for members hashed by `hasher`.
    #[must_use]
    pub fn new(hasher: &KeyHasher) -> Self {
        Self { dict: Dict::new(hasher), ranked: Ranked::default() }
    }

    /// As [`Dict::reserve`].
    pub fn reserve(&mut self, count: usize) {
        self.dict.reserve(count);
    }

    /// Number of members.
    #[must_use]
    pub fn len(&self) -> usize {
        self.dict.len()
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.dict.is_empty()
    }

    /// Bytes of members, table and tree.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.dict.bytes() + self.ranked.bytes()
    }

    /// The score of a member.
    #[must_use]
    pub fn score_of(&self, member: &[u8]) -> Option<f64> {
        self.dict.get(member).map(|found| found.score())
    }

    /// Begins to load the member's bucket. Returns the hash, which is the same in every set of this process.
    #[must_use]
    pub fn prefetch(&self, member: &[u8]) -> u64 {
        self.dict.prefetch(member)
    }

    /// The score of a member whose hash is known.
    #[must_use]
    pub fn score_of_hashed(&self, hash: u64, member: &[u8]) -> Option<f64> {
        self.dict.get_hashed(hash, member).map(|found| found.score())
    }

    /// How many members are before this one, or would be if it had this score.
    fn place(&self, score: f64, member: &[u8]) -> usize {
        // SAFETY: the table owns the block of every handle in the tree, and `&self` keeps both unchanged.
        let member_of = |found: Handle| unsafe { found.view() }.member();
        // Where scores rise, as times do, one look at the last member saves the search.
        let is_before = |other: f64, found: Handle| other < score || (other == score && member_of(found) < member);
        match self.ranked.last() {
            Some(last) if is_before(last.score(), last) => self.ranked.len(),
            Some(_) | None => self.ranked.partition_point(is_before),
        }
    }

    /// Adds a member, or gives it another score. Returns the score that it had. The score is not NaN.
    pub fn insert(&mut self, member: &[u8], score: f64) -> Option<f64> {
        assert!(!score.is_nan(), "NaN has no place in an order");
        let mut handle = None;
        let is_new = self.dict.insert_with(member, || {
            let element = Scored::new(member, score);
            // SAFETY: the handle goes into the tree, and `remove` and `remove_range` take it out before they free the element.
            handle = Some(unsafe { Handle::of(&element) });
            element
        });
        if let Some(handle) = handle.filter(|_| is_new) {
            self.ranked.insert(self.place(score, member), handle);
            return None;
        }
        let (old, block) = self.dict.get(member).map(|found| (found.score(), found.block))?;
        if old != score {
            let handle = self.ranked.remove(self.place(old, member));
            assert!(handle.0 == block, "tree and table agree");
            self.dict.change(member, |element| element.set_score(score));
            self.ranked.insert(self.place(score, member), handle);
        }
        Some(old)
    }

    /// Removes a member. Returns the score that it had.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        let (score, block) = self.dict.get(member).map(|found| (found.score(), found.block))?;
        let handle = self.ranked.remove(self.place(score, member));
        assert!(handle.0 == block, "tree and table agree");
        self.dict.remove(member);
        Some(score)
    }

    /// Removes at most `count` members from rank `start` on, giving each to `removed` first. Returns how many there were.
    pub fn remove_range(&mut self, start: usize, count: usize, mut removed: impl FnMut(ScoredRef<'_>)) -> usize {
        let count = count.min(self.len().saturating_sub(start));
        for _ in 0..count {
            // SAFETY: the table still owns the block, and then `element` does, which outlives the view.
            let found = unsafe { self.ranked.remove(start).view() };
            // The member leaves both structures first, so that they agree if `removed` panics.
            let element = self.dict.remove(found.member()).expect("tree and table agree");
            removed(element.view());
        }
        count
    }

    /// The rank of a member, by rising score.
    #[must_use]
    pub fn rank_of(&self, member: &[u8]) -> Option<usize> {
        self.score_of(member).map(|score| self.place(score, member))
    }

    /// The member that has `rank` others before it.
    #[must_use]
    pub fn by_rank(&self, rank: usize) -> Option<ScoredRef<'_>> {
        // SAFETY: the table owns the block of every handle in the tree, and `&self` keeps both unchanged.
        self.ranked.nth(rank).map(|found| unsafe { found.view() })
    }

    /// The members of scattered ranks, each below the length.
    pub fn at_ranks(&self, ranks: &[usize]) -> impl Iterator<Item = ScoredRef<'_>> + use<'_> {
        // SAFETY: the table owns the block of every handle in the tree, and `&self` keeps both unchanged.
        self.ranked.at_ranks(ranks).map(|found| unsafe { found.view() })
    }

    /// The members of these ranks, by rising score, or by falling score with `rev()`. Ranks beyond the last are left out.
    pub fn range(
        &self,
        ranks: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = ScoredRef<'_>> + ExactSizeIterator + use<'_> {
        // SAFETY: the table owns the block of every handle in the tree, and `&self` keeps both unchanged.
        self.ranked.range(ranks).map(|found| unsafe { found.view() })
    }

    /// How many members have a score below this one: the rank of the first that has not.
    #[must_use]
    pub fn count_below(&self, score: f64) -> usize {
        self.ranked.partition_point(|other, _| other < score)
    }

    /// How many members have at most this score: the rank of the first that has more.
    #[must_use]
    pub fn count_up_to(&self, score: f64) -> usize {
        self.ranked.partition_point(|other, _| other <= score)
    }

    /// How many members `is_before` holds for. It must hold for all up to some rank, and for none from there on.
    pub fn partition_point(&self, mut is_before: impl FnMut(f64, &[u8]) -> bool) -> usize {
        // SAFETY: the table owns the block of every handle in the tree, and `&self` keeps both unchanged.
        self.ranked.partition_point(|score, found| is_before(score, unsafe { found.view() }.member()))
    }

    /// One step of a scan, as [`Dict::scan`].
    pub fn scan(&self, cursor: u64, with: impl FnMut(ScoredRef<'_>)) -> u64 {
        self.dict.scan(cursor, with)
    }

    /// A member picked at random, each as likely as any other.
    #[must_use]
    pub fn random(&self, random: &mut Random) -> Option<ScoredRef<'_>> {
        self.dict.random(random)
    }

    /// Frees the set in steps of a few thousand members.
    #[must_use]
    pub fn dismantle(self) -> Dismantled {
        Dismantled(self)
    }
}

/// How many members ahead a copy prefetches their buckets.
const COPY_AHEAD: usize = 8;

impl Clone for ScoredDict {
    fn clone(&self) -> Self {
        let mut copy = Self { dict: self.dict.emptied(), ranked: Ranked::default() };
        copy.reserve(self.len());
        let mut ahead = self.range(COPY_AHEAD..self.len());
        for found in self.range(0..self.len()) {
            ahead.next().inspect(|later| _ = copy.prefetch(later.member()));
            copy.insert(found.member(), found.score());
        }
        copy
    }
}

impl ScoredDict {
    /// Starts the stepwise snapshot.
    pub fn begin_handover(&mut self, record: Handover) {
        self.dict.begin_handover(record);
    }

    /// Writes unseen members from where the visit was to where it comes to, if that is not the end.
    fn write_some(&self, unsaved: &mut DictHandover, step: StepBudget, piece: &mut SnapshotPiece) {
        let passed = unsaved.record.form.passed.take();
        let end = passed.map_or(self.len(), |(score, member)| self.place(score, &member));
        let (mut looked, mut unseen) = (0, Vec::with_capacity(TOGETHER));
        let mut found = self.range(0..end).rev().peekable();
        while let Some(last) = found.next() {
            let hash = self.dict.hash(last.member());
            if unsaved.is_unseen(self.dict.index(hash), hash) {
                unseen.push(last);
            }
            looked += 1;
            if unseen.len() == TOGETHER || looked == step.entries || found.peek().is_none() {
                unsaved.record.write(piece, |form, out| save_all::<Scored>(&unseen, form, out));
                unseen.clear();
            }
            if (looked == step.entries || piece.bytes.len() >= step.bytes) && unseen.is_empty() {
                unsaved.record.form.passed = Some((last.score(), last.member().into()));
                break;
            }
        }
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        if self.dict.unsaved.is_some() { Some(self) } else { None }
    }
}

/// Members are written from the greatest down, the order that loads fastest.
impl Stepwise for ScoredDict {
    fn record(&self) -> Option<&Handover> {
        self.dict.record()
    }

    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        let Some(mut unsaved) = self.dict.unsaved.take() else { return true };
        if unsaved.record.is_cancelled() {
            return true;
        }
        unsaved.record.resume(piece);
        self.write_some(&mut unsaved, step, piece);
        if unsaved.record.form.passed.is_some() {
            self.dict.unsaved.put_back(unsaved);
            return false;
        }
        unsaved.record.end(piece);
        true
    }
}

/// One that is freed before a snapshot has seen it is kept for that.
impl Drop for ScoredDict {
    fn drop(&mut self) {
        let Some(plan) = self.dict.unsaved.as_ref().map(|unsaved| unsaved.record.plan().clone()) else { return };
        if let Some(dict) = self.dict.rescue() {
            let kept = Self { dict, ranked: std::mem::take(&mut self.ranked) };
            let bytes = kept.bytes();
            plan.adopt(Box::new(kept), bytes);
        }
    }
}

/// A set that is being freed. The tree goes first, so that none of its handles outlives what it points to.
#[derive(Debug)]
pub struct Dismantled(ScoredDict);

impl Dismantled {
    /// Frees some more. Returns whether there is more to free.
    pub fn shed(&mut self) -> bool {
        self.0.ranked.shed() > 0 || self.0.dict.shed() > 0
    }
}

#[cfg(test)]
mod tests;
