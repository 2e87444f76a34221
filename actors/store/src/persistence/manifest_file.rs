//! Reads the manifest of the append-only file, and replaces it atomically.

use super::kept::KeptLog;
use crate::facts::DiskFact;
use crate::persistence::recovery::{RecoveryError, append_all, disk_error, read_manifest};
use crate::persistence::{DataFolder, Store};
use simurgh_cluster::replication::{IncrementIndex, IncrementPlace};
use simurgh_kernel::disk::{Disk, LogFile};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sim_hooks::report_fact;
use simurgh_log::{AofStage, Log};
use simurgh_protocol::config::Config;
use simurgh_storage::aof::manifest::{Manifest, manifest_name, temporary_name};
use std::io;
use std::ops::Deref;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// What the log writer and rewrites publish about the parts of the append-only file.
#[derive(Default)]
pub struct AofFiles {
    pub(crate) manifest: Lock<Option<Manifest>>,
    /// The length of the increment that is being written, in bytes.
    pub(crate) aof_size: AtomicU64,
    /// The length of the base and of earlier increments.
    pub(crate) aof_earlier_size: AtomicU64,
    /// The length of all of them at the start or after the last rewrite.
    aof_base_size: AtomicU64,
    /// `aof_size` when a member last unloaded its data.
    pub(super) unloaded_size: AtomicU64,
    increment_index: Lock<IncrementIndex>,
    pub kept: KeptLog,
}

impl AofFiles {
    /// The manifest as it is on the disk, once it was read or written.
    pub fn manifest(&self) -> impl Deref<Target = Option<Manifest>> {
        self.manifest.lock()
    }

    /// Publishes a manifest that is on the disk, with the lengths for `aof_earlier_size` and `aof_base_size`.
    pub(crate) fn adopt(&self, manifest: Manifest, earlier_bytes: u64, base_bytes: u64) {
        self.aof_earlier_size.store(earlier_bytes, Relaxed);
        self.aof_base_size.store(base_bytes, Relaxed);
        *self.manifest.lock() = Some(manifest);
    }

    /// Notes that the stream up to `offset` is in the files before `place`.
    pub(crate) fn index(&self, offset: u64, place: IncrementPlace) {
        self.increment_index.lock().note(offset, place);
    }

    /// Notes where the append-only file ends now, for readers that want to continue the stream from there.
    pub fn index_end(&self, log: &Log) {
        let place = {
            let manifest = self.manifest();
            // Before that stage, the manifest does not name the open file.
            let manifest = manifest.as_ref().filter(|_| log.status().stage == AofStage::On);
            let sequence = manifest.and_then(|manifest| Some(manifest.increments().last()?.sequence));
            sequence.map(|sequence| IncrementPlace { sequence, byte: self.aof_size.load(Relaxed) })
        };
        if let Some(place) = place.filter(|_| log.status().stage == AofStage::On) {
            self.index(log.head().offset, place);
        }
    }

    /// Where to begin a search for `offset` in the increments.
    pub fn place_before(&self, offset: u64) -> IncrementPlace {
        self.increment_index.lock().before(offset)
    }

    /// What [`AofFiles::bytes`] was at the start or after the last rewrite.
    pub fn bytes_at_base(&self) -> u64 {
        self.aof_base_size.load(Relaxed)
    }

    /// The length of the base and all increments.
    pub fn bytes(&self) -> u64 {
        self.aof_earlier_size.load(Relaxed) + self.aof_size.load(Relaxed)
    }
}

/// `appenddirname` and `appendfilename`.
#[derive(Clone, Debug)]
pub struct AofLocation {
    pub folder: String,
    pub prefix: String,
}

impl AofLocation {
    /// From the current configuration.
    pub fn of(store: &Store) -> Self {
        Self::in_config(&store.configuration.current().config)
    }

    /// From this configuration.
    pub fn in_config(config: &Config) -> Self {
        Self { folder: config.names.append_dir_name.clone(), prefix: config.names.append_file_name.clone() }
    }

