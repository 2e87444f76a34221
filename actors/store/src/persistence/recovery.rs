//! Recovery: loads the append-only files and opens the last one for appending.
//!
//! ```text
//! appendonlydir/appendonly.aof.manifest      which files, in which order
//! appendonlydir/appendonly.aof.1.base.rdb    what there was when the log began
//! appendonlydir/appendonly.aof.1.incr.aof    everything since
//! ```
//!
//! A torn tail of the last file is cut with a warning (`storage::aof::replay`). Any other damage stops the start. Nothing on the
//! disk changes before all data was read, so the server that wrote a refused folder still starts on it.

mod adopt;
pub mod resume;
mod rival;
mod unlisted;
mod unused;

pub use crate::persistence::loading::RecoveryError;
pub(crate) use crate::persistence::loading::{disk_error, length_of};
pub use rival::check_choice;
pub(crate) use unlisted::UnlistedFiles;

use super::manifest_file::{ManifestInstalled, announce_manifest, install_manifest};
use crate::news::Topic;
use crate::persistence::loading::{LoadedData, Loader, PIECE, PendingDefinitions, StreamOrigin, write_error};
use crate::persistence::{AofLocation, DataFolder, Store, last_snapshot, write_new};
use adopt::BaseSource;
use simurgh_kernel::disk::{Disk, LogFile, Sync};
use simurgh_kernel::{random, time};
use simurgh_log::{StreamEvent, StreamStart, fresh_id};
use simurgh_protocol::sometimes;
use simurgh_storage::Shard;
use simurgh_storage::aof::SECTOR_BYTES;
use simurgh_storage::aof::manifest::{BaseFormat, Manifest, ManifestFile, manifest_name};
use simurgh_storage::aof::record;
use simurgh_storage::aof::replay::AofEnd;
use simurgh_storage::aof::seal::Sealer;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::lineage::Lineage;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// More than the first lines that this server adds to a foreign increment.
const START_ROOM_BYTES: u64 = 1024;

/// The append-only file, ready for new records.
pub(crate) struct RecoveredAof {
    pub file: LogFile,
    pub sealer: Sealer,
    /// Bytes of the files before that one.
    pub earlier_bytes: u64,
    /// The manifest as it is on the disk.
    pub manifest: Manifest,
    pub stream: StreamStart,
}

/// How the loaded files end.
struct LoadedEnd {
    /// Position and checksum by the last seal.
    sealer: Option<Sealer>,
    /// How the last file ends.
    end: Option<AofEnd>,
    origin: StreamOrigin,
}

impl LoadedEnd {
    /// Whether the last file ends with a seal of ours.
    fn is_continued(&self) -> bool {
        self.end.is_some_and(|end| end.sealer.is_some())
    }

    /// Where new records begin. Without seals, that is the offset in the manifest, or else in the snapshot.
    fn sealer(&self, manifest: &Manifest) -> Sealer {
        let offset = || match manifest.increments().last() {
            Some(last) => {
                let kept = self.end.map_or(0, |end| end.keep);
                last.end_offset.or_else(|| Some(last.start_offset?.saturating_add(kept))).unwrap_or(0)
            }
            None => self.origin.offset.unwrap_or(0),
        };
        self.sealer.unwrap_or_else(|| Sealer::new(offset(), random::entropy_u64()))
    }
}

