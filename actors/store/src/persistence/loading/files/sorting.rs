//! Loads a hash, a set or a sorted set that is larger than memory. Its slices are sorted on the disk, and its tree grows at one end.

use super::Loader;
use crate::persistence::engine::{StorageEngine, spill_bytes, spill_run};
use crate::persistence::loading::RecoveryError;
use crate::persistence::loading::worker::{access_field, load_options};
use simurgh_engines::Error;
use simurgh_kernel::{blocking, time};
use simurgh_storage::cold::{SortedKey, StoredRuns};
use simurgh_storage::paged::{ElementType, MergeError, UnsortedRecords};
use simurgh_storage::rdb::read::{RawKey, refused};
use simurgh_storage::rdb::slice::{ValueSlice, is_in_order};
use simurgh_storage::rdb::value::ValueRefusal;
use simurgh_storage::values::codec::cursor::RdbFault;

/// The most bytes that one step of the merge adds to the key: a few milliseconds.
const STEP_BYTES: usize = 256 << 10;

/// The elements of the current key so far.
pub(super) struct Sorting {
    runs: StoredRuns,
    records: UnsortedRecords,
    /// `None` until a slice has had an element.
    of: Option<ElementType>,
}

fn malformed(raw: &RawKey<'_>, path: &str, refusal: ValueRefusal) -> RecoveryError {
    RecoveryError::Base { path: path.to_owned(), error: refused(refusal, raw.offset) }
}

impl<'a> Loader<'a> {
    pub(super) fn slice_to_sort<'r>(&self, raw: &'r RawKey<'_>) -> Option<&'r ValueSlice> {
        raw.slice.as_ref().filter(|_| !is_in_order(raw.kind) && self.paged_bytes_min().is_some())
    }

    fn engine(&self) -> &'a StorageEngine {
        self.store.engine.as_ref().expect("only a load into an engine sorts")
    }

    fn engine_error(&self, error: Error) -> RecoveryError {
        RecoveryError::Engine { folder: self.context.live.config.names.append_dir_name.clone(), error }
    }

    /// Takes the next slice. The last makes the key.
    pub(super) async fn sort_slice(
        &mut self,
        raw: &RawKey<'_>,
        slice: &ValueSlice,
        path: &str,
    ) -> Result<(), RecoveryError> {
        let Sorting { mut runs, mut records, mut of } =
            self.sorting.take().filter(|_| !slice.is_first).unwrap_or_else(|| Sorting {
                runs: StoredRuns::new(&self.engine().tier),
                records: UnsortedRecords::default(),
                of: None,
            });
        let elements = slice.elements(raw.kind, raw.value, &load_options(&self.context));
        if let Some(elements) = elements.map_err(|refusal| malformed(raw, path, refusal))? {
            records.add(&elements, &self.context.layout.hasher);
            of = ElementType::named(elements.type_name());
        }
        if slice.is_last || records.memory() >= spill_bytes(&self.context.live.config) {
            let stored = spill_run(self.engine(), runs, std::mem::take(&mut records)).await;
            runs = stored.map_err(|error| self.engine_error(error))?;
        }
        if !slice.is_last {
            self.sorting = Some(Sorting { runs, records, of });
            return Ok(());
        }
        let Some(of) = of else { return Ok(()) };
        let access = access_field(&self.context, raw.access, time::wall_ms());
        self.merge_runs(raw, SortedKey { of, expires_at: raw.expire_at_ms, access }, runs, path).await
    }

    async fn merge_runs(
        &mut self,
        raw: &RawKey<'_>,
        facts: SortedKey,
        runs: StoredRuns,
        path: &str,
    ) -> Result<(), RecoveryError> {
        self.pool.all_shards().await?.check_new(raw, path)?;
        let (mut state, bytes_max) =
            ((runs.begin_merge(), runs), STEP_BYTES.min(spill_bytes(&self.context.live.config)));
        loop {
            if self.store.shutdown.is_asked() {
                return Err(RecoveryError::Stopped);
            }
            let (view, (mut merge, runs)) = (self.engine().tier.view(), state);
            let merged;
            (merged, state) = blocking::run(move || (runs.merge(&mut merge, &*view, bytes_max), (merge, runs))).await;
            let records = match merged {
                Ok(Some(records)) => records,
                Ok(None) => return self.pool.resume().await,
                Err(MergeError::Read(error)) => return Err(self.engine_error(error)),
                Err(MergeError::Repeated) => return Err(malformed(raw, path, RdbFault::Repeated.into())),
            };
            self.pool.all_shards().await?.insert_sorted(raw, facts, &records, path)?;
            self.spill_after(records.bytes()).await?;
        }
    }
}
