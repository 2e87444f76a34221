//! The snapshots that an import reads: one RDB file, the parts of a cluster's backup, or a replayed append-only file.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use super::replay::snapshot_of_log;
use crate::cluster::manifest::{BackupManifest, BackupPart, MANIFEST_FILE, sum_text};
use crate::cluster::progress::Progress;
use crate::folder::{cannot, name_of, parent_of, read_front};
use crate::snapshot_reader::SnapshotReader;
use anyhow::{Context as _, Result, bail, ensure};
use sha2::{Digest, Sha256};
use simurgh_protocol::HashSlot;
use simurgh_storage::rdb::read::{RawItem, compressor, is_rdb};
use simurgh_store::verdict::{ModuleSettings, Verdict};
use std::fs::File;
use std::io::{Read, Seek, Write};
use std::path::{Path, PathBuf};

const PIECE_BYTES: usize = 256 << 10;
/// Enough for the header of a tar archive.
const FRONT_BYTES: u64 = 512;
const TAR_SIGNATURE_AT: usize = 257;
/// A smaller file is read too fast for lines of progress.
const LOGGED_BYTES_MIN: u64 = 16 << 20;

/// It stays open, so that every pass reads the same data even if a server replaces the file meanwhile.
pub struct Snapshot {
    file: File,
    path: PathBuf,
    bytes: u64,
    part: Option<BackupPart>,
}

impl Snapshot {
    pub fn open(path: &Path) -> Result<Self> {
        let metadata = path.metadata().with_context(|| cannot("read", path))?;
        ensure!(metadata.is_file(), "{} is not a regular file. Save it first: it is read twice", path.display());
        let file = File::open(path).with_context(|| cannot("read", path))?;
        let mut front = Vec::new();
        (&file).take(FRONT_BYTES).read_to_end(&mut front).with_context(|| cannot("read", path))?;
        if !is_rdb(&front) {
            bail!("{} {}", path.display(), describe(&front));
        }
        Ok(Self { file, path: path.to_owned(), bytes: metadata.len(), part: None })
    }

    /// A snapshot that this process has written. `path` names it in messages.
    pub fn of_file(file: File, path: &Path) -> Result<Self> {
        let bytes = file.metadata().with_context(|| cannot("read", path))?.len();
        Ok(Self { file, path: path.to_owned(), bytes, part: None })
    }

    pub fn of_backup(folder: &Path, part: &BackupPart) -> Result<Self> {
        Ok(Self { part: Some(part.clone()), ..Self::open(&folder.join(&part.file))? })
    }

