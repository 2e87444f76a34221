//! Looks one member up in several sorted sets, and hashes it only once.

use super::SortedSet;
use crate::packed::listpack::Item;
use crate::packed::packed_or::PackedForm;

/// A member that is to be looked up.
pub struct ScoreProbe<'a> {
    pub member: Item<'a>,
    hash: Option<u64>,
}

impl<'a> ScoreProbe<'a> {
    /// Begins to load the member's bucket in `set`. Make several probes before using one, so that their work overlaps.
    #[must_use]
    #[inline]
    pub fn new(member: Item<'a>, set: Option<&SortedSet>) -> Self {
        let hash = match set.map(|set| set.0.get()) {
            Some(PackedForm::Large(table)) => Some(member.with_text(|text| table.prefetch(text))),
            Some(PackedForm::Packed(_) | PackedForm::Paged(_)) | None => None,
        };
        Self { member, hash }
    }

    /// The member's score in any set.
    #[must_use]
    #[inline]
    pub fn score_in(&self, set: &SortedSet) -> Option<f64> {
        self.member.with_text(|text| match (set.0.get(), self.hash) {
            (PackedForm::Large(table), Some(hash)) => table.score_of_hashed(hash, text),
            _ => set.score_of(text),
        })
    }
}
