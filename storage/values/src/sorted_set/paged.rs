//! A sorted set in pages: one tree with two records for each member.
//!
//! ```text
//! by score:  0, the score (8 bytes that sort as it does), the member  ->  nothing, or one byte for -0
//! by name:   1, the member's hash (4 bytes), the member               ->  the score
//! ```
//!
//! The records by score come first, so their ranks are those of the members. Some records by name may be [leftovers].

use super::SortedSet;
use super::leftovers::{self, is_leftover};
use crate::leaves::Member;
use crate::packed::packed_or::PackedOr;
use crate::paged::hashed::{self, joined};
use crate::paged::{Leaf, PageRecord, PageSource, PageTree, TreeKind};
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

const BY_SCORE: u8 = 0;
const PREFIX_BYTES: usize = 9;
const SIGN: u64 = 1 << 63;

impl SortedSet {
    pub(crate) fn of_pages(tree: PageTree) -> Self {
        Self(PackedOr::paged(tree))
    }

    /// Its pages, if that is its form.
    #[must_use]
    pub fn pages(&self) -> Option<&PageTree> {
        self.0.pages()
    }

    /// `None` if it has pages already.
    pub(crate) fn to_pages(&self, source: &Arc<dyn PageSource>) -> Option<PageTree> {
        if self.pages().is_some() {
            return None;
        }
        let mut tree = PageTree::new(TreeKind::Ranking, source);
        let members: Vec<_> =
            self.members(0..self.len()).map(|(member, score)| (member.to_vec(), score.to_le_bytes())).collect();
        for (member, score) in &members {
            with_record(member, f64::from_le_bytes(*score), |record| tree.push(record));
        }
        tree.push_named(members.iter().map(|(member, score)| PageRecord::new(member, score)));
        Some(tree)
    }

    /// Uses the pages that giving a member this score would change. `score` gets the old one, and `None` stands for a removal.
    pub fn touch_member(&self, member: &[u8], score: impl FnOnce(Option<f64>) -> Option<f64>) {
        let Some(tree) = self.pages() else { return };
        let old = score_of(tree, member);
        old.into_iter()
            .chain(score(old))
            .for_each(|score| with_record(member, score, |record| _ = tree.get(record.key)));
    }

    /// Uses the pages that removing these ranks would read.
    pub fn touch_removal(&self, ranks: Range<usize>) {
        let Some(tree) = self.pages().filter(|_| ranks.len() < self.len()) else { return };
        tree.touch_edges(ranks.clone());
        if leftovers::are_left_by(tree, &ranks) {
            return [ranks.start, ranks.end - 1].into_iter().for_each(|rank| tree.touch(rank..rank + 1));
        }
        tree.touch(ranks.clone());
        tree.records(ranks).for_each(|record| _ = tree.get_named(member_of(record).0));
    }

    /// Uses the pages of a scan that ends after `count` members, or after `steps_max`.
    pub fn touch_scan(&self, mut cursor: u64, count: usize, steps_max: usize) {
        let Some(tree) = self.pages() else { return };
        tree.touch_scan(cursor, count);
        let mut seen = 0;
        for _ in 0..if tree.leftovers.is_none() || tree.is_blocked() { 0 } else { steps_max } {
            cursor = scan(tree, cursor, |_, _| seen += 1);
            if cursor == 0 || seen >= count {
                break;
            }
        }
    }
}

/// The front of a key by score. The two zeros are equal.
fn prefix_of(score: f64) -> [u8; PREFIX_BYTES] {
    let bits = (score + 0.0).to_bits();
    let mut prefix = [BY_SCORE; PREFIX_BYTES];
    prefix[1..].copy_from_slice(&if bits & SIGN == 0 { bits | SIGN } else { !bits }.to_be_bytes());
    prefix
}

