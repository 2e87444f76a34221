//! The two traits that every engine implements, and the promises that the conformance suite checks.

use crate::batch::{Batch, BatchBuilder};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use crate::records::Records;
use bytes::Bytes;
use std::sync::Arc;

/// The bytes at the front of a key by which a salvage looks for the end of damage.
const SKIPPED_BYTES: usize = 25;

/// A durable map from keys to values, ordered by the keys' bytes. Every call may block.
///
/// The caller runs one of [`apply`](Self::apply) and [`remove_range`](Self::remove_range) at a time. Everything else
/// may run beside them. The engine closes, and its folder is unlocked, when it and all its views have been dropped.
/// That last drop may block too.
pub trait Engine: Send + Sync {
    /// Returns the records as they are now: with each batch whose `apply` has succeeded, and with no unsynced batch.
    fn view(&self) -> Result<Arc<dyn View>>;

    /// Stores all of the batch and syncs it. A crash during the call leaves all of the batch or none.
    ///
    /// An error also leaves all or none, and a batch that looks lost may still show after the next batch or a
    /// reopening. So the next batch must write the same keys again. After an error, held views go on working, but an
    /// engine may refuse batches and new views until it is reopened.
    fn apply(&self, batch: &Batch) -> Result<()>;

    /// Deletes records from the start of a dead range, about `bytes_max` of them or more, and syncs that. Returns the
    /// range for the next call, or `None` once the range is empty.
    ///
    /// The steps are not atomic together, since LMDB can only delete key by key. So the caller first applies
    /// a batch which notes that the range is dead, never reads or writes the range again, and starts over after a
    /// crash. Earlier views keep the records.
    fn remove_range(&self, range: &KeyRange, bytes_max: usize) -> Result<Option<KeyRange>> {
        remove_records(self, range, bytes_max)
    }

    /// Begins to free the space of all records that were replaced or deleted, and returns at once. [`status`](Self::status)
    /// says when that has ended. An engine whose files cannot shrink does nothing.
    fn compact(&self) -> Result<()> {
        Ok(())
    }

    /// Says what the engine does by itself. This does not wait for the disk.
    fn status(&self) -> EngineStatus {
        EngineStatus::default()
    }

    /// Returns the space that the engine takes, including old records that it has not freed yet.
    fn disk_bytes(&self) -> Result<u64>;
}

/// What an engine does beside its callers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EngineStatus {
    /// The work that [`Engine::compact`] has begun has not ended.
    pub is_compacting: bool,
    /// Files are being merged, or are about to be.
    pub is_merging: bool,
    /// Why the last merge has failed. It is tried again.
    pub merge_failure: Option<Error>,
    /// The files in which a merge has met damage and set it aside, or in which the opening has found some.
    pub damaged_files: Vec<String>,
    /// The files that the opening has written anew, with all their records, because they were damaged.
    pub repaired_files: Vec<String>,
    /// Changes when older views may keep files that a new view does not need.
    pub version: u64,
}

/// The records at one moment, whatever is applied later. Several threads may read one view.
///
/// A held view keeps the engine from freeing the space of records that were replaced since.
pub trait View: Send + Sync {
    /// Returns the value of a key. `None` means that there is no such record: a failed or damaged read is an error.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>>;

    /// Returns the first records of the range, as many as fit in `bytes_max` with their keys, and at least one if the
    /// range has any.
    fn scan(&self, range: &KeyRange, bytes_max: usize) -> Result<Records>;

    /// As [`scan`](Self::scan), but passes over damage. Records near the damage may be missing too. None is wrong or outdated.
    fn salvage(&self, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        let ends = |outcome: &Result<Records>| !matches!(outcome, Err(Error::Damaged(_)));
        let whole = self.scan(range, bytes_max);
        if ends(&whole) {
            return whole;
        }
        let rests = std::iter::once(range.clone()).chain(later_starts(range));
        rests.map(|rest| self.scan(&rest, 0)).find(ends).unwrap_or_else(|| Ok(Records::default()))
    }
}

/// Ever shorter ends of the range. Each step is as large as the way so far, so at most as much is skipped as is damaged.
fn later_starts(range: &KeyRange) -> impl Iterator<Item = KeyRange> {
    let mut start = range.start().to_vec();
    start.resize(start.len().max(SKIPPED_BYTES), 0);
    let rests = (0..8 * SKIPPED_BYTES).map_while(move |bit| {
        let mut carry = 1 << (bit % 8);
        for byte in start[..SKIPPED_BYTES - bit / 8].iter_mut().rev() {
            let (sum, overflows) = byte.overflowing_add(carry);
            (*byte, carry) = (sum, overflows.into());
        }
        (carry == 0).then(|| KeyRange::new(start[..SKIPPED_BYTES].to_vec(), range.end().clone()))
    });
    rests.take_while(|rest| !rest.is_empty())
}

/// A step of [`Engine::remove_range`] that deletes key by key.
fn remove_records(engine: &(impl Engine + ?Sized), range: &KeyRange, bytes_max: usize) -> Result<Option<KeyRange>> {
    let found = engine.view()?.scan(range, bytes_max)?;
    let mut batch = BatchBuilder::default();
    for record in found.records {
        batch.delete(record.key);
    }
    engine.apply(&batch.finish()?)?;
    Ok(found.rest)
}
