//! Which collections a snapshot writes in steps, and how it begins with one. `storage/values/src/handover` has the steps.

use super::encode;
use simurgh_values::collection::Collection;
use simurgh_values::entry::StoredRef;
use simurgh_values::handover::{Handover, RdbDialect, SnapshotFormat, SnapshotPlan};
use std::sync::Arc;

/// Whether a snapshot sees an entry in steps.
pub(super) fn is_large(entry: StoredRef<'_>, plan: &SnapshotPlan) -> bool {
    match entry.plain_collection() {
        Some(collection) => {
            // Only a single RESTORE makes these with all that is to be known of them.
            let needs_restore = matches!(&*collection, Collection::Stream(_) | Collection::Extension(_));
            let is_possible = plan.format == SnapshotFormat::Rdb || !needs_restore;
            is_possible && collection.is_stepwise(plan.large_bytes())
        }
        None => false,
    }
}

/// A snapshot begins with an entry's collection, which is large.
pub(super) fn begin(entry: &mut simurgh_values::entry::Entry, plan: &Arc<SnapshotPlan>, database: u32) {
    if plan.is_cancelled() {
        return;
    }
    let (front, tail) = encode::around(plan, entry.view());
    let key = (plan.format == SnapshotFormat::Commands).then(|| entry.view().key().into());
    let Some(mut collection) = entry.take_collection() else { return };
    let mut record = Handover::new(plan, database, front, collection.len());
    record.form.key = key;
    record.form.is_for_valkey = plan.dialect == RdbDialect::Valkey;
    record.end_with(|out| out.extend_from_slice(&tail));
    collection.begin_handover(record);
    entry.put_collection(collection);
}
