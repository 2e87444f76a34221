//! Tells the snapshot that the server has written last from one that a person has put in its place.
//!
//! A running server remembers the file's `Fingerprint`, and renames any other file before it saves. For the next start, the note
//! `dump.rdb.last` names the snapshot that the append-only file supersedes. The note is deleted before either changes, and written
//! again afterwards. So a crash leaves no note, and never a wrong one.

use super::{DataFolder, write_new};
use simurgh_kernel::disk::Disk;
use simurgh_kernel::time;
use simurgh_log::AofStage;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::lineage::ReplicationId;
use simurgh_storage::rdb::front::{FRONT_BYTES, RdbAuxFields};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

/// Identifies a snapshot without reading all of it. Its front has its time and stream, and its end has its checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fingerprint {
    bytes: u64,
    sum: u64,
    /// The position of the append-only file at which it was taken, or 0.
    pub position: u64,
}

impl Fingerprint {
    /// Of a file that is missing or empty.
    pub const NONE: Self = Self { bytes: 0, sum: 0, position: 0 };

    pub async fn of(disk: &dyn Disk, path: &str) -> io::Result<Self> {
        let front = match disk.read_range(path, 0, FRONT_BYTES).await {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory) => Vec::new(),
            front => front?,
        };
        if front.is_empty() {
            return Ok(Self::NONE);
        }
        let (bytes, mut ends) = (disk.length(path).await?, FileChecksum::of(&front));
        ends.absorb(&disk.read_range(path, bytes.saturating_sub(FRONT_BYTES as u64), FRONT_BYTES).await?);
        Ok(Self { bytes, sum: ends.sum, position: RdbAuxFields::read(&front).position.unwrap_or(0) })
    }
}

/// The content of `dump.rdb.last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Note {
    pub snapshot: Fingerprint,
    /// Tells the file itself from a copy that was put back.
    pub modified_ns: u64,
    /// The id in the manifest. With another one, the note is not about this append-only file.
    pub log: Option<ReplicationId>,
}

impl Note {
    /// The note of the snapshot `name`, if there is a whole one.
    pub async fn read(disk: &dyn Disk, name: &str) -> Option<Self> {
        let line = String::from_utf8(disk.read_range(&note_name(name), 0, FRONT_BYTES).await.ok()?).ok()?;
        let (numbers, log) = line.strip_suffix('\n')?.rsplit_once(' ')?;
        let numbers: Option<Vec<u64>> = numbers.split(' ').map(|digits| digits.parse().ok()).collect();
        let [bytes, sum, position, modified_ns] = numbers?.try_into().ok()?;
        Some(Self {
            snapshot: Fingerprint { bytes, sum, position },
            modified_ns,
            log: ReplicationId::parse(log.as_bytes()),
        })
    }

    fn line(&self) -> String {
        let Fingerprint { bytes, sum, position } = self.snapshot;
        format!(
            "{bytes} {sum} {position} {} {}\n",
            self.modified_ns,
            self.log.as_ref().map_or("-", ReplicationId::as_str)
        )
    }
}

fn note_name(snapshot: &str) -> String {
    format!("{snapshot}.last")
}

fn snapshot_name(folder: &DataFolder) -> String {
    folder.configuration.current().config.names.db_file_name.clone()
}

/// The snapshots that may be overwritten, by name: the server has written, loaded or copied them.
#[derive(Default)]
pub(super) struct LastSnapshots(BTreeMap<String, Fingerprint>);

impl LastSnapshots {
    /// Gives the finished file `temporary` the snapshot's `name`, durably.
    pub async fn replace(&mut self, folder: &DataFolder, temporary: &str, name: &str) -> io::Result<()> {
        let disk = folder.disk.as_ref();
        let written = Fingerprint::of(disk, temporary).await?;
        self.keep_stranger(disk, name).await?;
        // Otherwise the new snapshot is ahead of any append-only file, and the note must go on naming the old one.
        if folder.has_engine || folder.configuration.current().config.append_only {
            delete_note(disk, name).await?;
        }
        disk.rename(temporary, name).await?;
        self.0.insert(name.to_owned(), written);
        disk.sync_directory("").await?;
        if folder.has_engine || folder.log.status().stage == AofStage::On {
            self.write_note(folder.disk.as_ref(), name, id_in_manifest(folder)).await;
        }
        Ok(())
    }

