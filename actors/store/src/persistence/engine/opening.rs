//! Opens the engine before anything is loaded, because its root has the seed by which keys are placed.

use super::writer::EngineWriter;
use super::{EngineState, StorageEngine, limits_of};
use crate::persistence::loading::{RecoveryError, disk_error};
use crate::persistence::manifest_file::{announce_manifest, install_manifest};
use crate::persistence::recovery::read_manifest;
use crate::persistence::{AofLocation, write_new};
use simurgh_engines::{Engine, EngineKind, EngineStatus, Error, Options, View};
use simurgh_kernel::actor::Mailbox;
use simurgh_kernel::disk::Disk;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::{blocking, random};
use simurgh_protocol::config::Config;
use simurgh_storage::aof::manifest::{FileKind, Manifest, ManifestFile, temporary_name};
use simurgh_storage::cold::{EngineFormat, EngineMarker, Root, Tier};
use simurgh_storage::{KeyHasher, replay_journal};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The engine's folder, within that of the append-only file. So whoever moves or copies the one has the other too.
pub const ENGINE_FOLDER: &str = "engine";
const CACHE_BYTES_DEFAULT: u64 = 32 << 20;

/// Opens an engine, given its kind, its folder below the data folder, and its options. It may block.
pub type EngineOpener = Arc<dyn Fn(EngineKind, &str, &Options) -> Result<Arc<dyn Engine>, Error> + Send + Sync>;

/// An engine that no store has yet.
pub struct OpenedEngine {
    kind: EngineKind,
    engine: Arc<dyn Engine>,
    view: Arc<dyn View>,
    root: Option<Root>,
    format: Option<EngineFormat>,
    has_folder: bool,
}

impl OpenedEngine {
    pub fn root(&self) -> Option<&Root> {
        self.root.as_ref()
    }

    pub fn status(&self) -> EngineStatus {
        self.engine.status()
    }

    /// `hasher` has the root's seed, if there is a root.
    pub fn into_engine(self, hasher: &KeyHasher, config: &Config) -> StorageEngine {
        let tier = Tier::new(self.view, hasher.clone(), limits_of(config), replay_journal, random::entropy_u64());
        tier.uses_format_12.store(self.format == Some(EngineFormat::Twelve), Relaxed);
        StorageEngine {
            kind: self.kind,
            has_folder: self.has_folder,
            tier: Arc::new(tier),
            engine: Lock::new(self.engine),
            writer: simurgh_kernel::sync::Mutex::new(EngineWriter::default()),
            state: Lock::new(EngineState { root: self.root.map(Arc::new), ..EngineState::default() }),
            checkpointer: Mailbox::default(),
            is_starved: false.into(),
            drops_rest_until_ns: 0.into(),
            load_turns: Default::default(),
            load_budget: Arc::default(),
            prefix_sums: Lock::default(),
            fetched_key_bytes: 0.into(),
            exact_counters: Arc::default(),
            wants_compaction: false.into(),
            is_disk_short: false.into(),
            losses: Default::default(),
            is_evicting: false.into(),
            is_far_too_large: false.into(),
            is_full: false.into(),
            is_failing: false.into(),
            taken_backlog: Default::default(),
            figures: Default::default(),
        }
    }
}

fn cache_bytes(config: &Config) -> u64 {
    match (config.engine_cache_bytes, config.max_memory_bytes) {
        (0, 0) => CACHE_BYTES_DEFAULT,
        (0, memory) => (memory / 16).clamp(1 << 20, 256 << 20),
        (bytes, _) => bytes,
    }
}

