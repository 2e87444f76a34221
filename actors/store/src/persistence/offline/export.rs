//! Turns the data of a storage engine into a snapshot, in bounded memory.

use super::{DATABASES, RecoveryError};
use crate::persistence::engine::{EngineOpener, open_engine};
use crate::persistence::recovery::load_checkpoint;
use crate::persistence::{AofLocation, SnapshotTarget, Store, SyncTransfer, snapshotter};
use crate::shards::{HeldShards, hold_all};
use simurgh_engines::EngineKind;
use simurgh_kernel::core;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::sync::mpsc;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_storage::Shard;
use simurgh_storage::snapshot::RdbDialect;
use std::io;
use std::sync::Arc;

/// Passes the pieces of a snapshot to `write`: the engine's last checkpoint, with the increments behind it. The disk's root is the
/// folder of the append-only file `prefix`. Returns the number of keys.
///
/// # Errors
/// [`RecoveryError`].
pub async fn export_engine(
    disk: Arc<dyn Disk>,
    prefix: &str,
    engine: (EngineKind, EngineOpener),
    mut write: impl FnMut(&[u8]) -> io::Result<()>,
) -> Result<u64, RecoveryError> {
    let (settings, place) =
        (ConfigValues::default(), AofLocation { folder: ".".to_owned(), prefix: prefix.to_owned() });
    let opened = open_engine(engine, &settings.config(), disk.as_ref(), &place).await?;
    let highest = opened.root().and_then(|root| root.spaces.keys().last().copied()).unwrap_or(0);
    let databases = u32::try_from(highest).unwrap_or(0).saturating_add(DATABASES.into());
    let config = Config { databases, ..settings.config() };
    let mut store =
        Store::new(settings, &config, disk, None, core::available_cores()).map_err(RecoveryError::Thread)?;
    store.set_engine(opened);
    let store = Arc::new(store);
    let mut shards = Shard::all(&store.layout);
    load_checkpoint(&store, &place, &mut shards).await?.functions.install();

    let ((sender, mut pieces), mut held) = (mpsc::channel(2), hold_all(&store.shards).await);
    shards.into_iter().enumerate().for_each(|(index, shard)| *held.get(index) = shard);
    let (target, head) = (SnapshotTarget::Links(vec![sender]), store.stream.head());
    let transfer = SyncTransfer { target, head, dialect: RdbDialect::Default, slots: None };
    let (plan, ended) =
        store.begin_transfer(&mut HeldShards(&mut held), transfer).expect("no other snapshot has begun");
    drop(held);
    core::spawn(snapshotter::perform_begun(store.clone()));
    while let Some(piece) = pieces.recv().await {
        write(&piece).map_err(|error| RecoveryError::Save(error.to_string()))?;
    }
    let outcome = ended.await.map_err(|error| RecoveryError::Save(error.to_string()))?;
    outcome.map(|()| plan.keys()).map_err(|error| RecoveryError::Save(error.to_string()))
}
