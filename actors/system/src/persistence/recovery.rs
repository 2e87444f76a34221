//! Start-up: from the files of the log back to the keyspace, and to a file that can be appended to.
//!
//! ```text
//! appendonlydir/appendonly.aof.manifest      which files, in which order
//! appendonlydir/appendonly.aof.1.base.rdb    what there was when the log began
//! appendonlydir/appendonly.aof.1.incr.aof    everything since
//! ```
//!
//! `loading` reads the files; records are applied by the same handlers that clients use. A torn tail of the last file is cut by
//! the rules of `storage::aof::replay` with a warning; damage anywhere else stops the start, with the byte and what to do.
//! Nothing on the disk changes before all data was read, so the server that wrote a refused folder still starts on it.

mod adopt;
mod strays;
mod unused;

pub use crate::persistence::loading::RecoveryError;
pub(crate) use crate::persistence::loading::disk_error;
pub(crate) use strays::Strays;

use crate::persistence::loading::{Functions, Loaded, Loader, PIECE};
use crate::persistence::{Installed, Place, Store, announce_manifest, install_manifest, write_new};
use crate::stream::history::fresh_id;
use adopt::Source;
use simurgh_kernel::disk::{Disk, LogFile, Sync};
use simurgh_kernel::rehearsal::{Mistake, Point, has, reached};
use simurgh_kernel::{random, time};
use simurgh_storage::Shard;
use simurgh_storage::aof::lineage::{Lineage, ReplicationId};
use simurgh_storage::aof::manifest::{BaseFormat, Manifest, ManifestFile, manifest_name};
use simurgh_storage::aof::record;
use simurgh_storage::aof::replay::AofEnd;
use simurgh_storage::aof::seal::Sealer;
use simurgh_storage::aof::whole::FileChecksum;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The log, ready to go on.
pub(crate) struct Recovered {
    pub file: LogFile,
    pub sealer: Sealer,
    /// Bytes of the files before that one.
    pub earlier_bytes: u64,
    /// The files, as the disk has them.
    pub manifest: Manifest,
    /// What its stream of changes is called from here on.
    pub lineage: Lineage,
}

/// What was found in the files.
struct Found {
    /// Where the log stands by its seals.
    sealer: Option<Sealer>,
    /// What its last file was found to be.
    end: Option<AofEnd>,
    /// Where in somebody's stream of changes the base stands.
    origin: Option<(ReplicationId, u64)>,
}

impl Found {
    /// Whether the last file ends with a seal of ours.
    fn is_continued(&self) -> bool {
        self.end.is_some_and(|end| end.sealer.is_some())
    }

    /// Where the log goes on. One without seals stands where its manifest says, as Redis counts; one that begins with a snapshot,
    /// where that does.
    fn sealer(&self, manifest: &Manifest) -> Sealer {
        let offset = || match manifest.increments().last() {
            Some(last) => {
                let kept = self.end.map_or(0, |end| end.keep);
                last.end_offset.or_else(|| Some(last.start_offset?.saturating_add(kept))).unwrap_or(0)
            }
            None => self.origin.as_ref().map_or(0, |(_, offset)| *offset),
        };
        self.sealer.unwrap_or_else(|| Sealer::new(offset(), random::entropy_u64()))
    }

    /// What the stream of changes is called from here on.
    fn lineage(self, manifest: &Manifest, position: u64) -> Lineage {
        match (manifest.increments().last(), manifest.lineage.clone()) {
            (Some(last), Some(lineage)) if self.is_continued() => {
                lineage.resumed(last.end_offset, position, fresh_id())
            }
            (Some(_), _) => Lineage::new(fresh_id()),
            (None, _) => stream_after(self.origin),
        }
    }
}

/// A new stream, which goes on from that of a snapshot.
pub(crate) fn stream_after(origin: Option<(ReplicationId, u64)>) -> Lineage {
    match origin {
        Some((id, offset)) => Lineage::after(fresh_id(), id, offset),
        None => Lineage::new(fresh_id()),
    }
}

