//! Starts and ends the log writer. Gives it and the stream's readers what they need of the store: the manifest, the kept
//! increments, the rewrites and the counters.

use crate::control::idleness::Idleness;
use crate::control::pause::Pause;
use crate::control::shutdown::{Shutdown, fail_node};
use crate::news::{News, Topic};
use crate::persistence::manifest_file::{
    ManifestInstalled, current_manifest, install_manifest, install_manifest_in_steps, manifest_unsynced,
};
use crate::persistence::snapshotter::SnapshotJob;
use crate::persistence::snapshotter::room::RoomMeter;
use crate::persistence::{AofLocation, DataFolder, Store, boot_marks, write_new};
use crate::role::Replication;
use crate::services;
use crate::stats::Stats;
use simurgh_cluster::replication::IncrementPlace;
use simurgh_kernel::core::Core;
use simurgh_kernel::disk::{Disk, LogFile, Sync};
use simurgh_kernel::time;
use simurgh_log::{
    ClosedAof, FsyncMode, HostFuture, LargeRead, LogEvent, LogFiles, LogWriter, NextIncrement, RewriteState,
    RoomAdvice, WriterHost, WriterReport, WriterServices, mode_of,
};
use simurgh_protocol::config::Config;
use simurgh_storage::KeyHasher;
use simurgh_storage::aof::manifest::{FileKind, ManifestFile, temporary_name};
use simurgh_storage::aof::seal::Sealer;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// How long a stop waits for a cancelled rewrite to end.
const PATIENCE: Duration = Duration::from_secs(1);

const SERVICES: WriterServices =
    WriterServices { writer: services::LOG_WRITER, on_core: services::LOG_ON_CORE, relay: services::LOG_RELAY };

/// Starts the writer on `thread`, for the records of `cores`. It goes on in `file`, at the position of `sealer`.
pub fn start_writer(
    store: &Store,
    config: &Config,
    (file, sealer): (Option<LogFile>, Sealer),
    thread: &Core,
    cores: &[Core],
) {
    let has_file = file.is_some();
    let writer = LogWriter::new(store.log.clone(), Arc::new(Host::of(store)), file, sealer);
    store.log.tell(LogEvent::ModeSet(mode_of(config)));
    store.set_timestamps(config.aof_tells_time);
    store.aof_loaded(has_file);
    writer.start(&store.supervisor, SERVICES, thread, cores);
}

/// Closes the file for good, once no connection appends any more. Returns how it ends, unless it lacks a change.
pub async fn close_writer(store: &Store) -> Option<ClosedAof> {
    store.shutdown.note_connections_gone();
    let closed = store.log.close().await;
    if closed.is_some() && store.log.status().is_in_group {
        boot_marks::remove_own(store.disk.as_ref()).await;
    }
    closed
}

impl Store {
    /// The files from which a reader of the stream gets what has left memory.
    pub fn log_files(&self) -> &dyn LogFiles {
        self
    }
}

impl LogFiles for Store {
    fn disk(&self) -> &dyn Disk {
        self.disk.as_ref()
    }

    fn place_before(&self, offset: u64) -> IncrementPlace {
        let first_needed = IncrementPlace { sequence: self.files.kept.first_after(offset), byte: 0 };
        self.files.place_before(offset).max(first_needed)
    }

    fn increments(&self) -> Option<BTreeMap<u64, String>> {
        let location = AofLocation::of(self);
        let manifest = self.files.manifest().clone()?;
        let is_increment = |file: &&ManifestFile| {
            ManifestFile::from_name(&file.name).is_some_and(|(_, file)| file.kind == FileKind::Increment)
        };
        let named = manifest.history().iter().filter(is_increment).chain(manifest.increments());
        let mut paths: BTreeMap<_, _> = named.map(|file| (file.sequence, location.path(&file.name))).collect();
        paths.extend(self.files.kept.paths(&location));
        Some(paths)
    }

    fn until_settled(&self) -> HostFuture<'_, ()> {
        Box::pin(self.files.kept.until_settled())
    }

    fn begin_large_read(&self) -> LargeRead {
        let copy = self.memory.transient.add_copy();
        Box::new(move |bytes| copy.grow(bytes))
    }
}

/// All that the log writer may reach.
struct Host {
    folder: DataFolder,
    room: RoomMeter,
    hasher: KeyHasher,
    replication: Arc<Replication>,
    shutdown: Arc<Shutdown>,
    idleness: Arc<Idleness>,
    pause: Arc<Pause>,
    stats: Arc<Stats>,
    news: Arc<News>,
}

impl Host {
    fn of(store: &Store) -> Self {
        Self {
            folder: DataFolder::of(store),
            room: RoomMeter::of(store),
            hasher: store.layout.hasher.clone(),
            replication: store.replication.clone(),
            shutdown: store.shutdown.clone(),
            idleness: store.idleness.clone(),
            pause: store.pause.clone(),
            stats: store.stats.clone(),
            news: store.news.clone(),
        }
    }

    /// Records LATENCY events under Redis's names. A write and its sync are one submission, so both get the total time.
    fn count_write(&self, nanos: u64, has_records: bool, sync: Sync, event: &'static str) {
        self.stats.log_ns.add(nanos);
        let histogram = if sync == Sync::Data { &self.stats.aof_syncs } else { &self.stats.aof_writes };
        histogram.add(nanos);
        if has_records {
            self.stats.note_latency(&self.folder.configuration, "aof-write", nanos);
        }
        self.stats.note_latency(&self.folder.configuration, event, nanos);
    }
}

