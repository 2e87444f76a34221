//! *Leftovers* are the records by name that the removal of a long range leaves in a sorted set in pages.
//!
//! The records by score of a range lie together, but its names lie in as many pages as it has members. So only the former are
//! removed at once. A record by name then counts only if it has its twin by score, and a sweep deletes the others in steps.
//!
//! ```text
//! annex: their number; the length and the bytes of the lowest removed key by score; the highest such key
//! ```

use super::SortedSet;
use super::paged::{len, member_of, score_in, with_record};
use crate::codec::cursor::Cursor;
use crate::codec::length::{read_length, write_length};
use crate::paged::{ElementType, PageRecord, PageSizes, PageSource, PageTree, Place, hashed};
use std::ops::Range;
use std::sync::Arc;

/// A sweep rewrites all pages of names. So it waits until there is a leftover for each so many members.
const MEMBERS_PER_LEFTOVER: usize = 8;
/// The names in one step of a sweep. Each may need the page of its twin.
const NAMES_PER_STEP: usize = 256;

#[derive(Debug)]
pub(crate) struct Leftovers {
    pub count: usize,
    /// A name whose twin would lie outside of these two keys needs no check.
    lowest: Vec<u8>,
    highest: Vec<u8>,
}

/// Whether a key by score lies in a range whose removal has left names behind.
pub(crate) fn may_be_removed(tree: &PageTree, key: &[u8]) -> bool {
    tree.leftovers.as_ref().is_some_and(|leftovers| (&leftovers.lowest[..]..=&leftovers.highest[..]).contains(&key))
}

/// Whether a record by name has no member. Within a plan, a missing page makes it count as a member.
pub(super) fn is_leftover(tree: &PageTree, record: PageRecord<'_>) -> bool {
    tree.leftovers.is_some()
        && with_record(hashed::name_in(&record), score_in(record), |twin| {
            may_be_removed(tree, twin.key) && tree.leaf(Place::Key(twin.key)).is_some() && tree.get(twin.key).is_none()
        })
}

/// A tree with the same members and no leftovers. It needs only the records by score, because the names may not fit into memory.
pub(crate) fn copy_members(tree: &PageTree, source: &Arc<dyn PageSource>) -> PageTree {
    let mut copy = PageTree::new(ElementType::SortedSet.tree_kind(), source);
    let mut members = Vec::with_capacity(len(tree));
    for record in tree.records(0..len(tree)) {
        copy.push(record);
        let (member, score) = member_of(record);
        members.push((member, score.to_le_bytes()));
    }
    copy.push_named(members.iter().map(|(member, score)| PageRecord::new(member, score)));
    copy
}

/// Whether removing these ranks leaves their names behind.
pub(super) fn are_left_by(tree: &PageTree, ranks: &Range<usize>) -> bool {
    let loaded_bytes = (ranks.len() as u64).saturating_mul(PageSizes::USUAL.leaf_bytes as u64);
    ranks.len() > 1 && tree.should_not_keep(loaded_bytes)
}

/// Removes the records by score of these ranks, and makes their names leftovers.
pub(super) fn leave(tree: &mut PageTree, ranks: Range<usize>) {
    let key_at = |rank| tree.nth(rank).expect("the plan has both ends of the range").key.to_vec();
    let mut new = Leftovers { count: ranks.len(), lowest: key_at(ranks.start), highest: key_at(ranks.end - 1) };
    if let Some(old) = tree.leftovers.take() {
        new.count += old.count;
        (new.lowest, new.highest) = (new.lowest.min(old.lowest), new.highest.max(old.highest));
    }
    tree.remove_ranks(ranks);
    tree.leftovers = Some(Box::new(new));
    report(tree);
}

/// So many have been deleted, or replaced by members.
pub(super) fn forget(tree: &mut PageTree, count: usize) {
    tree.leftovers.iter_mut().for_each(|leftovers| leftovers.count = leftovers.count.saturating_sub(count));
    tree.leftovers.take_if(|leftovers| leftovers.count == 0);
}

/// Tells the engine, after any change that may have made a sweep due.
pub(super) fn report(tree: &PageTree) {
    if tree.leftovers.is_some() {
        tree.source().note_leftovers(is_due(tree));
    }
}

fn is_due(tree: &PageTree) -> bool {
    tree.leftovers.as_ref().is_some_and(|leftovers| leftovers.count > len(tree) / MEMBERS_PER_LEFTOVER)
}

/// What one step of a sweep has found.
#[derive(Debug, Default)]
pub struct FoundLeftovers {
    pub names: Vec<Vec<u8>>,
    /// That of the next step, or 0 at the end.
    pub cursor: u64,
}

impl SortedSet {
    /// Whether its pages have names that are no members.
    #[must_use]
    pub fn has_leftovers(&self) -> bool {
        self.pages().is_some_and(|tree| tree.leftovers.is_some())
    }

    /// Whether it has so many leftovers that they should be swept.
    #[must_use]
    pub fn needs_sweep(&self) -> bool {
        self.pages().is_some_and(is_due)
    }

    /// The leftovers among the next names from `cursor` on. Within a plan, this uses the pages of that step.
    #[must_use]
    pub fn find_leftovers(&self, cursor: u64) -> FoundLeftovers {
        let Some(tree) = self.pages().filter(|tree| tree.leftovers.is_some()) else { return FoundLeftovers::default() };
        tree.touch_scan(cursor, NAMES_PER_STEP);
        let mut found = FoundLeftovers { names: Vec::new(), cursor };
        for _ in 0..if tree.is_blocked() { 0 } else { NAMES_PER_STEP } {
            found.cursor = tree.scan(found.cursor, |record| {
                found.names.extend(is_leftover(tree, record).then(|| hashed::name_in(&record).to_vec()));
            });
            if found.cursor == 0 {
                break;
            }
        }
        found
    }

    /// Deletes the leftovers that have just been found.
    pub fn delete_leftovers(&mut self, found: &FoundLeftovers) {
        let Some(tree) = self.0.pages_mut() else { return };
        let count = found.names.iter().filter(|name| tree.remove_named(name)).count();
        forget(tree, count);
    }

    /// Empty unless it has leftovers.
    pub(crate) fn annex(&self) -> Vec<u8> {
        let mut annex = Vec::new();
        if let Some(Leftovers { count, lowest, highest }) = self.pages().and_then(|tree| tree.leftovers.as_deref()) {
            [*count, lowest.len()].into_iter().for_each(|number| write_length(&mut annex, number as u64));
            [lowest, highest].into_iter().for_each(|key| annex.extend_from_slice(key));
        }
        annex
    }

    /// Returns `None` if the annex is malformed.
    pub(crate) fn of_stored(mut tree: PageTree, annex: &[u8]) -> Option<Self> {
        if !annex.is_empty() {
            let mut cursor = Cursor::new(annex);
            let mut number = || usize::try_from(read_length(&mut cursor).ok()?).ok();
            let (count, lowest_bytes) = (number().filter(|count| *count < tree.len())?, number()?);
            let (lowest, highest) = annex[cursor.consumed()..].split_at_checked(lowest_bytes)?;
            tree.leftovers = Some(Box::new(Leftovers { count, lowest: lowest.into(), highest: highest.into() }));
            report(&tree);
        }
        Some(Self::of_pages(tree))
    }
}
