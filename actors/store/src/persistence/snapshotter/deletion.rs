//! Notices that somebody has deleted the append-only file. The system lets the writer go on, and a restart would find none of its writes.

use super::SnapshotJob;
use crate::persistence::{AofLocation, Store};
use crate::stream::log::AofStage;
use simurgh_kernel::time;
use std::io::ErrorKind;

const LOOK_NS: u64 = 1_000_000_000;

#[derive(Default)]
pub(super) struct DeletionWatch {
    next_look_ns: u64,
    /// The file that the last look has missed, and whether that is logged.
    missing: Option<(String, bool)>,
}

impl DeletionWatch {
    /// Schedules a rewrite if the increment that is being written is gone.
    pub async fn look(&mut self, store: &Store) {
        let now_ns = time::monotonic_ns();
        if now_ns < self.next_look_ns {
            return;
        }
        self.next_look_ns = now_ns + LOOK_NS;
        let earlier = self.missing.take();
        let Some(path) = missing_increment(store).await else { return };
        let earlier = earlier.filter(|(missing, _)| *missing == path);
        // One miss proves nothing: a member that cuts its log back deletes increments itself.
        if let Some((_, is_logged)) = earlier {
            if !is_logged {
                tracing::error!("{path} has been deleted or moved. The append-only file is written anew from memory");
            }
            store.snapshots.schedule(SnapshotJob::Rewrite);
        }
        self.missing = Some((path, earlier.is_some()));
    }
}

/// The path of the increment that is being written, if that is gone. A rewrite cannot bring back the files of a storage engine.
pub(in crate::persistence) async fn missing_increment(store: &Store) -> Option<String> {
    if store.engine.is_some() || store.log.stage() != AofStage::On {
        return None;
    }
    let name = store.files.manifest().as_ref()?.increments().last()?.name.clone();
    let path = AofLocation::of(store).path(&name);
    store.disk.length(&path).await.is_err_and(|error| error.kind() == ErrorKind::NotFound).then_some(path)
}
