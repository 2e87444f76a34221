//! Turns the data of a storage engine into a snapshot, in bounded memory.

use super::{DATABASES, RecoveryError};
use crate::persistence::engine::{EngineOpener, open_engine};
use crate::persistence::loading::{LoadedData, Loader};
use crate::persistence::recovery::read_manifest;
use crate::persistence::snapshotter::cut::PendingSnapshot;
use crate::persistence::snapshotter::{SnapshotHandles, SnapshotJob, SnapshotTarget, SyncTransfer, writing};
use crate::persistence::{AofLocation, Store};
use crate::shard::ShardMessage;
use crate::verdict::Verdict;
use simurgh_engines::{EngineKind, EngineStatus, Options};
use simurgh_kernel::core;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::sync::mpsc;
use simurgh_protocol::config::{Config, ConfigValues};
use simurgh_storage::Shard;
use simurgh_storage::cold::Loss;
use simurgh_storage::snapshot::RdbDialect;
use std::io;
use std::sync::Arc;

const OUTDATED: &str = "a command in the log names it and needs damaged data, so it may be missing or outdated";

/// What an export does about damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnDamage {
    /// It ends with an error.
    Fail,
    /// It leaves the damaged keys and elements out.
    Skip,
}

/// The outcome of an export.
#[derive(Debug)]
pub struct Exported {
    /// The keys that were written.
    pub keys: u64,
    /// The keys that were left out, with or without a name among the `losses`.
    pub missing_keys: u64,
    /// The keys that were left out, or that lack elements or changes.
    pub losses: Vec<Loss>,
    /// The engine's files that have a damaged block, which need not have cost a key.
    pub damaged_files: Vec<String>,
    /// Those that were damaged, and that the opening has written anew with all their records.
    pub repaired_files: Vec<String>,
    /// The engine's list of labels is damaged. The snapshot does not need it.
    pub lacks_labels: bool,
    /// The warnings about skipped commands and keys.
    pub warnings: Vec<String>,
    /// The losses of the replay that the settings have accepted.
    pub verdict: Verdict,
}

/// Passes the pieces of a snapshot to `write`: the engine's last checkpoint, with the increments behind it. The disk's root is the
/// folder of the append-only file `prefix`.
///
/// With `maxmemory` and `storage-engine` in `settings`, an append-only file that has no engine yet is
/// replayed into a new one in its folder, in bounded memory.
///
/// # Errors
/// [`RecoveryError`].
pub async fn export_engine(
    settings: ConfigValues,
    disk: Arc<dyn Disk>,
    prefix: &str,
    engine: (EngineKind, EngineOpener),
    on_damage: OnDamage,
    mut write: impl FnMut(&[u8]) -> io::Result<()>,
) -> Result<Exported, RecoveryError> {
    let place = AofLocation { folder: ".".to_owned(), prefix: prefix.to_owned() };
    let ((kind, opener), verifies) = (engine, on_damage == OnDamage::Skip);
    let opener: EngineOpener =
        Arc::new(move |kind, path, options| opener(kind, path, &Options { verifies, ..*options }));
    let opened = open_engine((kind, opener), &settings.config(), disk.as_ref(), &place).await?;
    let EngineStatus { damaged_files, repaired_files, .. } = opened.status();
    let highest = opened.root().and_then(|root| root.spaces.keys().last().copied()).unwrap_or(0);
    let databases = u32::try_from(highest).unwrap_or(0).saturating_add(DATABASES.into());
    let config = Config { databases, ..settings.config() };
    let mut store =
        Store::new(settings, &config, disk, None, core::available_cores()).map_err(RecoveryError::Thread)?;
    store.set_engine(opened);
    let store = Arc::new(store);
    let engine = store.engine.as_ref().expect("it was set above");
    *engine.losses.lock() = (on_damage == OnDamage::Skip).then(Vec::new);
    let manifest = read_manifest(store.disk.as_ref(), &place).await?;
    let mut loader = Loader::start(&store, Shard::all(&store.layout)).await?;
    loader.load_all(&manifest, |name| place.path(name)).await?;
    let LoadedData { shards, definitions, warnings, verdict, mut outdated_keys, .. } = loader.finish().await?;
    definitions.install();
    let lacks_labels = (0..store.layout.databases).any(|number| shards[0].database(number).lacks_labels());

    let (sender, mut pieces) = mpsc::channel(2);
    let all_keys: usize = shards.iter().map(Shard::keys).sum();
    store.shards.suspend().await.send(ShardMessage::Load(shards));
    let (target, head) = (SnapshotTarget::Links(vec![sender]), store.log.head());
    let transfer = SyncTransfer { target, head, dialect: RdbDialect::Default, slots: None };
    let handles = SnapshotHandles::of(&store);
    let cut = PendingSnapshot::cut(&handles, &mut store.shards.suspend().await, SnapshotJob::FullSync, Some(transfer));
    let (begun, ended) = cut.expect("no other snapshot has begun");
    let plan = begun.active.plan.clone();
    core::spawn(async move { _ = writing::perform(&handles, begun, None).await });
    while let Some(piece) = pieces.recv().await {
        write(&piece).map_err(|error| RecoveryError::Save(error.to_string()))?;
    }
    let outcome = ended.await.map_err(|error| RecoveryError::Save(error.to_string()))?;
    outcome.map_err(|error| RecoveryError::Save(error.to_string()))?;
    let mut losses = engine.losses.lock().take().unwrap_or_default();
    losses.iter().for_each(|loss| _ = outdated_keys.remove(&(loss.database, loss.key.clone())));
    losses.extend(outdated_keys.into_iter().map(|(database, key)| Loss { database, key, cause: OUTDATED.to_owned() }));
    Ok(Exported {
        damaged_files,
        repaired_files,
        lacks_labels,
        keys: plan.keys(),
        missing_keys: (all_keys as u64).saturating_sub(plan.keys()),
        losses,
        warnings,
        verdict,
    })
}