pub(crate) fn with_record<R>(member: &[u8], score: f64, with: impl FnOnce(PageRecord<'_>) -> R) -> R {
    let value: &[u8] = if score.to_bits() == SIGN { &[1] } else { &[] };
    joined(&prefix_of(score), member, |key| with(PageRecord::new(key, value)))
}

/// The member and the score in a record by score.
pub(crate) fn member_of(record: PageRecord<'_>) -> (&[u8], f64) {
    let Some(([_, ordered @ ..], member)) = record.key.split_first_chunk::<PREFIX_BYTES>() else { return (b"", 0.0) };
    let ordered = u64::from_be_bytes(*ordered);
    let bits = if ordered & SIGN == 0 { !ordered } else { ordered & !SIGN };
    (member, if record.value.is_empty() { f64::from_bits(bits) } else { -0.0 })
}

/// The score in a record by name.
pub(crate) fn score_in(record: PageRecord<'_>) -> f64 {
    record.value.first_chunk().map_or(0.0, |bytes| f64::from_le_bytes(*bytes))
}

/// The members in the records by score of a leaf.
pub(crate) fn members_in(leaf: &Leaf) -> impl Iterator<Item = (&[u8], f64)> {
    leaf.records().iter().take_while(|record| record.key.first() == Some(&BY_SCORE)).map(member_of)
}

pub(super) fn len(tree: &PageTree) -> usize {
    tree.len().saturating_sub(tree.leftovers.as_ref().map_or(0, |leftovers| leftovers.count)) / 2
}

pub(super) fn members(
    tree: &PageTree,
    ranks: Range<usize>,
) -> impl DoubleEndedIterator<Item = (Member<'_>, f64)> + ExactSizeIterator {
    let records = tree.records(ranks.start..ranks.end.min(len(tree)));
    records.map(member_of).map(|(member, score)| (Member::Bytes(member), score))
}

pub(super) fn score_of(tree: &PageTree, member: &[u8]) -> Option<f64> {
    tree.get_named(member).filter(|record| !is_leftover(tree, *record)).map(score_in)
}

pub(super) fn rank_of(tree: &PageTree, member: &[u8]) -> Option<(usize, f64)> {
    let score = score_of(tree, member)?;
    Some((with_record(member, score, |record| tree.partition_point(&|key| key < record.key)), score))
}

/// How a key, or the front of one, compares with all keys of a score.
fn compare(key: &[u8], prefix: &[u8; PREFIX_BYTES]) -> Ordering {
    key[..key.len().min(PREFIX_BYTES)].cmp(prefix)
}

/// How many members have a lower score, or with `is_included` at most this one.
pub(super) fn count_before(tree: &PageTree, score: f64, is_included: bool) -> usize {
    let (prefix, last) = (prefix_of(score), if is_included { Ordering::Equal } else { Ordering::Less });
    match (score, is_included) {
        (f64::NEG_INFINITY, false) => 0,
        (f64::INFINITY, true) => len(tree),
        _ => tree.partition_point(&|key| compare(key, &prefix) <= last),
    }
}

/// An order by members needs equal scores. Of any others, only the members with the lowest score are looked at.
pub(super) fn partition_point(tree: &PageTree, is_before: &dyn Fn(&[u8]) -> bool) -> usize {
    let Some(prefix) = tree.nth(0).map(|first| prefix_of(member_of(first).1)) else { return 0 };
    tree.partition_point(&|key| match compare(key, &prefix) {
        Ordering::Equal => is_before(&key[PREFIX_BYTES..]),
        order @ (Ordering::Less | Ordering::Greater) => order.is_lt(),
    })
}

pub(super) fn scan(tree: &PageTree, cursor: u64, mut with: impl FnMut(&[u8], f64)) -> u64 {
    tree.scan(cursor, |record| {
        if !is_leftover(tree, record) {
            with(hashed::name_in(&record), score_in(record));
        }
    })
}

pub(super) fn insert(tree: &mut PageTree, member: &[u8], score: f64) -> Option<f64> {
    let old = score_of(tree, member);
    if old != Some(score) {
        old.into_iter().for_each(|old| _ = with_record(member, old, |record| tree.remove(record.key)));
        with_record(member, score, |record| tree.insert(record));
        let is_new_name = tree.insert_named(member, &score.to_le_bytes(), None);
        leftovers::forget(tree, usize::from(old.is_none() && !is_new_name));
    }
    old
}

pub(super) fn remove(tree: &mut PageTree, member: &[u8]) -> Option<f64> {
    let score = score_of(tree, member)?;
    tree.remove_named(member);
    with_record(member, score, |record| tree.remove(record.key));
    leftovers::report(tree);
    Some(score)
}

pub(super) fn remove_ranks(tree: &mut PageTree, ranks: Range<usize>) {
    if ranks.len() == len(tree) {
        tree.leftovers = None;
        return tree.remove_ranks(0..tree.len());
    }
    if leftovers::are_left_by(tree, &ranks) {
        return leftovers::leave(tree, ranks);
    }
    let members: Vec<Vec<u8>> = tree.records(ranks.clone()).map(|record| member_of(record).0.to_vec()).collect();
    members.iter().for_each(|member| _ = tree.remove_named(member));
    tree.remove_ranks(ranks);
    leftovers::report(tree);
}