    /// Passes the items to `take`, with memory for no more than the largest. They are known to be sound only once this
    /// has succeeded. `tell` hears how many bytes are read.
    pub async fn read(
        &self,
        take: &mut impl AsyncFnMut(RawItem<'_>) -> Result<()>,
        mut tell: impl FnMut(u64),
    ) -> Result<()> {
        let name = self.path.display();
        let mut reader = SnapshotReader::new(name.to_string());
        let mut take_counted = async |item: RawItem<'_>| if self.counts(&item) { take(item).await } else { Ok(()) };
        let mut piece = vec![0; PIECE_BYTES];
        let mut sum = self.part.as_ref().map(|_| Sha256::new());
        (&self.file).rewind().with_context(|| cannot("read", &self.path))?;
        loop {
            let count = (&self.file).read(&mut piece).with_context(|| cannot("read", &self.path))?;
            sum.iter_mut().for_each(|sum| sum.update(&piece[..count]));
            reader.feed(&piece[..count], count == 0, &mut take_counted).await?;
            tell(reader.rdb.offset());
            if reader.rdb.is_ended() && !reader.rdb.rest().is_empty() {
                bail!(
                    "{name} is damaged: it has bytes after its end. The name of an append-only file must contain .aof"
                );
            }
            if count == 0 {
                let is_as_listed = sum.map(sum_text).as_ref() == self.part.as_ref().map(|part| &part.sha256);
                ensure!(is_as_listed, "{name} is damaged: its SHA-256 is not that in the manifest");
                return Ok(());
            }
        }
    }

    /// False for a key that a migration has left behind in a group that did not own it.
    fn counts(&self, item: &RawItem<'_>) -> bool {
        match (&self.part, item) {
            (Some(part), RawItem::Key(key)) => part.slots.contains(HashSlot::of_key(&key.key)),
            _ => true,
        }
    }
}

/// Says what a file is that is no snapshot.
fn describe(front: &[u8]) -> String {
    if let Some(program) = compressor(front) {
        return format!("is compressed with {program}. Unpack it first");
    }
    let is_tar = front.get(TAR_SIGNATURE_AT..).is_some_and(|rest| rest.starts_with(b"ustar"));
    let is_text = front.iter().all(|byte| !byte.is_ascii_control() || byte.is_ascii_whitespace());
    let description = match front {
        [] => "is empty",
        _ if is_tar => "is a tar archive. Unpack it first",
        _ if is_text => "is text, not an RDB file",
        _ => "is not an RDB file: it begins with neither REDIS nor VALKEY",
    };
    description.to_owned()
}

/// Whether it is the single append-only file of Redis before 7.0: commands, perhaps after a snapshot.
pub fn is_single_log(path: &Path) -> bool {
    let name = name_of(path);
    let front = if path.is_file() { read_front(path, FRONT_BYTES).unwrap_or_default() } else { Vec::new() };
    if is_rdb(&front) {
        let is_preamble = memchr::memmem::find(&front, b"aof-preamble\xc0\x01").is_some();
        return is_preamble || (name.contains(".aof") && !name.ends_with(".rdb"));
    }
    matches!(front[..], [b'*', b'0'..=b'9', ..] | [b'#', b'A'..=b'Z', b'A'..=b'Z', ..])
}

pub struct Source {
    snapshots: Vec<Snapshot>,
    /// What the snapshots lack already.
    pub losses: Verdict,
}

impl Source {
    /// A log is replayed with the defaults of `modules`.
    pub fn open(path: &Path, modules: &ModuleSettings, out: &mut dyn Write) -> Result<Self> {
        if name_of(path) == MANIFEST_FILE {
            Self::of_cluster(parent_of(path), &BackupManifest::read(parent_of(path))?)
        } else if path.join(MANIFEST_FILE).exists() {
            Self::of_cluster(path, &BackupManifest::read(path)?)
        } else if path.is_dir() || name_of(path).ends_with(".manifest") || is_single_log(path) {
            snapshot_of_log(path, modules, out).map(Self::of_one)
        } else {
            if name_of(path).ends_with(".base.rdb") {
                writeln!(
                    out,
                    "warning: the writes after this base are in the files beside it. To get them, name the folder."
                )?;
            }
            Ok(Self { snapshots: vec![Snapshot::open(path)?], losses: Verdict::default() })
        }
    }

    pub fn of_one((snapshot, losses): (Snapshot, Verdict)) -> Self {
        Self { snapshots: vec![snapshot], losses }
    }

    pub fn of_cluster(folder: &Path, manifest: &BackupManifest) -> Result<Self> {
        let snapshots = manifest.0.iter().map(|part| Snapshot::of_backup(folder, part)).collect::<Result<_>>()?;
        Ok(Self { snapshots, losses: Verdict::default() })
    }

    /// Passes all items to `take`. They are known to be sound only once this has succeeded.
    pub async fn read(
        &self,
        label: &str,
        progress: &mut Progress<'_>,
        mut take: impl AsyncFnMut(RawItem<'_>) -> Result<()>,
    ) -> Result<()> {
        let total_bytes: u64 = self.snapshots.iter().map(|snapshot| snapshot.bytes).sum();
        let (mut done_bytes, mut shown_percent) = (0, 0);
        for snapshot in &self.snapshots {
            let tell = |read_bytes: u64| {
                let percent = (done_bytes + read_bytes) * 100 / total_bytes;
                if percent > shown_percent {
                    progress.show(percent as f64 / 100.0, label);
                }
                if percent / 10 > shown_percent / 10 && total_bytes >= LOGGED_BYTES_MIN {
                    progress.log(&format!("{label}: {percent}%"));
                }
                shown_percent = percent;
            };
            snapshot.read(&mut take, tell).await?;
            done_bytes += snapshot.bytes;
        }
        Ok(())
    }
}
