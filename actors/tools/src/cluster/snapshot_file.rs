//! Reads one snapshot of a backup, with memory for no more than its largest key.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use super::manifest::{BackupPart, sum_text};
use crate::folder::cannot;
use crate::indexes::SourceCatalog;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use sha2::{Digest, Sha256};
use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_storage::LENGTH_MAX;
use simurgh_storage::rdb::read::{RawItem, RawKey, RdbItem, RdbReader, ReadError};
use std::fmt::Display;
use std::fs::File;
use std::io::Read;
use std::path::Path;

const PIECE_BYTES: usize = 256 << 10;

pub enum BackupItem<'a> {
    /// A key of a slot that the group owned.
    Key(HashSlot, RawKey<'a>),
    Library(&'a [u8]),
    /// Anything else beside the keys, such as the definitions of indexes.
    Other(RdbItem<'a>),
}

/// The next item that the reader has whole. `source` names the snapshot.
pub fn next_item<'a>(reader: &'a mut RdbReader, source: &impl Display) -> Result<Option<RawItem<'a>>> {
    reader.next_raw(LENGTH_MAX).map_err(|error| {
        let is_foreign = matches!(error, ReadError::Version(_) | ReadError::Unsupported { .. });
        anyhow!("{source} {}: {error}", if is_foreign { "cannot be read" } else { "is damaged" })
    })
}

/// Passes on the keys of `slots` and the other items that the reader has whole. `source` names the snapshot.
pub async fn take_items(
    reader: &mut RdbReader,
    source: &impl Display,
    slots: &SlotSet,
    take: &mut impl AsyncFnMut(BackupItem<'_>) -> Result<()>,
) -> Result<()> {
    while let Some(item) = next_item(reader, source)? {
        match item {
            RawItem::Key(key) => {
                let slot = HashSlot::of_key(&key.key);
                if slots.contains(slot) {
                    take(BackupItem::Key(slot, key)).await?;
                }
            }
            RawItem::Other(RdbItem::Library { source }) => take(BackupItem::Library(&source)).await?,
            RawItem::Other(other) => take(BackupItem::Other(other)).await?,
            RawItem::Missing { key, .. } => bail!("{source} has a key of the unknown type {}", key.type_name),
        }
    }
    Ok(())
}

/// Passes the items to `take`. They are known to be sound only once this has succeeded.
pub async fn read_part(
    folder: &Path,
    part: &BackupPart,
    mut take: impl AsyncFnMut(BackupItem<'_>) -> Result<()>,
) -> Result<()> {
    let path = folder.join(&part.file);
    let file = File::open(&path).with_context(|| cannot("read", &path))?;
    let drain = async |reader: &mut RdbReader| take_items(reader, &path.display(), &part.slots, &mut take).await;
    read_snapshot(&file, &path, Some(&part.sha256), drain).await
}

/// Feeds a reader piece by piece, and lets `drain` take its items after each. `sha256` is the sum in a manifest.
pub async fn read_snapshot(
    mut file: &File,
    path: &Path,
    sha256: Option<&str>,
    mut drain: impl AsyncFnMut(&mut RdbReader) -> Result<()>,
) -> Result<()> {
    let damaged = || format!("{} is damaged", path.display());
    let (mut reader, mut piece) = (RdbReader::new(), vec![0; PIECE_BYTES]);
    let mut sum = sha256.map(|_| Sha256::new());
    loop {
        let count = file.read(&mut piece).with_context(|| cannot("read", path))?;
        sum.iter_mut().for_each(|sum| sum.update(&piece[..count]));
        if count == 0 {
            reader.finish()
        } else {
            reader.feed(&piece[..count])
        }
        drain(&mut reader).await?;
        if reader.is_ended() && !reader.rest().is_empty() {
            bail!("{}, or is an append-only file: it has bytes after its end", damaged());
        }
        if count == 0 {
            ensure!(reader.is_ended(), "{}: it ends early", damaged());
            let is_as_listed = sum.map(sum_text).as_deref() == sha256;
            ensure!(is_as_listed, "{}: its SHA-256 is not that in the manifest", damaged());
            return Ok(());
        }
    }
}

/// What a cluster must offer to take a backup.
#[derive(Default)]
pub struct BackupContents {
    pub keys: u64,
    pub highest_database: u32,
    pub largest_value_bytes: usize,
    /// Each text once. Groups may have different libraries.
    pub libraries: Vec<Vec<u8>>,
    pub catalog: SourceCatalog,
}

impl BackupContents {
    /// Reads and checks a snapshot. Returns its number of keys.
    pub async fn add(&mut self, folder: &Path, part: &BackupPart) -> Result<u64> {
        let before = self.keys;
        let note = async |item: BackupItem<'_>| {
            match item {
                BackupItem::Key(_, key) => {
                    self.keys += 1;
                    self.highest_database = self.highest_database.max(key.database);
                    self.largest_value_bytes = self.largest_value_bytes.max(key.value.len());
                }
                BackupItem::Library(source) if self.libraries.iter().any(|known| known == source) => {}
                BackupItem::Library(source) => self.libraries.push(source.to_vec()),
                BackupItem::Other(other) => self.catalog.take(&other),
            }
            Ok(())
        };
        read_part(folder, part, note).await?;
        Ok(self.keys - before)
    }
}