/// Loads the keyspace and opens the log.
pub(crate) async fn recover(store: &Arc<Store>, shards: &mut Vec<Shard>) -> Result<Recovered, RecoveryError> {
    let (live, disk, place) = (store.configuration.current(), store.disk.as_ref(), Place::of(store));
    let snapshot = &live.config.db_file_name;
    let mut manifest = read_manifest(disk, &place).await?;
    let strays = Strays::find(disk, &place, &manifest).await?;
    let folder = format!("{}/{}", String::from_utf8_lossy(&live.config.dir).trim_end_matches('/'), place.folder);
    strays.check(&manifest, folder)?;
    let source = Source::find(disk, &place, snapshot, &mut manifest).await?;
    let path_of = |name: &str| source.path(&place, name);
    let total = bytes_of(disk, manifest.data_files(), path_of).await?;
    store.loading.total_bytes.store(total, Ordering::Relaxed);
    let mut loader = Loader::start(store, std::mem::take(shards)).await?;
    match (&source, manifest.base()) {
        (Source::Snapshot(path), Some(base)) => loader.load(path.clone(), base, false).await?,
        _ => loader.load_all(&manifest, path_of).await?,
    }
    let Loaded { shards: loaded, sealer, end, functions, origin, whole, .. } = loader.finish().await?;
    *shards = loaded;
    functions.install();

    disk.create_directory(&place.folder).await.map_err(disk_error(&place.folder))?;
    strays.set_aside(disk, &place).await?;
    if let (Some(end), Some(last)) = (&end, manifest.data_files().last()) {
        cut(disk, &path_of(&last.name), end).await?;
    }
    source.adopt(disk, &place, &mut manifest, whole).await?;
    if end.is_some_and(|end| end.has_timestamps) {
        store.log.continue_timestamps();
    }
    let recovered = open(store, manifest.clone(), &place, Found { sealer, end, origin }).await?;
    // This may rename the snapshot, which the next start still needs until `open` has made the manifest durable.
    unused::beside_log(disk, &place, snapshot, &manifest, sealer.map(|sealer| sealer.position())).await?;
    Ok(recovered)
}

/// The manifest on the disk, or one without files.
async fn read_manifest(disk: &dyn Disk, place: &Place) -> Result<Manifest, RecoveryError> {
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
        reached(Point::TornTail);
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
    if Some(end.keep) < length_of(disk, path).await? && !has(Mistake::TailKept) {
        let too_far = u64::from(has(Mistake::TailCutTooFar));
        disk.truncate(path, end.keep.saturating_sub(too_far)).await.map_err(disk_error(path))?;
    }
    Ok(())
}

/// What a snapshot has beside the keys.
pub(crate) struct Beside {
    /// Libraries, not installed yet.
    pub functions: Functions,
    /// Where in somebody's stream of changes it stands.
    pub origin: Option<(ReplicationId, u64)>,
}

/// Loads the keyspace from the file that `dbfilename` names, if there is one. What it has of functions joins `functions`.
pub(crate) async fn load_snapshot(
    store: &Arc<Store>,
    shards: &mut Vec<Shard>,
    functions: Functions,
) -> Result<Option<Beside>, RecoveryError> {
    let path = store.configuration.current().config.db_file_name.clone();
    let length = length_of(store.disk.as_ref(), &path).await?;
    if store.loading.is_loading.load(Ordering::Acquire) {
        unused::beside_snapshot(store.disk.as_ref(), &Place::of(store), length.map(|_| path.as_str())).await;
    }
    let Some(length) = length else { return Ok(None) };
    tracing::info!(file = %path, bytes = length, "reading");
    store.loading.total_bytes.store(length, Ordering::Relaxed);
    store.loading.keys_loaded.store(0, Ordering::Relaxed);
    store.loading.keys_expired.store(0, Ordering::Relaxed);
    let mut loader = Loader::start(store, std::mem::take(shards)).await?;
    loader.functions = functions;
    loader.expired_before_ms = Some(time::wall_ms());
    loader.load_rdb(&path, length).await?;
    let loaded = loader.finish().await?;
    *shards = loaded.shards;
    Ok(Some(Beside { functions: loaded.functions, origin: loaded.origin }))
}

/// The length of files of the log together; those that are missing are found when they are loaded.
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

/// The length of a file, if it exists.
async fn length_of(disk: &dyn Disk, path: &str) -> Result<Option<u64>, RecoveryError> {
    match disk.length(path).await {
        Ok(length) => Ok(Some(length)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(disk_error(path)(error)),
    }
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
        let done = file.append(piece, Sync::No).await;
        done.result.map_err(|failure| disk_error(to)(io::Error::other(failure.to_string())))?;
    }
}

