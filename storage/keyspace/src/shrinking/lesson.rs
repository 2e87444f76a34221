//! The work of learning a table, which needs no shard and no lock.

use simurgh_phrases::{Codebook, Sample};
use simurgh_values::shrinking::{Saving, Shape, Table};
use std::sync::Arc;

/// A new codebook is judged by every so many texts of its sample.
const JUDGED_STEP: usize = 3;

/// A full sample of one kind.
pub struct Lesson {
    pub(super) kind: u64,
    pub(super) serial: u64,
    pub(super) shape: Shape,
    pub(super) sample: Sample,
    /// About the bytes of the whole kind.
    pub(super) kind_bytes: usize,
    /// The kind's present tables.
    pub(super) rivals: Vec<Arc<Table>>,
    pub(super) saving: Saving,
}

/// What a lesson has given.
pub struct Learned {
    pub(super) kind: u64,
    pub(super) serial: u64,
    /// `None` unless it is clearly better than what the kind has.
    pub(super) table: Option<Arc<Table>>,
}

impl Lesson {
    /// This takes up to a tenth of a second.
    #[must_use]
    pub fn learn(self) -> Learned {
        if self.saving != Saving::Any && self.sample.is_noise() {
            return Learned { kind: self.kind, serial: self.serial, table: None };
        }
        let codebook = Codebook::learn(&self.sample);
        let before = self.coded_bytes(&Vec::from_iter(self.rivals.iter().map(|rival| &rival.codebook)));
        let after = self.coded_bytes(&[&codebook]);
        let saved_bytes = (self.kind_bytes / self.coded_bytes(&[]).max(1)).saturating_mul(before.saturating_sub(after));
        let pays = saved_bytes >= codebook.bytes() || self.saving == Saving::Any;
        let is_better = pays && after <= self.saving.bytes_max(before);
        let table = is_better.then(|| Table::new(codebook, self.shape)).flatten();
        Learned { kind: self.kind, serial: self.serial, table }
    }

    /// What the sample takes if each text gets the best of these codebooks.
    fn coded_bytes(&self, codebooks: &[&Codebook]) -> usize {
        let length_of = |text: &[u8]| codebooks.iter().map(|it| it.coded_length(text)).min().unwrap_or(text.len());
        self.sample.texts().step_by(JUDGED_STEP).map(length_of).sum()
    }
}
