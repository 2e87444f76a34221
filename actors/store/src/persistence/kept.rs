//! Increments that a rewrite or a checkpoint has replaced, and that a member, a replica or a restore may need.
//!
//! They move to the folder `kept` beside the manifest, which does not name them. No start loads them, so losing one loses no
//! data. They stay for `repl-log-retention`, and up to `repl-backlog-ttl` while a peer lacks them. They go earlier at `repl-log-size`,
//! and before the disk runs short. The default of that size does not shorten a retention, because nobody has asked for it.

use super::cut_note::CutNote;
use super::manifest_file::AofFiles;
use super::offline::date_of;
use super::{AofLocation, DataFolder};
use crate::configuration::Configuration;
use simurgh_cluster::group::{GroupView, LogEnd};
use simurgh_kernel::disk::Disk;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::{Mutex, Notify};
use simurgh_kernel::time;
use simurgh_log::{AofStage, Log};
use simurgh_protocol::config::{ConfigKey, ConfigSource};
use simurgh_storage::aof::manifest::{FileKind, Manifest, ManifestFile};
use simurgh_storage::aof::seal;
use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

/// Their folder, within that of the append-only file.
pub const FOLDER: &str = "kept";
const REVIEW_PERIOD: Duration = Duration::from_millis(250);
/// An increment has its first timestamp within so many bytes.
const FRONT_BYTES: usize = 4096;

/// Its name has all fields but the length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct KeptFile {
    sequence: u64,
    /// The file has nothing of the stream beyond this offset.
    end_offset: u64,
    /// In Unix time.
    replaced_s: u64,
    bytes: u64,
}

impl KeptFile {
    fn path(self, place: &AofLocation) -> String {
        place.path(&format!("{FOLDER}/{}-{}-{}.log", self.sequence, self.end_offset, self.replaced_s))
    }

    fn from_name(name: &str) -> Option<Self> {
        let mut numbers = name.strip_suffix(".log")?.splitn(3, '-').map(|number| number.parse().ok());
        Some(Self { sequence: numbers.next()??, end_offset: numbers.next()??, replaced_s: numbers.next()??, bytes: 0 })
    }
}

/// Writes are missing before an increment, so no earlier backup can be continued into it. An empty file among the kept ones says so.
#[derive(Clone, Copy)]
struct GapNote {
    sequence: u64,
    /// The Unix time from which on the log is whole again.
    end_s: u64,
}

impl GapNote {
    fn path(self, place: &AofLocation) -> String {
        place.path(&format!("{FOLDER}/{}-{}.gap", self.sequence, self.end_s))
    }

    fn from_name(name: &str) -> Option<Self> {
        let (sequence, end_s) = name.strip_suffix(".gap")?.split_once('-')?;
        Some(Self { sequence: sequence.parse().ok()?, end_s: end_s.parse().ok()? })
    }
}

/// The number that a file of this name had as an increment.
pub fn sequence_of(name: &str) -> Option<u64> {
    KeptFile::from_name(name).map(|file| file.sequence)
}

/// The kept increments of a node.
#[derive(Default)]
pub struct KeptLog {
    files: Lock<BTreeSet<KeptFile>>,
    /// Each stays for as long as the increment that it cuts.
    cuts: Lock<Vec<CutNote>>,
    /// Each stays for as long as an increment before it.
    gaps: Lock<Vec<GapNote>>,
    /// Held while a file is on its way into the folder.
    moving: Mutex<()>,
    added: Notify,
    /// The Unix time from which on the increments have timestamps and no gap, whether they are kept or in the manifest.
    oldest_s: AtomicU64,
    /// When the last file was replaced that has gone before the end of its retention, or when the last gap ended. Otherwise 0.
    cut_short_s: AtomicU64,
    lacks_timestamps: AtomicBool,
    /// In a group: the shortest log that another node has synced.
    slowest_member: Lock<Option<LogEnd>>,
}

fn now_s() -> u64 {
    u64::try_from(time::wall_ms() / 1000).unwrap_or(0)
}

fn retention_s(configuration: &Configuration) -> u64 {
    configuration.current().settings.number(ConfigKey::ReplLogRetention)
}

