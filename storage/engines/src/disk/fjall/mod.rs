//! The engine in every build: a log-structured merge tree on the tables of fjall's library `lsm-tree`.
//!
//! The library reads and writes tables, with their checksums, compression, filters and cache. This folder decides which tables
//! there are. `docs/decisions/0016-our-own-list-of-tables.md` says why.
//!
//! A batch becomes one *run*: tables in the order of their keys. A read looks into the runs from the newest on.
//!
//! | file | subject |
//! | --- | --- |
//! | `table` | reads and writes one table |
//! | `version` | the runs at one moment |
//! | `cursor` | reads several runs in the order of their keys |
//! | `tree` | replaces one version by the next |
//! | `list`, `former_list` | the file that names a version's tables; the one of formats 6 and 7 |
//! | `policy`, `merger` | which runs are merged, and the thread that does it |
//! | `quarantine` | sets a damaged block aside, so that merges go on |
//! | `sectors` | tells a lost sector from a disk that fails for a while |
//! | `repair` | writes a table anew whose index is damaged |

mod cursor;
mod former_list;
mod list;
mod merger;
mod policy;
mod quarantine;
mod repair;
mod sectors;
mod table;
mod tree;
mod version;

use super::Options;
use super::folder::Folder;
use crate::batch::{Batch, is_valid_key};
use crate::contract::{Engine, EngineStatus, View};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use crate::records::{Collector, Records};
use bytes::Bytes;
use cursor::{Merged, Reading};
use lsm_tree::{InternalValue, ValueType};
use merger::Merger;
use std::collections::BTreeSet;
use std::sync::Arc;
use table::{Findings, RunSize};
use tree::Tree;
use version::Version;

pub(super) fn open(folder: Arc<Folder>, options: &Options) -> Result<Arc<dyn Engine>> {
    let tree = Arc::new(Tree::open(folder, options)?);
    Ok(Arc::new(FjallEngine { merger: Merger::start(Arc::clone(&tree))?, tree }))
}

struct FjallEngine {
    merger: Merger,
    tree: Arc<Tree>,
}

impl Engine for FjallEngine {
    fn view(&self) -> Result<Arc<dyn View>> {
        Ok(Arc::new(FjallView { version: self.tree.version(), _folder: Arc::clone(&self.tree.folder) }))
    }

    fn apply(&self, batch: &Batch) -> Result<()> {
        if batch.is_empty() {
            return Ok(());
        }
        self.tree.adopt()?;
        self.merger.wait_for_room();
        let mut writer = self.tree.writer(RunSize { records: batch.changes().len() as u64, bytes: batch.bytes() });
        let mut pieces = Vec::new();
        for change in batch.changes() {
            let record = match &change.value {
                Some(value) => InternalValue::from_components(&change.key[..], &value[..], 0, ValueType::Value),
                None => InternalValue::new_tombstone(&change.key[..], 0),
            };
            pieces.extend(writer.write(record)?);
        }
        pieces.extend(writer.finish()?);
        self.tree.change(|version| version.add_newest(pieces))?;
        self.merger.wake();
        Ok(())
    }

    /// Only the list of tables changes, so one step removes a range of any size.
    fn remove_range(&self, range: &KeyRange, _bytes_max: usize) -> Result<Option<KeyRange>> {
        if !range.is_empty() {
            self.tree.adopt()?;
            self.tree.change(|version| version.remove(range))?;
        }
        Ok(None)
    }

    fn compact(&self) -> Result<()> {
        self.tree.adopt()?;
        self.merger.ask_for_all();
        Ok(())
    }

    fn status(&self) -> EngineStatus {
        // A view that is taken after a merge was seen to have ended must show its result.
        let status = self.merger.status();
        let version = self.tree.version();
        let set_aside = version.quarantine.iter().map(|piece| piece.table.name());
        let Findings { damaged, repaired } = self.tree.findings.clone();
        let damaged_files = BTreeSet::from_iter(set_aside.chain(damaged)).into_iter().collect();
        EngineStatus { damaged_files, repaired_files: repaired, version: version.number, ..status }
    }

    fn disk_bytes(&self) -> Result<u64> {
        self.tree.folder.disk_bytes()
    }
}

/// It keeps the tables of its version, and no others.
struct FjallView {
    version: Arc<Version>,
    _folder: Arc<Folder>,
}

impl FjallView {
    fn collect(&self, range: &KeyRange, bytes_max: usize, reading: Reading) -> Result<Records> {
        let mut collector = Collector::new(range, bytes_max);
        let mut merged = Merged::new(&self.version.runs, range, reading);
        while let Some(record) = merged.next_record()? {
            let key = &record.key.user_key;
            let is_sound = match record.key.value_type {
                ValueType::Tombstone | ValueType::WeakTombstone => false,
                quarantine::LOST if reading == Reading::Cached => return Err(quarantine::lost()),
                quarantine::LOST => false,
                // The damage that was passed over may have had a newer record.
                ValueType::Value => !merged.has_passed_damage() || self.version.get(key).is_ok(),
            };
            if is_sound && !collector.offer(key, &record.value) {
                break;
            }
        }
        Ok(collector.finish())
    }
}

impl View for FjallView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        if is_valid_key(key) { self.version.get(key) } else { Ok(None) }
    }

    fn scan(&self, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        let found = self.collect(range, bytes_max, Reading::Cached)?;
        let read =
            KeyRange::new(range.start().clone(), found.rest.as_ref().map_or(range.end(), KeyRange::start).clone());
        match self.version.quarantine.iter().find(|piece| !piece.range.intersection(&read).is_empty()) {
            Some(piece) => Err(Error::Damaged(format!("a block of {} is lost", piece.table.name()))),
            None => Ok(found),
        }
    }

    fn salvage(&self, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        self.collect(range, bytes_max, Reading::PastDamage)
    }
}
