//! The current version, and the one way by which the next replaces it.

use super::former_list;
use super::list::{self, ListedPiece, TableList};
use super::table::{Findings, RunSize, RunWriter, Table, Tables};
use super::version::{Piece, Run, Version};
use crate::disk::Options;
use crate::disk::folder::{Folder, sync_folder};
use crate::error::Result;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

const TABLES: &str = "tables";

/// The fields close in this order.
pub(super) struct Tree {
    current: RwLock<Arc<Version>>,
    /// The tables that the list on the disk may name. The lock is held for a whole change.
    listed: Mutex<BTreeMap<u64, Table>>,
    /// The folder still has the list of format 6 or 7.
    is_former: AtomicBool,
    pub findings: Findings,
    pub tables: Tables,
    pub folder: Arc<Folder>,
}

fn open_version(
    list: TableList,
    mut open_table: impl FnMut(u64) -> Result<Table>,
) -> Result<(Version, BTreeMap<u64, Table>)> {
    let mut opened = BTreeMap::new();
    let mut open = |listed: Vec<ListedPiece>| -> Result<Vec<Piece>> {
        let mut pieces = Vec::new();
        for (id, range) in listed {
            let table: &Table = match opened.entry(id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(place) => place.insert(open_table(id)?),
            };
            pieces.push(Piece { range: range.unwrap_or_else(|| table.range()), table: table.clone() });
        }
        pieces.sort_by(|one, other| one.range.start().cmp(other.range.start()));
        Ok(pieces)
    };
    let mut version = Version { quarantine: open(list.quarantine)?, ..Version::default() };
    for pieces in list.runs {
        version.number += 1;
        version.runs.push(Run { id: version.number, pieces: open(pieces)?.into() });
    }
    Ok((version, opened))
}

impl Tree {
    pub fn open(folder: Arc<Folder>, options: &Options) -> Result<Self> {
        let records = folder.records();
        if folder.is_new() {
            fs::create_dir(records.join(TABLES))?;
            list::write(&records, &Version::default())?;
        }
        // A crash may have come between the renaming of a list and its sync. Only a synced list may decide which tables are deleted.
        sync_folder(&records)?;
        let is_former = former_list::is_in_force(&records)?;
        let (list, below) = if is_former {
            (former_list::read(&folder)?, former_list::TABLES)
        } else {
            folder.require(list::FILE)?;
            let list = list::read(&records)?;
            former_list::clear_away(&records, TABLES)?;
            (list, TABLES)
        };
        let tables = Tables::new(records.join(below), options)?;
        tables.folder.parent().filter(|_| is_former).map_or(Ok(()), sync_folder)?;
        let mut findings = Findings::default();
        let (version, listed) = open_version(list, |id| tables.open_listed(id, options.verifies, &mut findings))?;
        for id in tables.ids()?.into_iter().filter(|id| !listed.contains_key(id)) {
            fs::remove_file(tables.path_of(id))?;
        }
        let (current, listed) = (RwLock::new(Arc::new(version)), Mutex::new(listed));
        Ok(Self { current, listed, is_former: is_former.into(), findings, tables, folder })
    }

    pub fn version(&self) -> Arc<Version> {
        Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Whether the folder is still as format 6 or 7 left it. Only a change replaces that list, so reading changes no file.
    pub fn awaits_adoption(&self) -> bool {
        self.is_former.load(Relaxed)
    }

    /// Replaces the list of format 6 or 7 by ours. This must come before any table is written.
    pub fn adopt(&self) -> Result<()> {
        if self.awaits_adoption() { self.change(|_| ()) } else { Ok(()) }
    }

    fn write_list(&self, version: &Version) -> Result<()> {
        let records = self.folder.records();
        list::write(&records, version)?;
        if self.is_former.load(Relaxed) {
            former_list::retire(&records)?;
            self.is_former.store(false, Relaxed);
        }
        Ok(())
    }

    /// A writer for a run of about this size.
    pub fn writer(&self, size: RunSize) -> RunWriter<'_> {
        RunWriter::new(&self.tables, size, self.version().size())
    }

    /// Stores the version that `edit` makes of the current one. Tables that it lacks are deleted with the last view that has them.
    pub fn change<R>(&self, edit: impl FnOnce(&mut Version) -> R) -> Result<R> {
        let mut listed = self.listed.lock().unwrap_or_else(PoisonError::into_inner);
        let mut next = Version::clone(&self.version());
        next.number += 1;
        let outcome = edit(&mut next);
        next.runs.retain(|run| !run.pieces.is_empty());
        let used: BTreeMap<u64, Table> = next.pieces().map(|piece| (piece.table.id(), piece.table.clone())).collect();
        // A write that fails may still have replaced the file.
        used.values().for_each(|table| table.set_dead(false));
        listed.extend(used.clone());
        self.write_list(&next)?;
        listed.iter().filter(|(id, _)| !used.contains_key(id)).for_each(|(_, table)| table.set_dead(true));
        *listed = used;
        let next = Arc::new(next);
        let replaced = std::mem::replace(&mut *self.current.write().unwrap_or_else(PoisonError::into_inner), next);
        // Dropping it deletes files, which no reader should wait for.
        drop(replaced);
        Ok(outcome)
    }
}