fn path_of_note(note: CutNote, place: &AofLocation) -> String {
    place.path(&format!("{FOLDER}/{}", note.file_name()))
}

impl KeptLog {
    pub fn bytes(&self) -> u64 {
        self.files.lock().iter().map(|file| file.bytes).sum()
    }

    /// The Unix time from which on the log is there. A restore of that second also needs a base or a backup from then.
    /// It is 0 while the log takes no records, or no timestamps.
    pub fn oldest_restorable_s(&self, log: &Log) -> u64 {
        let is_restorable = log.status().stage == AofStage::On && !self.lacks_timestamps.load(Relaxed);
        if is_restorable { self.oldest_s.load(Relaxed) } else { 0 }
    }

    /// Keeps the whole log for the other nodes of the group. Until they are heard, they may lack anything.
    pub fn expect_members(&self) {
        *self.slowest_member.lock() = Some(LogEnd::default());
    }

    /// Learns how much of the log the other nodes of the group need.
    pub fn note_group(&self, view: &GroupView) {
        *self.slowest_member.lock() = view.shortest_log();
    }

    pub(super) fn note_timestamps(&self, is_on: bool) {
        if self.lacks_timestamps.swap(!is_on, Relaxed) {
            self.oldest_s.fetch_max(now_s(), Relaxed);
        }
    }

    /// Notes that the increment `sequence` begins a log anew, and so does not continue those of `old`.
    pub(super) async fn note_gap(&self, folder: &DataFolder, old: &Manifest, sequence: u64) {
        let gap = GapNote { sequence, end_s: now_s() };
        self.oldest_s.fetch_max(gap.end_s, Relaxed);
        // A new replica has lost nothing by its first sync.
        if retention_s(&folder.configuration) == 0 || self.first_second(folder, old).await.is_none() {
            return;
        }
        self.cut_short_s.fetch_max(gap.end_s, Relaxed);
        tracing::warn!(
            "The log has a gap before {}, from a full sync, appendonly no or a failed write. Earlier backups cannot be \
             continued beyond it, so take a new one",
            date_of(gap.end_s)
        );
        let place = folder.location();
        let stored = async {
            folder.disk.create_directory(&place.path(FOLDER)).await?;
            folder.disk.create(&gap.path(&place)).await?;
            self.gaps.lock().push(gap);
            folder.disk.sync_directory(&place.path(FOLDER)).await
        };
        if let Err(error) = stored.await {
            tracing::warn!("cannot write {}: {error}. After a restart, INFO may not show the gap", gap.path(&place));
        }
    }

    /// How many seconds of `repl-log-retention` are missing because of a gap, or because files had to go early.
    pub fn shortfall_s(&self, configuration: &Configuration) -> u64 {
        match self.cut_short_s.load(Relaxed) {
            0 => 0,
            replaced_s => retention_s(configuration).saturating_sub(now_s().saturating_sub(replaced_s)),
        }
    }

    /// Notes that the log no longer reaches back to `file`. A `cause` says why it goes although it may be needed.
    fn note_gone(&self, folder: &DataFolder, file: KeptFile, cause: Option<&str>) {
        self.oldest_s.fetch_max(file.replaced_s, Relaxed);
        if let Some(cause) = cause.filter(|_| is_retained(folder, file)) {
            self.cut_short_s.fetch_max(file.replaced_s, Relaxed);
            tracing::warn!(
                "The log up to {} is deleted before the end of repl-log-retention, because {cause}. Earlier backups can no \
                 longer be continued, so take a new one",
                date_of(file.replaced_s)
            );
        }
    }

    /// Each file's number as an increment, and its path.
    pub fn paths(&self, place: &AofLocation) -> Vec<(u64, String)> {
        self.files.lock().iter().map(|file| (file.sequence, file.path(place))).collect()
    }

    /// No increment with a lower number has bytes after `offset`.
    pub fn first_after(&self, offset: u64) -> u64 {
        self.files.lock().iter().rfind(|file| file.end_offset <= offset).map_or(0, |file| file.sequence + 1)
    }

