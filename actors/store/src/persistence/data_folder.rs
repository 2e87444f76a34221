//! The handle of all code that writes or deletes data files. It reaches no key.

use super::manifest_file::AofFiles;
use super::snapshotter::Snapshots;
use super::{AofLocation, Store};
use crate::configuration::Configuration;
use crate::role::Replication;
use simurgh_kernel::disk::Disk;
use simurgh_log::Log;
use std::sync::Arc;

/// The data folder, with the state of the files in it.
#[derive(Clone)]
pub struct DataFolder {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) files: Arc<AofFiles>,
    pub(crate) log: Arc<Log>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) configuration: Arc<Configuration>,
    /// Increments are kept for as long as a replica lacks them.
    pub(super) replication: Arc<Replication>,
    pub(super) has_engine: bool,
}

impl DataFolder {
    pub fn of(store: &Store) -> Self {
        Self {
            disk: store.disk.clone(),
            files: store.files.clone(),
            log: store.log.clone(),
            snapshots: store.snapshots.clone(),
            configuration: store.configuration.clone(),
            replication: store.replication.clone(),
            has_engine: store.engine.is_some(),
        }
    }

    /// Where the append-only file is, by the current configuration.
    pub(crate) fn location(&self) -> AofLocation {
        AofLocation::in_config(&self.configuration.current().config)
    }
}