/// Loads the keyspace and opens the append-only file.
pub(crate) async fn recover(store: &Arc<Store>, shards: &mut Vec<Shard>) -> Result<RecoveredAof, RecoveryError> {
    let (live, disk, place) = (store.configuration.current(), store.disk.as_ref(), AofLocation::of(store));
    let snapshot = &live.config.names.db_file_name;
    let mut manifest = read_manifest(disk, &place).await?;
    let unlisted = UnlistedFiles::find(disk, &place, &manifest).await?;
    let folder = format!("{}/{}", String::from_utf8_lossy(&live.config.names.dir).trim_end_matches('/'), place.folder);
    unlisted.check(&manifest, folder)?;
    let is_member = store.loading.is_member.load(Ordering::Relaxed);
    // A member's data is that of its group.
    if !is_member {
        check_choice(disk, &live.settings).await?;
    }
    let source = BaseSource::find(disk, &place, snapshot, &mut manifest).await?;
    let path_of = |name: &str| source.path(&place, name);
    let total = bytes_of(disk, manifest.data_files(), path_of).await?;
    store.loading.total_bytes.store(total, Ordering::Relaxed);
    store.news.announce(Topic::State);
    let mut loader = Loader::start(store, std::mem::take(shards)).await?;
    match (&source, manifest.base()) {
        (BaseSource::Snapshot(path), Some(base)) => loader.load(path.clone(), base, false).await?,
        _ => loader.load_all(&manifest, path_of).await?,
    }
    manifest.has_foreign_rules = loader.author.has_marked;
    let appended = std::mem::take(&mut loader.appended);
    let LoadedData { shards: loaded, mut sealer, mut end, definitions, origin, whole, .. } = loader.finish().await?;
    *shards = loaded;
    definitions.install();

    disk.create_directory(&place.folder).await.map_err(disk_error(&place.folder))?;
    unlisted.set_aside(disk, &place).await?;
    if let (Some(end), Some(last)) = (&mut end, manifest.data_files().last()) {
        cut(disk, &path_of(&last.name), end).await?;
        appended.write_marks(disk, &path_of(&last.name), end).await?;
        sealer = sealer.map(|sealer| end.sealer.unwrap_or(sealer));
    }
    if matches!(source, BaseSource::Snapshot(_)) {
        last_snapshot::forget(&DataFolder::of(store)).await.map_err(disk_error(""))?;
    }
    source.adopt(disk, &place, &mut manifest, whole).await?;
    if end.is_some_and(|end| end.has_timestamps) {
        store.log.tell_stream(StreamEvent::TimestampsFound);
    }
    let recovered = open(store, manifest.clone(), &place, LoadedEnd { sealer, end, origin }).await?;
    // This may rename the snapshot, which the next start still needs until `open` has made the manifest durable.
    let end = sealer.map(|sealer| (sealer.position(), recovered.stream.lineage));
    unused::beside_log(disk, &place, snapshot, &manifest, end, is_member).await?;
    last_snapshot::accept(&DataFolder::of(store)).await.map_err(disk_error(snapshot))?;
    last_snapshot::supersede(&DataFolder::of(store), Some(recovered.stream.lineage.id)).await;
    Ok(recovered)
}

/// The manifest on the disk, or one without files.
pub(crate) async fn read_manifest(disk: &dyn Disk, place: &AofLocation) -> Result<Manifest, RecoveryError> {
    let path = place.path(&manifest_name(&place.prefix));
    match disk.read(&path).await {
        Ok(bytes) => Manifest::parse(&bytes).map_err(|error| RecoveryError::Manifest { path, error }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Manifest::default()),
        Err(error) => Err(disk_error(&path)(error)),
    }
}

/// Cuts a torn write or unused room off the last file.
async fn cut(disk: &dyn Disk, path: &str, end: &AofEnd) -> Result<(), RecoveryError> {
    if let Some(cut) = &end.cut {
        sometimes!(TornTail);
        tracing::warn!(
            file = %path, offset = cut.offset, dropped = cut.dropped, reason = %cut.reason,
            "the end of the append-only file was cut: a write had not finished when the server stopped"
        );
        if end.sealer.is_none() {
            // Without seals a damaged length looks like a torn write, and whole records may follow it.
            let kept = format!("{path}.cut-{}", time::wall_ms());
            copy_file((disk, path), (disk, &kept), end.keep..u64::MAX).await?;
            tracing::warn!("the bytes that were cut are kept in {kept}: delete it if no data is missing");
        }
    }
    let length = end.keep;
    if Some(length) < length_of(disk, path).await? {
        disk.truncate(path, length).await.map_err(disk_error(path))?;
    }
    Ok(())
}

