//! Reads one snapshot of a backup, with memory for no more than its largest key.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use super::manifest::{BackupPart, sum_text};
use crate::folder::cannot;
use anyhow::{Context as _, Result, bail, ensure};
use sha2::{Digest, Sha256};
use simurgh_protocol::{HashSlot, SlotSet};
use simurgh_storage::LENGTH_MAX;
use simurgh_storage::rdb::read::{RawItem, RawKey, RdbItem, RdbReader};
use std::fmt::Display;
use std::fs::File;
use std::io::Read;
use std::path::Path;

const PIECE_BYTES: usize = 256 << 10;

pub enum BackupItem<'a> {
    /// A key of a slot that the group owned.
    Key(HashSlot, RawKey<'a>),
    Library(&'a [u8]),
}

/// Passes on the libraries and the keys of `slots` that the reader has whole. `source` names the snapshot.
pub async fn take_items(
    reader: &mut RdbReader,
    source: &impl Display,
    slots: &SlotSet,
    take: &mut impl AsyncFnMut(BackupItem<'_>) -> Result<()>,
) -> Result<()> {
    while let Some(item) = reader.next_raw(LENGTH_MAX).with_context(|| format!("{source} is damaged"))? {
        match item {
            RawItem::Key(key) => {
                let slot = HashSlot::of_key(&key.key);
                if slots.contains(slot) {
                    take(BackupItem::Key(slot, key)).await?;
                }
            }
            RawItem::Other(RdbItem::Library { source }) => take(BackupItem::Library(&source)).await?,
            RawItem::Other(_) => {}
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
    let damaged = || format!("{} is damaged", path.display());
    let mut file = File::open(&path).with_context(|| cannot("read", &path))?;
    let (mut reader, mut sum, mut piece) = (RdbReader::new(), Sha256::new(), vec![0; PIECE_BYTES]);
    loop {
        let count = file.read(&mut piece).with_context(|| cannot("read", &path))?;
        ensure!(count == 0 || !reader.is_ended(), "{}: it has bytes after its end", damaged());
        sum.update(&piece[..count]);
        if count == 0 {
            reader.finish()
        } else {
            reader.feed(&piece[..count])
        }
        take_items(&mut reader, &path.display(), &part.slots, &mut take).await?;
        if count == 0 {
            ensure!(reader.is_ended(), "{}: it ends early", damaged());
            ensure!(sum_text(sum) == part.sha256, "{}: its SHA-256 is not that in the manifest", damaged());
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
            }
            Ok(())
        };
        read_part(folder, part, note).await?;
        Ok(self.keys - before)
    }
}
