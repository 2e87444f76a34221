//! The stored form, which is Redis's `TSDB-TYPE` in version 8.
//!
//! ```text
//! key, retention, chunk size, encoding, last time, last value, samples, policy
//! has a source [, source], ignored time, ignored value
//! labels: count, then name and value
//! rules:  count, then destination, duration, alignment, aggregator, start of the open bucket, its state
//! chunks: count, then for each
//!   compressed:   bytes, samples, bits, first value, first time, last time, step, last value, leading, trailing, data
//!   uncompressed: first time, samples, bytes, data
//! ```
//!
//! With a storage engine, the *annex* of a series in pages is the time of its next trim, and then this form with the recent chunks.
//!
//! These versions are read:
//!
//! | version | its change |
//! | --- | --- |
//! | 0 | a count and plain samples in place of chunks; the chunk size is in samples |
//! | 1 | the encoding |
//! | 2 | chunks, the last sample, the number of samples, the source |
//! | 3 | the policy; a flag after the state of `sum`, `count`, `first` and `last` |
//! | 4, 5 | whether `avg` has overflowed |
//! | 6 | the alignment; no flag after the state of `min`, `max` and `range` |
//! | 7 | only `first` keeps its flag |
//! | 8 | the ignored time and value |
//! | 9 | after the start of an open bucket, whether it has a sample that counts |

mod load;
mod save;

use crate::series::Series;
use simurgh_extension::{ChunkTree, Extension, ExtensionType, Frozen, StoredForm};
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::data_types;

/// The type of time series.
pub static SERIES: ExtensionType = ExtensionType {
    row: data_types::SERIES,
    encoding: "raw",
    form: StoredForm::Module { written: 8, oldest: 0, newest: 9 },
    load: |input, version| Ok(Box::new(load::load(input, version)?)),
};

/// The flags of the encodings.
const UNCOMPRESSED: u64 = 1;
const COMPRESSED: u64 = 2;
/// The start of a rule's bucket while none is open.
const NO_BUCKET: u64 = u64::MAX;

impl Extension for Series {
    fn extension_type(&self) -> &'static ExtensionType {
        &SERIES
    }

    fn bytes(&self) -> usize {
        self.memory()
    }

    fn free_effort(&self) -> usize {
        let pages = self.chunk_tree().map_or(0, |tree| tree.memory() / self.settings.chunk_bytes);
        2 * (self.samples.recent_chunks().len() + pages) + self.rules.len() + 4
    }

    fn request_steps(&self, command: DataCommand, args: &Args<'_>) -> usize {
        crate::effort::request_steps(self, command, args)
    }

    fn digest(&self) -> Option<u128> {
        // The caller learns from the tree that a chunk could not be read.
        Some(self.samples.checked(|| Ok(save::digest(self))).unwrap_or_default())
    }

    fn chunk_tree(&self) -> Option<&dyn ChunkTree> {
        Some(&*self.samples.history()?.tree)
    }

    fn chunk_tree_mut(&mut self) -> Option<&mut dyn ChunkTree> {
        Some(&mut *self.samples.history_mut()?.tree)
    }

    /// A copy has no links, since a destination has only one source.
    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(Self {
            samples: self.samples.without_history(),
            ..Self::new(&self.name, self.settings, self.labels.clone())
        })
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        Box::new(save::FrozenSeries::new(self))
    }
}
