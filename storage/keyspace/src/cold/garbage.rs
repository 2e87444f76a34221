//! Deletes the pages that no tree has any more.
//!
//! A checkpoint walks down from each old root, and stops at the pages that a new tree keeps. Whatever it passes is dead. A batch
//! deletes only so many records, so deleting a huge value leaves notes of its dead branches, and later batches go on from those.

use super::paging::read_pieces;
use simurgh_engines::{BatchBuilder, Error, View};
use simurgh_formats::engine::{damaged, keys};
use simurgh_protocol::knobs::Knob;
use simurgh_values::paged::{PageHome, StoredRoot, StoredSubtree};
use std::collections::BTreeSet;

/// The records that one batch deletes beside those that it must.
const DELETED_MAX: usize = 16_384;
const NOTES_BYTES: usize = 16 << 10;

#[derive(Default)]
pub(super) struct Garbage {
    old: Vec<(PageHome, StoredSubtree)>,
    /// The values and numbers of the pages that stay.
    kept: BTreeSet<(u64, u64)>,
}

impl Garbage {
    pub fn add_old(&mut self, space: u64, root: &StoredRoot) {
        self.old.extend(root.all_subtrees(space));
    }

    pub fn keep(&mut self, value: u64, numbers: &[u64]) {
        self.kept.extend(numbers.iter().map(|number| (value, *number)));
    }

    /// Adds the deletions to a batch. Returns whether it leaves notes. This may block.
    pub fn delete(mut self, view: &dyn View, batch: &mut BatchBuilder) -> Result<bool, Error> {
        let (mut left, mut has_notes) = (Knob::CheckpointKeys.or(DELETED_MAX), false);
        while let Some((home, subtree)) = self.old.pop() {
            if self.kept.contains(&(home.value, subtree.page.number)) {
                continue;
            }
            // Below a dead branch of a tree that lives on, any page may be kept. Only this batch knows which.
            let lives_on = self.kept.range((home.value, 0)..=(home.value, u64::MAX)).next().is_some();
            if left == 0 && subtree.height > 0 && !lives_on {
                batch.put(keys::garbage(home.space, home.value, subtree.page, subtree.height), Vec::new());
                has_notes = true;
                continue;
            }
            self.old.extend(children_of(view, home, subtree)?.into_iter().map(|child| (home, child)));
            subtree.page.numbers().for_each(|number| batch.delete(keys::part(home.space, home.value, number)));
            left = left.saturating_sub(1);
        }
        Ok(has_notes)
    }
}

/// The pages below a damaged branch cannot be found, so they stay on the disk.
pub(super) fn children_of(
    view: &dyn View,
    home: PageHome,
    subtree: StoredSubtree,
) -> Result<Vec<StoredSubtree>, Error> {
    match (subtree.height > 0).then(|| read_pieces(view, home, subtree.page)) {
        Some(Ok(bytes)) => Ok(subtree.children(&bytes).unwrap_or_default()),
        Some(Err(Error::Damaged(_))) | None => Ok(Vec::new()),
        Some(Err(error)) => Err(error),
    }
}

/// Adds the deletion of some noted pages of a space to a batch. Returns false if there are none. This may block.
pub fn collect_garbage(view: &dyn View, space: u64, batch: &mut BatchBuilder) -> Result<bool, Error> {
    let mut garbage = Garbage::default();
    for note in view.salvage(&keys::all_garbage(space), Knob::DueBytes.or(NOTES_BYTES))?.records {
        let (value, subtree) = keys::split_garbage(&note.key).ok_or_else(|| damaged("a note of a dead page"))?;
        garbage.old.push((PageHome { space, value }, subtree));
        batch.delete(note.key);
    }
    let has_notes = !garbage.old.is_empty();
    garbage.delete(view, batch)?;
    Ok(has_notes)
}
