//! `records/TABLES`: the file that names the tables of a version. It is replaced as a whole.
//!
//! ```text
//! "SIMURGH-TABLES-1"
//! the quarantine, then each run from the newest on: the number of its pieces (4 bytes), the pieces
//! a piece: its table (8 bytes), and 0; or its table, 1, and two bounds, each behind its length (2 bytes)
//! the XXH3 of all that (8 bytes)
//! ```
//!
//! Numbers are little-endian.

use super::version::{Piece, Version};
use crate::disk::folder::sync_folder;
use crate::error::{Error, Result};
use crate::range::KeyRange;
use bytes::{Buf, BufMut, Bytes};
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use xxhash_rust::xxh3::xxh3_64;

pub(super) const FILE: &str = "TABLES";
const NEW_FILE: &str = "TABLES.new";
const MAGIC: &[u8] = b"SIMURGH-TABLES-1";

/// A table, and a range unless the piece is whole.
pub(super) type ListedPiece = (u64, Option<KeyRange>);

#[derive(Default)]
pub(super) struct TableList {
    pub quarantine: Vec<ListedPiece>,
    /// The newest comes first.
    pub runs: Vec<Vec<ListedPiece>>,
}

fn encode_pieces(out: &mut Vec<u8>, pieces: &[Piece]) {
    out.put_u32_le(pieces.len() as u32);
    for piece in pieces {
        out.put_u64_le(piece.table.id());
        let is_whole = piece.is_whole();
        out.put_u8(u8::from(!is_whole));
        for bound in [piece.range.start(), piece.range.end()].into_iter().filter(|_| !is_whole) {
            out.put_u16_le(bound.len() as u16);
            out.put_slice(bound);
        }
    }
}

/// After an error, the folder has the old list or the new one.
pub(super) fn write(records: &Path, version: &Version) -> Result<()> {
    let mut out = MAGIC.to_vec();
    encode_pieces(&mut out, &version.quarantine);
    version.runs.iter().for_each(|run| encode_pieces(&mut out, &run.pieces));
    out.put_u64_le(xxh3_64(&out));
    let mut file = File::create(records.join(NEW_FILE))?;
    file.write_all(&out)?;
    file.sync_all()?;
    fs::rename(records.join(NEW_FILE), records.join(FILE))?;
    Ok(sync_folder(records)?)
}

fn decode_bound(input: &mut Bytes) -> Option<Bytes> {
    let length = usize::from(input.try_get_u16_le().ok()?);
    (length <= input.len()).then(|| input.split_to(length))
}

fn decode_pieces(input: &mut Bytes) -> Option<Vec<ListedPiece>> {
    let mut pieces = Vec::new();
    for _ in 0..input.try_get_u32_le().ok()? {
        let (id, is_whole) = (input.try_get_u64_le().ok()?, input.try_get_u8().ok()? == 0);
        pieces
            .push((id, if is_whole { None } else { Some(KeyRange::new(decode_bound(input)?, decode_bound(input)?)) }));
    }
    Some(pieces)
}

fn decode(bytes: &[u8]) -> Option<TableList> {
    let (body, _) = bytes.split_last_chunk().filter(|(body, sum)| xxh3_64(body) == u64::from_le_bytes(**sum))?;
    let mut input = Bytes::copy_from_slice(body.strip_prefix(MAGIC)?);
    let mut list = TableList { quarantine: decode_pieces(&mut input)?, runs: Vec::new() };
    while !input.is_empty() {
        list.runs.push(decode_pieces(&mut input)?);
    }
    Some(list)
}

pub(super) fn read(records: &Path) -> Result<TableList> {
    decode(&fs::read(records.join(FILE))?).ok_or_else(|| Error::Damaged(format!("{FILE} does not match its checksum")))
}