    /// The path of a file.
    pub fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.folder)
    }
}

/// The manifest in force, or else the one that an earlier run has left. Creates the folder, which may also have been deleted since.
pub(crate) async fn current_manifest(folder: &DataFolder, place: &AofLocation) -> Result<Manifest, RecoveryError> {
    let created = folder.disk.create_directory(&place.folder).await;
    created.map_err(|error| RecoveryError::Disk { path: place.folder.clone(), error })?;
    if let Some(manifest) = folder.files.manifest().clone() {
        return Ok(manifest);
    }
    read_manifest(folder.disk.as_ref(), place).await
}

/// The reason for stopping the node after [`ManifestInstalled::Unknown`].
pub(crate) fn manifest_unsynced(error: &RecoveryError) -> String {
    format!("The manifest of the append-only file could not be synced ({error}). Check the disk before a restart")
}

/// Marks the folder as about to get a new manifest. Must precede a base that no manifest names yet: by this mark a start tells
/// a crash from a lost manifest. The mark is the temporary manifest, so [`install_manifest`] removes it in the same step.
pub(crate) async fn announce_manifest(disk: &dyn Disk, place: &AofLocation) -> io::Result<()> {
    disk.create(&place.path(&temporary_name(&manifest_name(&place.prefix)))).await?;
    disk.sync_directory(&place.folder).await
}

/// Whether a new manifest is in force.
pub(crate) enum ManifestInstalled {
    /// The new manifest is durable.
    Yes,
    /// The old manifest is still in force.
    No(RecoveryError),
    /// The new manifest is in force, but a power loss may bring back the old one.
    Unknown(RecoveryError),
}

impl ManifestInstalled {
    /// For a caller that fails alike whichever manifest is in force.
    pub fn or_error(self) -> Result<(), RecoveryError> {
        match self {
            Self::Yes => Ok(()),
            Self::No(error) | Self::Unknown(error) => Err(error),
        }
    }
}

/// Writes and syncs a temporary manifest, renames it over the old one, and syncs the directory.
pub(crate) async fn install_manifest(disk: &dyn Disk, place: &AofLocation, manifest: &Manifest) -> ManifestInstalled {
    install_manifest_in_steps(disk, place, manifest, &|| ()).await
}

/// As [`install_manifest`], and calls `after_sync` after each of its syncs.
pub(crate) async fn install_manifest_in_steps(
    disk: &dyn Disk,
    place: &AofLocation,
    manifest: &Manifest,
    after_sync: &(dyn Fn() + Sync),
) -> ManifestInstalled {
    let path = place.path(&manifest_name(&place.prefix));
    let temporary = place.path(&temporary_name(&manifest_name(&place.prefix)));
    let failed = |error| RecoveryError::Disk { path: path.clone(), error };
    let renamed = async {
        write_new(disk, &temporary, manifest.format()).await?;
        after_sync();
        // The files that the manifest names must be there before the manifest is.
        disk.sync_directory(&place.folder).await.map_err(failed)?;
        after_sync();
        disk.rename(&temporary, &path).await.map_err(failed)
    };
    if let Err(error) = renamed.await {
        return ManifestInstalled::No(error);
    }
    if let Err(error) = disk.sync_directory(&place.folder).await {
        return ManifestInstalled::Unknown(failed(error));
    }
    after_sync();
    report_fact(|| DiskFact::Replaced(path.clone()));
    report_fact(|| DiskFact::ManifestInstalled { folder: place.folder.clone(), manifest: manifest.clone().into() });
    ManifestInstalled::Yes
}

/// Writes a whole new file, and syncs it.
pub async fn write_new(disk: &dyn Disk, path: &str, bytes: Vec<u8>) -> Result<LogFile, RecoveryError> {
    let mut file = disk.create(path).await.map_err(disk_error(path))?;
    append_all(&mut file, bytes, path).await?;
    Ok(file)
}