/// The marker that the manifest has for its base, if it has one.
async fn read_marker(
    disk: &dyn Disk,
    place: &AofLocation,
    manifest: &Manifest,
) -> Result<Option<EngineMarker>, RecoveryError> {
    let Some(path) = manifest.base().filter(|base| base.is_engine()).map(|base| place.path(&base.name)) else {
        return Ok(None);
    };
    match disk.read_range(&path, 0, EngineMarker::BYTES_MAX).await {
        Ok(bytes) => Ok(EngineMarker::parse(&bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(disk_error(&path)(error)),
    }
}

/// With `appendonly no`, a start would load an old snapshot and leave the engine's data unseen.
pub async fn check_without_engine(disk: &dyn Disk, place: &AofLocation) -> Result<(), RecoveryError> {
    let Ok(manifest) = read_manifest(disk, place).await else { return Ok(()) };
    let needs =
        |marker: EngineMarker| RecoveryError::NeedsEngine { folder: place.folder.clone(), engine: marker.engine };
    read_marker(disk, place, &manifest).await?.map(needs).map_or(Ok(()), Err)
}

/// Opens the engine of the append-only file at `place`. Afterwards the manifest agrees with its root.
pub async fn open_engine(
    (kind, opener): (EngineKind, EngineOpener),
    config: &Config,
    disk: &dyn Disk,
    place: &AofLocation,
) -> Result<OpenedEngine, RecoveryError> {
    let (manifest, folder) = (read_manifest(disk, place).await?, place.path(ENGINE_FOLDER));
    if let Some(marker) = read_marker(disk, place, &manifest).await?.filter(|marker| marker.engine != kind.name()) {
        return Err(RecoveryError::NeedsEngine { folder: place.folder.clone(), engine: marker.engine });
    }
    // The first checkpoint replaces these files, which only `appendonly yes` would have loaded.
    let has_plain_files =
        manifest.data_files().next().is_some() && !manifest.base().is_some_and(ManifestFile::is_engine);
    if has_plain_files && !config.append_only {
        return Err(RecoveryError::EngineReplacesLog { folder: place.folder.clone() });
    }
    disk.create_directory(&place.folder).await.map_err(disk_error(&place.folder))?;
    let (path, cache_bytes) = (folder.clone(), usize::try_from(cache_bytes(config)).unwrap_or(usize::MAX));
    let (open_files, map_bytes) = (config.engine_open_files, config.engine_map_bytes);
    let options = Options { cache_bytes, open_files, map_bytes, verifies: false };
    let opened = blocking::run(move || {
        let engine = opener(kind, &path, &options)?;
        let view = engine.view()?;
        Ok(OpenedEngine {
            kind,
            engine,
            root: Root::read(&*view)?,
            format: Root::format(&*view)?,
            view,
            has_folder: false,
        })
    });
    let mut opened = opened.await.map_err(|error| RecoveryError::Engine { folder: folder.clone(), error })?;
    opened.has_folder = disk.list(&folder).await.is_ok_and(|names| !names.is_empty());
    for file in opened.status().repaired_files {
        tracing::warn!("The storage engine's file {file} was damaged, and is repaired with no loss. Check the disk");
    }
    match &opened.root {
        Some(root) if root.manifest.base() == manifest.base() => {}
        Some(root) if follows(&root.manifest, &manifest) && !is_manifest_lost(disk, place, root, &manifest).await? => {
            complete(disk, place, kind, root, manifest).await?;
        }
        None if !manifest.base().is_some_and(ManifestFile::is_engine) => {}
        Some(_) | None => return Err(RecoveryError::EngineMismatch { folder }),
    }
    Ok(opened)
}

/// Whether `next` is the manifest that a checkpoint has made from `installed`.
fn follows(next: &Manifest, installed: &Manifest) -> bool {
    let is_same = |one: &ManifestFile, other: &ManifestFile| (&one.name, one.whole) == (&other.name, other.whole);
    let sequence_of = |manifest: &Manifest| manifest.base().map_or(0, |base| base.sequence);
    sequence_of(next) == sequence_of(installed) + 1
        && installed.base().is_none_or(|base| next.history().iter().any(|replaced| is_same(replaced, base)))
}

/// Whether the manifest is missing although an increment began after the checkpoint. Only a later increment tells a lost manifest
/// from a first checkpoint that has not installed one yet.
async fn is_manifest_lost(
    disk: &dyn Disk,
    place: &AofLocation,
    root: &Root,
    installed: &Manifest,
) -> Result<bool, RecoveryError> {
    if installed.data_files().next().is_some() {
        return Ok(false);
    }
    let first_later = root.manifest.next_increment(&place.prefix, None).sequence;
    let is_later = |(prefix, file): (&str, ManifestFile)| {
        prefix == place.prefix && file.kind == FileKind::Increment && file.sequence >= first_later
    };
    let names = disk.list(&place.folder).await.map_err(disk_error(&place.folder))?;
    Ok(names.iter().filter_map(|name| ManifestFile::from_name(name)).any(is_later))
}

/// The batch of a checkpoint was stored, and its manifest was not. The old increments must not be replayed on it.
async fn complete(
    disk: &dyn Disk,
    place: &AofLocation,
    kind: EngineKind,
    root: &Root,
    installed: Manifest,
) -> Result<(), RecoveryError> {
    let Some(base) = root.manifest.base().cloned() else { return Ok(()) };
    let (path, marker) = (place.path(&base.name), EngineMarker { engine: kind.name().to_owned(), token: root.token });
    let first = root.manifest.increments().first();
    let is_named = |first: &&ManifestFile| installed.increments().iter().any(|file| file.name == first.name);
    let (mut manifest, increments_from) = match (first.filter(is_named), first) {
        // The log may have gone on in further increments after the checkpoint was given up.
        (Some(first), _) => (installed.clone(), first.sequence),
        (None, Some(first)) if is_own_increment(disk, place, root, &marker, first).await? => (root.manifest.clone(), 0),
        (None, _) => (root.manifest.clone(), u64::MAX),
    };
    // The marker may still have its temporary name.
    let _ = disk.unlink(&place.path(&temporary_name(&base.name))).await;
    manifest.replace_base(base, increments_from).map_err(|_| RecoveryError::Name { path: path.clone() })?;
    tracing::info!("completing a checkpoint that was stored before the last stop");
    announce_manifest(disk, place).await.map_err(disk_error(&place.folder))?;
    write_new(disk, &path, marker.format()).await?;
    install_manifest(disk, place, &manifest).await.or_error()
}

/// A checkpoint that was given up has deleted its marker and its first increment, and a later one may have reused their names.
async fn is_own_increment(
    disk: &dyn Disk,
    place: &AofLocation,
    root: &Root,
    marker: &EngineMarker,
    increment: &ManifestFile,
) -> Result<bool, RecoveryError> {
    let names = disk.list(&place.folder).await.map_err(disk_error(&place.folder))?;
    Ok(names.contains(&increment.name) && read_marker(disk, place, &root.manifest).await?.as_ref() == Some(marker))
}
