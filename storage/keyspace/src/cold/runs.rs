//! Keeps the sorted runs of a huge hash, set or sorted set in the engine while it is loaded, and gives its key the merged records.
//!
//! The runs have a space of their own. No root names it, so it is deleted like that of a flushed database, also after a crash.

use super::{LoadError, Need, Space, Tier};
use crate::database::Database;
use bytes::Bytes;
use simurgh_engines::{BatchBuilder, Error, View};
use simurgh_formats::engine::{damaged, keys};
use simurgh_formats::rdb::value::LoadedValue;
use simurgh_protocol::knobs::Knob;
use simurgh_values::collection::Collection;
use simurgh_values::paged::{ElementType, MergeError, PageSource, PageTree, RunMerge, SortedRecords, UnsortedRecords};
use simurgh_values::primitives::key_hash::Key;
use std::sync::Arc;

/// The merge has one piece of each run in memory.
const PIECE_BYTES: usize = 8 << 10;

#[derive(Debug)]
pub struct StoredRuns {
    space: Arc<Space>,
    /// How many pieces each run has.
    lengths: Vec<u64>,
}

impl StoredRuns {
    #[must_use]
    pub fn new(tier: &Tier) -> Self {
        Self { space: tier.open_space(tier.new_id()), lengths: Vec::new() }
    }

    /// Sorts the records, and adds them to a batch as the next run.
    pub fn add(&mut self, records: UnsortedRecords, batch: &mut BatchBuilder) {
        let (bytes, run) = (Bytes::from(records.into_run()), self.lengths.len() as u64);
        let pieces = bytes.chunks(Knob::ValuePart.or(PIECE_BYTES));
        self.lengths.push(pieces.len() as u64);
        (0..)
            .zip(pieces)
            .for_each(|(number, it)| batch.put(keys::part(self.space.id, run, number), bytes.slice_ref(it)));
    }

    #[must_use]
    pub fn begin_merge(&self) -> RunMerge {
        RunMerge::new(self.lengths.len())
    }

    /// Takes a step of the merge. This may block.
    pub fn merge(
        &self,
        merge: &mut RunMerge,
        view: &dyn View,
        bytes_max: usize,
    ) -> Result<Option<SortedRecords>, MergeError<Error>> {
        let read_piece = |run: usize, number| {
            let piece = view.get(&keys::part(self.space.id, run as u64, number))?;
            piece.map(Vec::from).ok_or_else(|| damaged("a run of sorted elements"))
        };
        merge.step(bytes_max, &|run, number| (number < self.lengths[run]).then(|| read_piece(run, number)).transpose())
    }
}

/// What a key of a file has beside its elements.
#[derive(Clone, Copy, Debug)]
pub struct SortedKey {
    pub of: ElementType,
    pub expires_at: Option<i64>,
    pub access: u32,
}

impl Database {
    /// Adds the next records of a merge to its key. The first make the key.
    pub fn append_sorted(&mut self, key: &Key<'_>, facts: SortedKey, records: &SortedRecords) -> Result<(), LoadError> {
        self.load_without_pages(key, Need::ValueAtAnySize)?;
        self.load_pages(key, true, &|value| value.pages().into_iter().for_each(PageTree::touch_last))?;
        let taken = self.occupied(key).and_then(|mut entry| Some((entry.take_collection()?, entry)));
        if let Some((mut collection, mut entry)) = taken {
            collection.pages_mut().into_iter().for_each(|tree| tree.push_sorted(records));
            entry.put_collection(collection);
            return Ok(());
        }
        drop(taken);
        let source: Arc<dyn PageSource> = self.cold.as_ref().expect("only an engine has runs").tier.clone();
        let mut tree = PageTree::new(facts.of.tree_kind(), &source);
        tree.push_sorted(records);
        let collection = Collection::of_pages(facts.of, tree, &[]).expect("a stream is not sorted");
        self.insert_loaded(key, LoadedValue::Collection(collection), facts.expires_at, facts.access);
        Ok(())
    }
}
