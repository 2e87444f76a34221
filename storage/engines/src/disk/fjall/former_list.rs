//! The folders of formats 6 and 7, in which fjall's own database kept the list of tables.
//!
//! Such a folder stays as it is until the first change, so that an upgrade can still be rolled back. While a group's upgrade is open,
//! changes go to that list too.

use super::list::{self, TableList};
use super::version::Version;
use crate::disk::folder::{Folder, sync_folder};
use crate::error::{Error, Result};
use bytes::{Buf, BufMut};
use std::io::Write;
use std::path::Path;
use std::{fs, io};
use xxhash_rust::xxh3::xxh3_128;

/// While this file exists, fjall's list counts. Without it, the older servers refuse the folder.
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

/// The number and the bytes of the list in force.
fn read_file(folder: &Folder) -> Result<(u64, Vec<u8>)> {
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
    if xxh3_128(&file) == sum { Ok((number, file)) } else { Err(damaged()) }
}

pub(super) fn read(folder: &Folder) -> Result<TableList> {
    decode(&read_file(folder)?.1).ok_or_else(damaged)
}

/// The oldest run lies on the last of the `levels`, and the others on the first.
///
/// fjall ranks records by sequence numbers, and adds each table's number to those of its records. So the numbers of a run begin
/// above all numbers of the older runs.
fn encode_tables(version: &Version, levels: u8) -> Option<Vec<u8>> {
    let mut runs = Vec::new();
    let mut first_sequence = 1_u64;
    for run in version.runs.iter().rev() {
        let mut out = u32::try_from(run.pieces.len()).ok()?.to_le_bytes().to_vec();
        for piece in run.pieces.iter() {
            out.put_u64_le(piece.table.id());
            // fjall does not compare the checksum.
            out.put_bytes(0, TABLE_REST_BYTES - size_of::<u64>());
            out.put_u64_le(first_sequence);
        }
        let highest = run.pieces.iter().map(|piece| piece.table.highest_sequence()).max()?;
        first_sequence = first_sequence.checked_add(highest)?.checked_add(1)?;
        runs.insert(0, out);
    }
    let (newer, oldest) = runs.split_at(runs.len().saturating_sub(1));
    let mut out = vec![levels, u8::try_from(newer.len()).ok()?];
    out.extend(newer.concat());
    out.put_bytes(0, levels.checked_sub(2)?.into());
    out.push(oldest.len() as u8);
    out.extend(oldest.concat());
    Some(out)
}

/// `file` with the tables of `version`. Its other sections stay.
fn encode(file: &[u8], version: &Version) -> Option<Vec<u8>> {
    let archive = sfa::Reader::from_reader(&mut io::Cursor::new(file)).ok()?;
    let mut writer = sfa::Writer::from_writer(io::Cursor::new(Vec::new()));
    for section in archive.toc().iter() {
        let bytes = file.get(usize::try_from(section.pos()).ok()?..)?.get(..usize::try_from(section.len()).ok()?)?;
        let bytes = if section.name() == b"tables" { &encode_tables(version, *bytes.first()?)? } else { bytes };
        writer.start(section.name()).and_then(|()| writer.write_all(bytes)).ok()?;
    }
    Some(writer.into_inner().ok()?.into_inner())
}

/// After an error, the folder has the old list or the new one. Every piece of `version` must be whole.
pub(super) fn write(folder: &Folder, version: &Version) -> Result<()> {
    let tree = folder.records().join(TREE);
    let store = |name: &str, bytes: &[u8]| -> io::Result<()> {
        let mut file = fs::File::create(tree.join(name))?;
        file.write_all(bytes)?;
        file.sync_all()?;
        sync_folder(&tree)
    };
    let (number, old) = read_file(folder)?;
    let (next, new) = number.checked_add(1).zip(encode(&old, version)).ok_or_else(damaged)?;
    store(&format!("v{next}"), &new)?;
    store("current.new", &[&next.to_le_bytes()[..], &xxh3_128(&new).to_le_bytes(), &[0]].concat())?;
    fs::rename(tree.join("current.new"), tree.join("current"))?;
    sync_folder(&tree)?;
    // fjall deletes a list that is left.
    let _ = fs::remove_file(tree.join(format!("v{number}")));
    Ok(())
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