/// The contents of a snapshot other than keys.
pub struct SnapshotExtras {
    /// Libraries, not installed yet.
    pub definitions: PendingDefinitions,
    pub origin: StreamOrigin,
}

/// Loads the file that `dbfilename` names, if it exists. Its libraries are added to `functions`.
pub(crate) async fn load_snapshot(
    store: &Arc<Store>,
    shards: &mut Vec<Shard>,
    definitions: PendingDefinitions,
) -> Result<Option<SnapshotExtras>, RecoveryError> {
    let path = store.configuration.current().config.names.db_file_name.clone();
    let length = length_of(store.disk.as_ref(), &path).await?;
    if store.loading.is_loading() {
        unused::beside_snapshot(store.disk.as_ref(), &AofLocation::of(store), length.map(|_| path.as_str())).await;
    }
    last_snapshot::accept(&DataFolder::of(store)).await.map_err(disk_error(&path))?;
    let Some(length) = length else { return Ok(None) };
    tracing::info!(file = %path, bytes = length, "reading");
    store.loading.total_bytes.store(length, Ordering::Relaxed);
    store.news.announce(Topic::State);
    store.loading.keys_loaded.store(0, Ordering::Relaxed);
    store.loading.keys_expired.store(0, Ordering::Relaxed);
    let mut loader = Loader::start(store, std::mem::take(shards)).await?;
    loader.definitions = definitions;
    loader.expired_before_ms = Some(time::wall_ms());
    loader.load_rdb(&path, length).await?;
    let loaded = loader.finish().await?;
    *shards = loaded.shards;
    Ok(Some(SnapshotExtras { definitions: loaded.definitions, origin: loaded.origin }))
}

/// With `appendonly no`: loads the engine's last checkpoint, and what a run with `appendonly yes` has left behind it.
pub(crate) async fn load_checkpoint(
    store: &Arc<Store>,
    place: &AofLocation,
    shards: &mut Vec<Shard>,
) -> Result<SnapshotExtras, RecoveryError> {
    let manifest = read_manifest(store.disk.as_ref(), place).await?;
    let snapshot = store.configuration.current().config.names.db_file_name.clone();
    if store.loading.is_loading() && matches!(length_of(store.disk.as_ref(), &snapshot).await, Ok(Some(_))) {
        tracing::info!(
            "{snapshot} is not loaded, because the storage engine has the data. To start on that file, move {} away",
            place.folder
        );
    }
    let mut loader = Loader::start(store, std::mem::take(shards)).await?;
    loader.load_all(&manifest, |name| place.path(name)).await?;
    let loaded = loader.finish().await?;
    *shards = loaded.shards;
    // The checkpoint's offset does not count the increments.
    let origin = if manifest.increments().is_empty() { loaded.origin } else { StreamOrigin::default() };
    Ok(SnapshotExtras { definitions: loaded.definitions, origin })
}

/// The total length of the files. Missing files are reported later, by the loader.
async fn bytes_of(
    disk: &dyn Disk,
    files: impl Iterator<Item = &ManifestFile>,
    path_of: impl Fn(&str) -> String,
) -> Result<u64, RecoveryError> {
    let mut bytes = 0;
    for file in files {
        bytes += length_of(disk, &path_of(&file.name)).await?.unwrap_or(0);
    }
    Ok(bytes)
}

/// Copies a range of a file, as far as it exists, into a new one and syncs that; returns length and sum of the copy.
pub(crate) async fn copy_file(
    (source, from): (&dyn Disk, &str),
    (target, to): (&dyn Disk, &str),
    bytes: std::ops::Range<u64>,
) -> Result<FileChecksum, RecoveryError> {
    let mut file = target.create(to).await.map_err(disk_error(to))?;
    let mut whole = FileChecksum::default();
    loop {
        let offset = bytes.start + whole.bytes;
        let wanted = (bytes.end - offset).min(PIECE as u64) as usize;
        let piece = source.read_range(from, offset, wanted).await.map_err(disk_error(from))?;
        if piece.is_empty() {
            return append_all(&mut file, piece, to).await.map(|()| whole);
        }
        whole.absorb(&piece);
        file.append(piece, Sync::No).await.result.map_err(write_error(to))?;
    }
}