    pub async fn until_settled(&self) {
        drop(self.moving.lock().await);
    }

    /// Keeps a file that has been replaced. Returns false if the caller should delete it.
    pub(super) async fn keep(&self, folder: &DataFolder, place: &AofLocation, name: &str) -> bool {
        let Some((_, ManifestFile { kind: FileKind::Increment, sequence, .. })) = ManifestFile::from_name(name) else {
            return false;
        };
        let file = KeptFile { sequence, end_offset: folder.log.head().offset, replaced_s: now_s(), bytes: 0 };
        if !is_needed(folder, file) {
            self.note_gone(folder, file, None);
            return false;
        }
        let moved = self.move_in(folder.disk.as_ref(), place, &place.path(name), file).await;
        moved.inspect_err(|error| self.note_gone(folder, file, Some(&format!("it cannot be moved: {error}")))).is_ok()
    }

    async fn move_in(&self, disk: &dyn Disk, place: &AofLocation, path: &str, file: KeptFile) -> io::Result<()> {
        let _moving = self.moving.lock().await;
        let bytes = disk.length(path).await?;
        disk.create_directory(&place.path(FOLDER)).await?;
        disk.rename(path, &file.path(place)).await?;
        self.files.lock().insert(KeptFile { bytes, ..file });
        self.added.notify_one();
        Ok(())
    }

    /// Stores the note, if increments are kept for restores. Returns whether it has.
    pub async fn note_cut(&self, folder: &DataFolder, note: CutNote) -> bool {
        let place = folder.location();
        let is_stored = retention_s(&folder.configuration) > 0
            && folder.disk.create_directory(&place.path(FOLDER)).await.is_ok()
            && folder.disk.create(&path_of_note(note, &place)).await.is_ok();
        self.cuts.lock().extend(is_stored.then_some(note));
        is_stored
    }

    async fn forget_notes(&self, folder: &DataFolder, last_sequence: u64) {
        let notes: Vec<_> = self.cuts.lock().extract_if(.., |note| note.end.sequence <= last_sequence).collect();
        for note in notes {
            let _ = folder.disk.unlink(&path_of_note(note, &folder.location())).await;
        }
        let gaps: Vec<_> = self.gaps.lock().extract_if(.., |gap| gap.sequence <= last_sequence + 1).collect();
        for gap in gaps {
            let _ = folder.disk.unlink(&gap.path(&folder.location())).await;
        }
    }

    /// Finds the files of an earlier run.
    async fn open(&self, folder: &DataFolder) {
        let place = folder.location();
        let names = folder.disk.list(&place.path(FOLDER)).await.unwrap_or_default();
        self.cuts.lock().extend(names.iter().filter_map(|name| CutNote::from_name(name)));
        for gap in names.iter().filter_map(|name| GapNote::from_name(name)) {
            self.oldest_s.fetch_max(gap.end_s, Relaxed);
            self.cut_short_s.fetch_max(gap.end_s, Relaxed);
            self.gaps.lock().push(gap);
        }
        for file in names.iter().filter_map(|name| KeptFile::from_name(name)) {
            let path = file.path(&place);
            match folder.disk.length(&path).await {
                Ok(bytes) if precedes_manifest(&folder.files, file) => {
                    _ = self.files.lock().insert(KeptFile { bytes, ..file })
                }
                Ok(_) | Err(_) => _ = folder.disk.unlink(&path).await,
            }
        }
    }

    /// The first timestamp of the oldest increment that begins with one, among the kept ones and those of `manifest`.
    async fn first_second(&self, folder: &DataFolder, manifest: &Manifest) -> Option<u64> {
        let place = folder.location();
        let mut paths: Vec<_> = self.files.lock().iter().map(|file| file.path(&place)).collect();
        paths.extend(manifest.increments().iter().map(|file| place.path(&file.name)));
        for path in paths {
            let front = folder.disk.read_range(&path, 0, FRONT_BYTES).await.unwrap_or_default();
            let mut seconds = front.split_inclusive(|&byte| byte == b'\n').filter_map(seal::second_of);
            if let Some(second) = seconds.find(|&second| second != seal::TIME_UNKNOWN) {
                return Some(second);
            }
        }
        None
    }

