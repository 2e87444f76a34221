//! The folders of formats 6 and 7, in which fjall's own database kept the list of tables.
//!
//! That list is only read. The first change replaces it by ours.

use super::list::{self, TableList};
use crate::disk::folder::{Folder, sync_folder};
use crate::error::{Error, Result};
use bytes::Buf;
use std::path::Path;
use std::{fs, io};
use xxhash_rust::xxh3::xxh3_128;

/// While this file exists, fjall's list counts.
const MARKER: &str = "version";
const TREE: &str = "keyspaces/1";
pub(super) const TABLES: &str = "keyspaces/1/tables";
/// What the list has about a table behind its id: the kind of its checksum, that checksum, and a sequence number.
const TABLE_REST_BYTES: usize = 1 + 16 + 8;

pub(super) fn is_in_force(records: &Path) -> Result<bool> {
    Ok(records.join(MARKER).try_exists()?)
}

fn decode(file: &[u8]) -> Option<TableList> {
    let archive = sfa::Reader::from_reader(&mut io::Cursor::new(file)).ok()?;
    let mut input = file.get(usize::try_from(archive.toc().section(b"tables")?.pos()).ok()?..)?;
    let mut list = TableList::default();
    for _level in 0..input.try_get_u8().ok()? {
        for _ in 0..input.try_get_u8().ok()? {
            let mut run = Vec::new();
            for _ in 0..input.try_get_u32_le().ok()? {
                run.push((input.try_get_u64_le().ok()?, None));
                input = input.get(TABLE_REST_BYTES..)?;
            }
            list.runs.push(run);
        }
    }
    Some(list)
}

fn damaged() -> Error {
    Error::Damaged(format!("the list of tables in {TREE} does not match its checksum"))
}

/// The bytes of the list in force.
fn read_file(folder: &Folder) -> Result<Vec<u8>> {
    let read = |name: &str| -> Result<Vec<u8>> {
        let file = format!("{TREE}/{name}");
        folder.require(&file)?;
        Ok(fs::read(folder.records().join(file))?)
    };
    let current = read("current")?;
    let (number, rest) = current.split_first_chunk().ok_or_else(damaged)?;
    let sum = u128::from_le_bytes(*rest.first_chunk().ok_or_else(damaged)?);
    let number = u64::from_le_bytes(*number);
    let file = read(&format!("v{number}"))?;
    if xxh3_128(&file) == sum { Ok(file) } else { Err(damaged()) }
}

pub(super) fn read(folder: &Folder) -> Result<TableList> {
    decode(&read_file(folder)?).ok_or_else(damaged)
}

/// Ends the force of fjall's list. Ours must be written.
pub(super) fn retire(records: &Path) -> Result<()> {
    if is_in_force(records)? {
        fs::remove_file(records.join(MARKER))?;
    }
    Ok(sync_folder(records)?)
}

/// Moves the tables of a retired list to the folder `tables`, and deletes fjall's other files. No table may be open.
pub(super) fn clear_away(records: &Path, tables: &str) -> Result<()> {
    if records.join(TABLES).try_exists()? && !records.join(tables).try_exists()? {
        fs::rename(records.join(TABLES), records.join(tables))?;
        sync_folder(records)?;
    }
    for entry in fs::read_dir(records)? {
        let path = entry?.path();
        if path.ends_with("keyspaces") && records.join(list::FILE).try_exists()? {
            fs::remove_dir_all(path)?;
        } else if path.ends_with("lock") || path.extension().is_some_and(|extension| extension == "jnl") {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}