/// Opens the last increment for appending, or creates the first files.
async fn open(
    store: &Store,
    mut manifest: Manifest,
    place: &AofLocation,
    found: LoadedEnd,
) -> Result<RecoveredAof, RecoveryError> {
    let (disk, folder, prefix) = (store.disk.as_ref(), place.folder.as_str(), place.prefix.as_str());
    let (is_continued, end, sealer) = (found.is_continued(), found.end, found.sealer(&manifest));
    let is_foreign = found.sealer.is_none();
    let follows_foreign = is_foreign && manifest.increments().len() > 1;
    let mut stream = found.origin.after_files(&manifest, sealer.position(), is_continued);
    if let Some(last) = manifest.increments().last() {
        let path = place.path(&last.name);
        let mut file = disk.append(&path).await.map_err(disk_error(&path))?;
        disk.sync_directory(folder).await.map_err(disk_error(folder))?;
        if let Some(end) = end {
            settle(disk, &mut file, &path, &end).await?;
        }
        if is_foreign {
            // A power loss may leave any bytes where a file has just grown. Without a seal before them, they would count as damage.
            disk.truncate(&path, file.length() + START_ROOM_BYTES).await.map_err(disk_error(&path))?;
        }
        if follows_foreign && file.length() == 0 {
            // A start line at the very front claims to continue the increment before, which may be empty.
            let mut select = Vec::new();
            record::encode(&mut select, [&b"SELECT"[..], b"0"]);
            append_all(&mut file, select, &path).await?;
        }
        if !is_continued {
            write_start(&mut file, &sealer, &path).await?;
        }
        if is_foreign {
            disk.truncate(&path, file.length()).await.map_err(disk_error(&path))?;
        }
        let earlier = manifest.data_files().filter(|file| file.name != last.name);
        let earlier_bytes = bytes_of(disk, earlier, |name| place.path(name)).await?;
        stream.lineage = go_on_as(disk, place, &mut manifest, stream.lineage).await?;
        return Ok(RecoveredAof { file, sealer, earlier_bytes, manifest, stream });
    }
    if manifest.base().is_none() {
        let (format, bytes) = empty_base(store);
        let mut base = manifest.next_base(prefix, format);
        let path = place.path(&base.name);
        base.whole = Some(FileChecksum::of(&bytes));
        announce_manifest(disk, place).await.map_err(disk_error(folder))?;
        write_new(disk, &path, bytes).await?;
        manifest.replace_base(base, 1).map_err(|_| RecoveryError::Name { path })?;
    }
    let earlier_bytes = bytes_of(disk, manifest.data_files(), |name| place.path(name)).await?;
    let increment = first_increment(store, &manifest, prefix, sealer.position());
    let path = place.path(&increment.name);
    let mut file = disk.create(&path).await.map_err(disk_error(&path))?;
    write_start(&mut file, &sealer, &path).await?;
    manifest.push_increment(increment).map_err(|_| RecoveryError::Name { path: path.clone() })?;
    manifest.lineage = Some(stream.lineage);
    install_manifest(disk, place, &manifest).await.or_error()?;
    Ok(RecoveredAof { file, sealer, earlier_bytes, manifest, stream })
}

/// The increment that a start adds to a manifest without one. Its number is above those that an engine's checkpoint has replaced,
/// because `rebuild-manifest` tells the two apart by their numbers.
fn first_increment(store: &Store, manifest: &Manifest, prefix: &str, position: u64) -> ManifestFile {
    let next = manifest.next_increment(prefix, Some(position));
    let root = store.engine.as_ref().and_then(|engine| engine.root());
    let after_root = root.map(|root| root.manifest.next_increment(prefix, Some(position)));
    after_root.filter(|file| file.sequence > next.sequence).unwrap_or(next)
}