    /// Deletes files, oldest first, for as long as the node runs.
    pub async fn prune(folder: DataFolder) {
        let kept = &folder.files.kept;
        kept.open(&folder).await;
        let manifest = folder.files.manifest().clone().unwrap_or_default();
        kept.oldest_s.fetch_max(kept.first_second(&folder, &manifest).await.unwrap_or_else(now_s), Relaxed);
        loop {
            let Some(oldest) = kept.files.lock().first().copied() else {
                kept.added.notified().await;
                continue;
            };
            if is_needed(&folder, oldest) {
                let Some(cause) = shortage(&folder, oldest, kept.bytes()).await else {
                    time::sleep(REVIEW_PERIOD).await;
                    continue;
                };
                kept.note_gone(&folder, oldest, Some(cause));
            } else {
                kept.note_gone(&folder, oldest, None);
            }
            kept.files.lock().remove(&oldest);
            kept.forget_notes(&folder, oldest.sequence).await;
            let path = oldest.path(&folder.location());
            if let Err(error) = folder.disk.unlink(&path).await
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!("{path} is no longer needed but cannot be deleted: {error}. It is safe to delete it");
            }
        }
    }
}

/// Any other file is from an earlier data set, or from before `appendonly no`.
fn precedes_manifest(files: &AofFiles, file: KeptFile) -> bool {
    let manifest = files.manifest();
    let first = manifest.as_ref().and_then(|manifest| manifest.increments().first());
    first.is_some_and(|first| file.sequence < first.sequence)
}

fn is_retained(folder: &DataFolder, file: KeptFile) -> bool {
    now_s().saturating_sub(file.replaced_s) < retention_s(&folder.configuration)
}

fn is_needed(folder: &DataFolder, file: KeptFile) -> bool {
    precedes_manifest(&folder.files, file) && (is_retained(folder, file) || is_lacked(folder, file))
}

fn is_lacked(folder: &DataFolder, file: KeptFile) -> bool {
    let seconds = folder.configuration.current().config.replication.backlog_seconds;
    let seconds_max = if seconds == 0 { u64::MAX } else { seconds };
    let log = &folder.log;
    let stream = log.stream();
    let is_unbroken = stream.verbatim_from.map_or(!stream.is_relay, |from| from < file.end_offset);
    let can_serve = log.has_backlog() && is_unbroken;
    let slowest_replica = folder.replication.peers().slowest_offset(seconds_max);
    let slowest_member = *folder.files.kept.slowest_member.lock();
    let slowest = slowest_member.map(|end| log.shared_with(end)).into_iter().chain(slowest_replica).min();
    can_serve && now_s().saturating_sub(file.replaced_s) < seconds_max && slowest.is_some_and(|at| at < file.end_offset)
}

fn exceeds_size(folder: &DataFolder, oldest: KeptFile, kept_bytes: u64) -> bool {
    let settings = &folder.configuration.current().settings;
    let bytes_max: u64 = settings.number(ConfigKey::ReplLogSize);
    let is_chosen = *settings.origin(ConfigKey::ReplLogSize) != ConfigSource::Default;
    kept_bytes > bytes_max && (is_chosen || !is_retained(folder, oldest))
}

/// Why the oldest file must go, if it must. The next rewrite and the next snapshot must still fit. A quota does not show in
/// the free space, so a write that has met one counts too.
async fn shortage(folder: &DataFolder, oldest: KeptFile, kept_bytes: u64) -> Option<&'static str> {
    if exceeds_size(folder, oldest, kept_bytes) {
        return Some("the kept files exceed repl-log-size");
    }
    let has_failed = folder.log.status().refuses || {
        let queue = folder.snapshots.status();
        queue.saves.lacks_room || queue.rewrites.lacks_room
    };
    let reserve = kept_bytes + 2 * folder.files.bytes();
    let free = folder.disk.free_bytes(&folder.location().folder).await;
    (has_failed || free.unwrap_or(u64::MAX) <= reserve).then_some("the disk is short of space or refuses writes")
}
