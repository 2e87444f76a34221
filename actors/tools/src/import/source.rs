//! The snapshots that an import reads: one RDB file, the parts of a cluster's backup, or a replayed append-only file.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use super::replay::snapshot_of_log;
use crate::cluster::manifest::{BackupManifest, BackupPart, MANIFEST_FILE};
use crate::cluster::progress::Progress;
use crate::cluster::snapshot_file::{next_item, read_snapshot};
use crate::folder::{cannot, name_of, parent_of};
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::HashSlot;
use simurgh_storage::rdb::read::{RawItem, RdbReader, compressor, is_rdb};
use std::fs::File;
use std::io::{Read, Seek, Write};
use std::path::{Path, PathBuf};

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
        _ if matches!(front, [b'*', b'0'..=b'9', ..] | [b'#', b'A'..=b'Z', b'A'..=b'Z', ..]) => {
            "holds commands, as an append-only file does. Name the folder that has its manifest, or send the commands \
             with `simurgh cli --pipe`"
        }
        _ if is_text => "is text, not an RDB file",
        _ => "is not an RDB file: it begins with neither REDIS nor VALKEY",
    };
    description.to_owned()
}

pub struct Source(Vec<Snapshot>);

impl Source {
    pub fn open(path: &Path, out: &mut impl Write) -> Result<Self> {
        if name_of(path) == MANIFEST_FILE {
            Self::of_cluster(parent_of(path))
        } else if path.join(MANIFEST_FILE).exists() {
            Self::of_cluster(path)
        } else if path.is_dir() || name_of(path).ends_with(".manifest") {
            Ok(Self(vec![snapshot_of_log(path, out)?]))
        } else {
            if name_of(path).ends_with(".base.rdb") {
                writeln!(
                    out,
                    "warning: the writes after this base are in the files beside it. To get them, name the folder."
                )?;
            }
            Ok(Self(vec![Snapshot::open(path)?]))
        }
    }

    fn of_cluster(folder: &Path) -> Result<Self> {
        let open = |part: BackupPart| {
            let snapshot = Snapshot::open(&folder.join(&part.file))?;
            Ok(Snapshot { part: Some(part), ..snapshot })
        };
        BackupManifest::read(folder)?.0.into_iter().map(open).collect::<Result<_>>().map(Self)
    }

    /// Passes all items to `take`. They are known to be sound only once this has succeeded.
    pub async fn read(
        &self,
        label: &str,
        progress: &mut Progress<'_, impl Write>,
        mut take: impl AsyncFnMut(RawItem<'_>) -> Result<()>,
    ) -> Result<()> {
        let total_bytes: u64 = self.0.iter().map(|snapshot| snapshot.bytes).sum();
        let (mut done_bytes, mut shown_percent) = (0, 0);
        for snapshot in &self.0 {
            let (mut file, path) = (&snapshot.file, &snapshot.path);
            file.rewind().with_context(|| cannot("read", path))?;
            let drain = async |reader: &mut RdbReader| {
                while let Some(item) = next_item(reader, &path.display())? {
                    if snapshot.counts(&item) {
                        take(item).await?;
                    }
                }
                let percent = (done_bytes + reader.offset()) * 100 / total_bytes;
                if percent > shown_percent {
                    progress.show(percent as f64 / 100.0, label);
                }
                if percent / 10 > shown_percent / 10 && total_bytes >= LOGGED_BYTES_MIN {
                    progress.log(&format!("{label}: {percent}%"));
                }
                shown_percent = percent;
                Ok(())
            };
            read_snapshot(file, path, snapshot.part.as_ref().map(|part| part.sha256.as_str()), drain).await?;
            done_bytes += snapshot.bytes;
        }
        Ok(())
    }
}