/// Stores the stream's id in the manifest and clears the record of an orderly stop. If the disk refuses, the stream gets an id
/// that is stored nowhere, so a later start cannot reuse it.
async fn go_on_as(
    disk: &dyn Disk,
    place: &AofLocation,
    manifest: &mut Manifest,
    lineage: Lineage,
) -> Result<Lineage, RecoveryError> {
    let before = manifest.clone();
    manifest.lineage = Some(lineage);
    manifest.set_end(None);
    if *manifest == before {
        return Ok(lineage);
    }
    match install_manifest(disk, place, manifest).await {
        ManifestInstalled::Yes => Ok(lineage),
        ManifestInstalled::No(error) => {
            tracing::warn!(%error, "the manifest cannot be written: the replication id will change again at the next start");
            let lineage = Lineage { id: fresh_id(), ..lineage };
            manifest.lineage = Some(lineage);
            Ok(lineage)
        }
        ManifestInstalled::Unknown(error) => Err(error),
    }
}

/// Makes the unsynced tail of the previous run durable. After a kill it may be only in the page cache, and after a failed sync
/// the kernel wrongly treats it as written. So the tail is rewritten and synced, and then a seal records that. Without the seal,
/// a later torn write could not be told from damage to this tail.
async fn settle(disk: &dyn Disk, file: &mut LogFile, path: &str, end: &AofEnd) -> Result<(), RecoveryError> {
    let mut offset = end.synced;
    if offset < end.keep {
        sometimes!(Settled);
    }
    while offset < end.keep {
        let piece = disk.read_range(path, offset, PIECE).await.map_err(disk_error(path))?;
        if piece.is_empty() {
            break;
        }
        let length = piece.len() as u64;
        file.rewrite(offset, piece).await.result.map_err(write_error(path))?;
        offset += length;
    }
    append_all(file, Vec::new(), path).await?;
    match end.sealer.filter(|_| end.synced < end.keep && !end.vouched) {
        Some(sealer) => {
            let mut seal = Vec::new();
            sealer.write_seal(&mut seal, sealer.position());
            append_all(file, seal, path).await
        }
        None => Ok(()),
    }
}

async fn write_start(file: &mut LogFile, sealer: &Sealer, path: &str) -> Result<(), RecoveryError> {
    let mut start = Vec::new();
    sealer.write_start(&mut start);
    // A power loss could keep only the line's second sector. Text after zeros would count as damage, but half a line does not.
    let left_in_sector = (SECTOR_BYTES - file.length() % SECTOR_BYTES) as usize;
    if left_in_sector < start.len() {
        let rest = start.split_off(left_in_sector);
        append_all(file, std::mem::replace(&mut start, rest), path).await?;
    }
    append_all(file, start, path).await
}

/// Appends and syncs.
pub(crate) async fn append_all(file: &mut LogFile, bytes: Vec<u8>, path: &str) -> Result<(), RecoveryError> {
    file.append(bytes, Sync::Data).await.result.map_err(write_error(path))
}

/// The base of an empty data set.
fn empty_base(store: &Store) -> (BaseFormat, Vec<u8>) {
    let live = store.configuration.current();
    let mut bytes = Vec::new();
    if !live.config.aof_use_rdb_preamble {
        return (BaseFormat::Aof, bytes);
    }
    let origin = simurgh_storage::rdb::write::RdbOrigin {
        version: &live.config.names.advertised_version,
        created_s: u64::try_from(time::wall_ms() / 1000).unwrap_or(0),
        used_memory_bytes: 0,
        is_aof_base: true,
        replicated: None,
    };
    simurgh_storage::rdb::write::RdbWriter::begin(&mut bytes, &origin).end(&mut bytes);
    (BaseFormat::Rdb, bytes)
}