impl WriterHost for Host {
    fn disk(&self) -> &dyn Disk {
        self.folder.disk.as_ref()
    }

    fn folder(&self) -> String {
        self.folder.location().folder
    }

    fn hasher(&self) -> &KeyHasher {
        &self.hasher
    }

    fn is_replica(&self) -> bool {
        self.replication.is_replica()
    }

    fn is_stopping(&self) -> bool {
        self.shutdown.is_asked()
    }

    fn is_idle(&self) -> bool {
        self.idleness.is_idle()
    }

    fn until_work(&self) -> HostFuture<'_, ()> {
        Box::pin(self.idleness.until_work())
    }

    fn rewrite(&self) -> RewriteState {
        let status = self.folder.snapshots.status();
        RewriteState { is_running: status.is_active(SnapshotJob::Rewrite), is_expected: status.expects_rewrite() }
    }

    fn base_bytes(&self) -> u64 {
        self.folder.files.bytes_at_base()
    }

    fn report(&self, report: WriterReport) {
        match report {
            WriterReport::Length(bytes) => self.folder.files.aof_size.store(bytes, Relaxed),
            WriterReport::Wrote { nanos, has_records, mode, sync, is_beside_sync } => {
                let event = match sync {
                    Sync::Data if mode == FsyncMode::Always => "aof-fsync-always",
                    Sync::No if !is_beside_sync => "aof-write-alone",
                    Sync::Data | Sync::No => "aof-write-pending-fsync",
                };
                self.count_write(nanos, has_records, sync, event);
            }
            WriterReport::Synced { nanos } => self.stats.aof_syncs.add(nanos),
            WriterReport::Refuses(refuses) => self.pause.note_log_refusal(refuses),
            WriterReport::RewriteNeeded => self.folder.snapshots.rewrite_soon(),
            WriterReport::RewriteVoid => _ = self.folder.snapshots.cancel(SnapshotJob::Rewrite),
        }
    }

    fn measure_room(&self, group_bytes: u64) -> HostFuture<'_, Option<RoomAdvice>> {
        Box::pin(self.room.advise(group_bytes))
    }

    fn begin_increment<'a>(
        &'a self,
        sealer: Sealer,
        starts: bool,
        old_length: u64,
        after_sync: &'a (dyn Fn() + std::marker::Sync),
    ) -> HostFuture<'a, Result<(LogFile, NextIncrement), String>> {
        Box::pin(begin_increment(&self.folder, sealer, starts, old_length, after_sync))
    }

    fn note_orderly_stop(&self, position: u64) -> HostFuture<'_, ()> {
        Box::pin(note_orderly_stop(&self.folder, &self.news, position))
    }

    fn note_failed_sync(&self) -> HostFuture<'_, ()> {
        Box::pin(boot_marks::spoil(self.disk()))
    }

    fn fail(&self, why: String) -> HostFuture<'_, ()> {
        Box::pin(async move {
            fail_node(&why);
        })
    }
}

async fn begin_increment(
    folder: &DataFolder,
    sealer: Sealer,
    starts: bool,
    old_length: u64,
    after_sync: &(dyn Fn() + std::marker::Sync),
) -> Result<(LogFile, NextIncrement), String> {
    let place = folder.location();
    let mut manifest = current_manifest(folder, &place).await.map_err(|error| error.to_string())?;
    let increment = manifest.next_increment(&place.prefix, Some(sealer.position()));
    let path = if starts { place.path(&temporary_name(&increment.name)) } else { place.path(&increment.name) };
    let mut start = Vec::new();
    sealer.write_start(&mut start);
    let file = write_new(folder.disk.as_ref(), &path, start).await.map_err(|error| error.to_string())?;
    if let Some(last) = manifest.increments().last() {
        folder.disk.inherit_mode(&path, &place.path(&last.name));
    }
    after_sync();
    if !starts {
        manifest.lineage = Some(folder.log.head().lineage);
        manifest.push_increment(increment.clone()).map_err(|fault| format!("{path}: {fault}"))?;
        match install_manifest_in_steps(folder.disk.as_ref(), &place, &manifest, after_sync).await {
            ManifestInstalled::Yes => {
                // Whoever holds the lock must see the last increment with its own length.
                let mut in_force = folder.files.manifest.lock();
                *in_force = Some(manifest);
                folder.files.aof_size.store(file.length(), Relaxed);
            }
            ManifestInstalled::No(error) => {
                let _ = folder.disk.unlink(&path).await;
                return Err(error.to_string());
            }
            ManifestInstalled::Unknown(error) => fail_node(&manifest_unsynced(&error)),
        }
    }
    folder.files.aof_earlier_size.fetch_add(old_length, Relaxed);
    folder.files.aof_size.store(file.length(), Relaxed);
    Ok((file, NextIncrement { increment, is_named: !starts }))
}

async fn note_orderly_stop(folder: &DataFolder, news: &News, position: u64) {
    folder.snapshots.cancel(SnapshotJob::Rewrite);
    let has_ended = || !folder.snapshots.status().is_active(SnapshotJob::Rewrite);
    let is_at_rest = time::timeout(PATIENCE, news.until(Topic::State, has_ended)).await.is_ok();
    let Some(mut manifest) = folder.files.manifest().clone().filter(|_| is_at_rest) else { return };
    manifest.lineage = Some(folder.log.head().lineage);
    manifest.set_end(Some(position));
    if let Err(error) = install_manifest(folder.disk.as_ref(), &folder.location(), &manifest).await.or_error() {
        tracing::warn!(
            "The orderly stop could not be noted in the manifest: {error}. No data is lost; the next start takes a new replication id"
        );
    }
}