    async fn keep_stranger(&self, disk: &dyn Disk, name: &str) -> io::Result<()> {
        let ending = match Fingerprint::of(disk, name).await {
            Ok(found) if found == Fingerprint::NONE || self.0.get(name) == Some(&found) => return Ok(()),
            Ok(found) if Note::read(disk, name).await.is_some_and(|note| note.snapshot == found) => return Ok(()),
            Ok(found) => format!("{:016x}", found.sum),
            // A bad sector in the old snapshot must not prevent a new one.
            Err(_) => match disk.length(name).await {
                Ok(bytes) if self.0.get(name).is_some_and(|known| known.bytes == bytes) => return Ok(()),
                bytes => format!("unread-{}-{}", bytes?, time::wall_ms()),
            },
        };
        let kept = format!("{name}.kept-{ending}");
        disk.rename(name, &kept).await?;
        tracing::warn!(
            "{name} is not the snapshot that this server has written last, so it is kept as {kept}. To start on it, put it back \
             while the server is stopped"
        );
        disk.sync_directory("").await
    }

    /// Without a note, a start keeps a copy of a doubtful snapshot and warns. So a failure stops nothing.
    async fn write_note(&self, disk: &dyn Disk, name: &str, log: Option<ReplicationId>) {
        let Some(&snapshot) = self.0.get(name) else { return };
        let note = Note { snapshot, modified_ns: disk.modified_ns(name).await.unwrap_or(0), log };
        if Note::read(disk, name).await != Some(note)
            && let Err(error) = write_new(disk, &note_name(name), note.line().into_bytes()).await
        {
            tracing::debug!("{error}");
        }
    }
}

pub(super) fn id_in_manifest(folder: &DataFolder) -> Option<ReplicationId> {
    Some(folder.files.manifest().as_ref()?.lineage?.id)
}

async fn delete_note(disk: &dyn Disk, snapshot: &str) -> io::Result<()> {
    match disk.unlink(&note_name(snapshot)).await {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => disk.sync_directory("").await,
    }
}

/// The snapshot on the disk may be overwritten, because it is loaded, superseded or copied.
pub(super) async fn accept(folder: &DataFolder) -> io::Result<()> {
    let (mut known, name) = (folder.snapshots.last_snapshots.lock().await, snapshot_name(folder));
    let found = Fingerprint::of(folder.disk.as_ref(), &name).await?;
    known.0.insert(name, found);
    Ok(())
}

/// After an upgrade. Without a note, the snapshot is taken for that of the process before.
pub async fn inherit(folder: &DataFolder) {
    let has_note = Note::read(folder.disk.as_ref(), &snapshot_name(folder)).await.is_some();
    if !has_note || !folder.configuration.current().config.append_only {
        // A file that cannot be read stays a stranger.
        let _ = accept(folder).await;
    }
}

/// An append-only file is about to get its first base.
pub(super) async fn forget(folder: &DataFolder) -> io::Result<()> {
    let (mut known, name) = (folder.snapshots.last_snapshots.lock().await, snapshot_name(folder));
    if let Some(note) = Note::read(folder.disk.as_ref(), &name).await {
        known.0.entry(name.clone()).or_insert(note.snapshot);
    }
    delete_note(folder.disk.as_ref(), &name).await
}

/// The append-only file with the id `log` now has all data, and so supersedes the snapshot.
pub(super) async fn supersede(folder: &DataFolder, log: Option<ReplicationId>) {
    folder.snapshots.last_snapshots.lock().await.write_note(folder.disk.as_ref(), &snapshot_name(folder), log).await;
}