/// Opens the last increment for appending, or begins the log when there is none.
async fn open(store: &Store, mut manifest: Manifest, place: &Place, found: Found) -> Result<Recovered, RecoveryError> {
    let (disk, folder, prefix) = (store.disk.as_ref(), place.folder.as_str(), place.prefix.as_str());
    let (is_continued, end, sealer) = (found.is_continued(), found.end, found.sealer(&manifest));
    let follows_foreign = found.sealer.is_none() && manifest.increments().len() > 1;
    let lineage = found.lineage(&manifest, sealer.position());
    if let Some(last) = manifest.increments().last() {
        let path = place.path(&last.name);
        let mut file = disk.append(&path).await.map_err(disk_error(&path))?;
        disk.sync_directory(folder).await.map_err(disk_error(folder))?;
        if let Some(end) = end.filter(|_| !has(Mistake::Unsettled)) {
            settle(disk, &mut file, &path, &end).await?;
        }
        if follows_foreign && file.length() == 0 && !has(Mistake::ForeignStartLine) {
            // A start line at the very front claims to continue the increment before, which may be empty.
            let mut select = Vec::new();
            record::encode(&mut select, [&b"SELECT"[..], b"0"]);
            append_all(&mut file, select, &path).await?;
        }
        if !is_continued {
            write_start(&mut file, &sealer, &path).await?;
        }
        let earlier = manifest.data_files().filter(|file| file.name != last.name);
        let earlier_bytes = bytes_of(disk, earlier, |name| place.path(name)).await?;
        let lineage = go_on_as(disk, place, &mut manifest, lineage).await?;
        return Ok(Recovered { file, sealer, earlier_bytes, manifest, lineage });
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
    let increment = manifest.next_increment(prefix, Some(sealer.position()));
    let path = place.path(&increment.name);
    let mut file = disk.create(&path).await.map_err(disk_error(&path))?;
    write_start(&mut file, &sealer, &path).await?;
    manifest.push_increment(increment).map_err(|_| RecoveryError::Name { path: path.clone() })?;
    manifest.lineage = Some(lineage.clone());
    match install_manifest(disk, place, &manifest).await {
        Installed::Yes => Ok(Recovered { file, sealer, earlier_bytes, manifest, lineage }),
        Installed::No(error) | Installed::Unknown(error) => Err(error),
    }
}

/// Names the stream of changes in the manifest, and that it has no end any more, before anything joins it. Where the disk refuses
/// that, it goes by a name which is on no disk, so that nobody takes it up again who was not there.
async fn go_on_as(
    disk: &dyn Disk,
    place: &Place,
    manifest: &mut Manifest,
    lineage: Lineage,
) -> Result<Lineage, RecoveryError> {
    let before = manifest.clone();
    manifest.lineage = Some(lineage.clone());
    manifest.set_end(None);
    if *manifest == before {
        return Ok(lineage);
    }
    match install_manifest(disk, place, manifest).await {
        Installed::Yes => Ok(lineage),
        Installed::No(error) => {
            tracing::warn!(%error, "the manifest cannot be written: the replication id will change again at the next start");
            let lineage = Lineage { id: fresh_id(), ..lineage };
            manifest.lineage = Some(lineage.clone());
            Ok(lineage)
        }
        Installed::Unknown(error) => Err(error),
    }
}

/// Makes what the life before left behind as safe as it looks. It may be in the kernel's cache alone: that life may have been
/// killed before a sync, or have stopped because one failed, after which the kernel takes what it never wrote for written.
/// So what no seal says was synced is written again and synced, and then a seal says so, if the last does not: or a torn write
/// behind it could not be told from damage to it. (That last seal is written again, too: nobody vouches for it.)
async fn settle(disk: &dyn Disk, file: &mut LogFile, path: &str, end: &AofEnd) -> Result<(), RecoveryError> {
    let mut offset = end.synced;
    if offset < end.keep {
        reached(Point::Settled);
    }
    while offset < end.keep {
        let piece = disk.read_range(path, offset, PIECE).await.map_err(disk_error(path))?;
        if piece.is_empty() {
            break;
        }
        let length = piece.len() as u64;
        let done = file.rewrite(offset, piece).await.result;
        done.map_err(|failure| disk_error(path)(io::Error::other(failure.to_string())))?;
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
    append_all(file, start, path).await
}

/// Appends and syncs.
pub(crate) async fn append_all(file: &mut LogFile, bytes: Vec<u8>, path: &str) -> Result<(), RecoveryError> {
    file.append(bytes, Sync::Data)
        .await
        .result
        .map_err(|failure| disk_error(path)(io::Error::other(failure.to_string())))
}

/// The base of a log that begins with nothing.
fn empty_base(store: &Store) -> (BaseFormat, Vec<u8>) {
    let live = store.configuration.current();
    let mut bytes = Vec::new();
    if !live.config.aof_use_rdb_preamble {
        return (BaseFormat::Aof, bytes);
    }
    let origin = simurgh_storage::rdb::write::RdbOrigin {
        version: &live.config.advertised_version,
        created_s: u64::try_from(time::wall_ms() / 1000).unwrap_or(0),
        used_memory_bytes: 0,
        is_aof_base: true,
        replicated: None,
    };
    simurgh_storage::rdb::write::RdbWriter::begin(&mut bytes, &origin).end(&mut bytes);
    (BaseFormat::Rdb, bytes)
}
