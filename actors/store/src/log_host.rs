//! Starts and ends the log writer. Gives it and the stream's readers what they need of the store: the manifest, the kept
//! increments, the rewrites and the counters.

use crate::news::Topic;
use crate::persistence::manifest_file::{
    ManifestInstalled, current_manifest, install_manifest, install_manifest_in_steps, manifest_unsynced,
};
use crate::persistence::snapshotter::SnapshotJob;
use crate::persistence::snapshotter::room::DiskRoom;
use crate::persistence::{AofLocation, Store, write_new};
use crate::services;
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
    store: &Arc<Store>,
    config: &Config,
    (file, sealer): (Option<LogFile>, Sealer),
    thread: &Core,
    cores: &[Core],
) {
    let has_file = file.is_some();
    let writer = LogWriter::new(store.log.clone(), Arc::new(Host(store.clone())), file, sealer);
    store.log.tell(LogEvent::ModeSet(mode_of(config)));
    store.set_timestamps(config.aof_tells_time);
    store.aof_loaded(has_file);
    writer.start(&store.supervisor, SERVICES, thread, cores);
}

/// Closes the file for good, once no connection appends any more. Returns how it ends, unless it lacks a change.
pub async fn close_writer(store: &Store) -> Option<ClosedAof> {
    store.shutdown.note_connections_gone();
    store.log.close().await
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

struct Host(Arc<Store>);

impl WriterHost for Host {
    fn disk(&self) -> &dyn Disk {
        self.0.disk.as_ref()
    }

    fn folder(&self) -> String {
        AofLocation::of(&self.0).folder
    }

    fn hasher(&self) -> &KeyHasher {
        &self.0.layout.hasher
    }

    fn is_replica(&self) -> bool {
        self.0.replication.is_replica()
    }

    fn is_stopping(&self) -> bool {
        self.0.shutdown.is_asked()
    }

    fn is_idle(&self) -> bool {
        self.0.idleness().is_idle()
    }

    fn until_work(&self) -> HostFuture<'_, ()> {
        Box::pin(self.0.idleness().until_work())
    }

    fn rewrite(&self) -> RewriteState {
        let status = self.0.snapshots.status();
        RewriteState { is_running: status.is_active(SnapshotJob::Rewrite), is_expected: status.expects_rewrite() }
    }

    fn base_bytes(&self) -> u64 {
        self.0.files.bytes_at_base()
    }

    fn report(&self, report: WriterReport) {
        let store = &*self.0;
        match report {
            WriterReport::Length(bytes) => store.files.aof_size.store(bytes, Relaxed),
            WriterReport::Wrote { nanos, has_records, mode, sync, is_beside_sync } => {
                let event = match sync {
                    Sync::Data if mode == FsyncMode::Always => "aof-fsync-always",
                    Sync::No if !is_beside_sync => "aof-write-alone",
                    Sync::Data | Sync::No => "aof-write-pending-fsync",
                };
                count_write(store, nanos, has_records, sync, event);
            }
            WriterReport::Synced { nanos } => store.stats.aof_syncs.add(nanos),
            WriterReport::Refuses(refuses) => store.pause.note_log_refusal(refuses),
            WriterReport::RewriteNeeded => store.snapshots.rewrite_soon(),
            WriterReport::RewriteVoid => _ = store.snapshots.cancel(SnapshotJob::Rewrite),
        }
    }

    fn measure_room(&self, group_bytes: u64) -> HostFuture<'_, Option<RoomAdvice>> {
        Box::pin(async move { DiskRoom::measure(&self.0, group_bytes).await.map(|room| room.advice()) })
    }

    fn begin_increment<'a>(
        &'a self,
        sealer: Sealer,
        starts: bool,
        old_length: u64,
        after_sync: &'a (dyn Fn() + std::marker::Sync),
    ) -> HostFuture<'a, Result<(LogFile, NextIncrement), String>> {
        Box::pin(begin_increment(&self.0, sealer, starts, old_length, after_sync))
    }

    fn note_orderly_stop(&self, position: u64) -> HostFuture<'_, ()> {
        Box::pin(note_orderly_stop(&self.0, position))
    }

    fn fail(&self, why: String) -> HostFuture<'_, ()> {
        Box::pin(async move {
            self.0.fail(&why).await;
        })
    }
}

/// Records LATENCY events under Redis's names. A write and its sync are one submission, so both get the total time.
fn count_write(store: &Store, nanos: u64, has_records: bool, sync: Sync, event: &'static str) {
    store.stats.log_ns.add(nanos);
    let histogram = if sync == Sync::Data { &store.stats.aof_syncs } else { &store.stats.aof_writes };
    histogram.add(nanos);
    if has_records {
        store.stats.note_latency(&store.configuration, "aof-write", nanos);
    }
    store.stats.note_latency(&store.configuration, event, nanos);
}

async fn begin_increment(
    store: &Store,
    sealer: Sealer,
    starts: bool,
    old_length: u64,
    after_sync: &(dyn Fn() + std::marker::Sync),
) -> Result<(LogFile, NextIncrement), String> {
    let place = AofLocation::of(store);
    let mut manifest = current_manifest(store, &place).await.map_err(|error| error.to_string())?;
    let increment = manifest.next_increment(&place.prefix, Some(sealer.position()));
    let path = if starts { place.path(&temporary_name(&increment.name)) } else { place.path(&increment.name) };
    let mut start = Vec::new();
    sealer.write_start(&mut start);
    let file = write_new(store.disk.as_ref(), &path, start).await.map_err(|error| error.to_string())?;
    if let Some(last) = manifest.increments().last() {
        store.disk.inherit_mode(&path, &place.path(&last.name));
    }
    after_sync();
    if !starts {
        manifest.lineage = Some(store.log.head().lineage);
        manifest.push_increment(increment.clone()).map_err(|fault| format!("{path}: {fault}"))?;
        match install_manifest_in_steps(store.disk.as_ref(), &place, &manifest, after_sync).await {
            ManifestInstalled::Yes => {
                // Whoever holds the lock must see the last increment with its own length.
                let mut in_force = store.files.manifest.lock();
                *in_force = Some(manifest);
                store.files.aof_size.store(file.length(), Relaxed);
            }
            ManifestInstalled::No(error) => {
                let _ = store.disk.unlink(&path).await;
                return Err(error.to_string());
            }
            ManifestInstalled::Unknown(error) => store.fail(&manifest_unsynced(&error)).await,
        }
    }
    store.files.aof_earlier_size.fetch_add(old_length, Relaxed);
    store.files.aof_size.store(file.length(), Relaxed);
    Ok((file, NextIncrement { increment, is_named: !starts }))
}

async fn note_orderly_stop(store: &Store, position: u64) {
    store.snapshots.cancel(SnapshotJob::Rewrite);
    let has_ended = || !store.snapshots.status().is_active(SnapshotJob::Rewrite);
    let is_at_rest = time::timeout(PATIENCE, store.news.until(Topic::State, has_ended)).await.is_ok();
    let Some(mut manifest) = store.files.manifest().clone().filter(|_| is_at_rest) else { return };
    manifest.lineage = Some(store.log.head().lineage);
    manifest.set_end(Some(position));
    if let Err(error) = install_manifest(store.disk.as_ref(), &AofLocation::of(store), &manifest).await.or_error() {
        tracing::warn!(
            "The orderly stop could not be noted in the manifest: {error}. No data is lost; the next start takes a new replication id"
        );
    }
}
