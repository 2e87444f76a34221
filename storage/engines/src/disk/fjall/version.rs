//! The runs at one moment. A version never changes, so reads take no lock and wait for no sync.

use super::quarantine;
use super::table::{RunSize, Table, filter_hash};
use crate::error::Result;
use crate::range::KeyRange;
use bytes::Bytes;
use lsm_tree::ValueType;
use std::sync::Arc;

/// The records of a table within a range. Its other records are dead.
#[derive(Clone)]
pub(super) struct Piece {
    pub table: Table,
    pub range: KeyRange,
}

impl Piece {
    pub fn whole(table: Table) -> Self {
        Self { range: table.range(), table }
    }

    pub fn is_whole(&self) -> bool {
        self.range == self.table.range()
    }

    /// What is left of it without the keys of `dead`.
    fn without(&self, dead: &KeyRange) -> impl Iterator<Item = Self> {
        let outside = [KeyRange::new("", dead.start().clone()), KeyRange::starting_at(dead.end().clone())];
        let rests = outside.map(|side| self.range.intersection(&side)).into_iter().filter(|rest| !rest.is_empty());
        rests.map(|range| Self { table: self.table.clone(), range })
    }
}

/// Pieces in the order of their ranges, which do not overlap.
#[derive(Clone)]
pub(super) struct Run {
    /// Names the run while the engine is open.
    pub id: u64,
    pub pieces: Arc<[Piece]>,
}

impl Run {
    /// The pieces from the one that has `key` on, or from the next.
    pub fn pieces_from(&self, key: &[u8]) -> &[Piece] {
        &self.pieces[self.pieces.partition_point(|piece| piece.range.end() <= key)..]
    }

    /// A piece counts with its whole table.
    pub fn size(&self) -> RunSize {
        self.pieces.iter().map(|piece| piece.table.size()).sum()
    }

    /// Puts `pieces` in the place of the keys of `range`.
    pub fn replace(&mut self, range: &KeyRange, pieces: Vec<Piece>) {
        let mut all: Vec<Piece> = self.pieces.iter().flat_map(|piece| piece.without(range)).chain(pieces).collect();
        all.sort_by(|one, other| one.range.start().cmp(other.range.start()));
        self.pieces = all.into();
    }
}

#[derive(Clone, Default)]
pub(super) struct Version {
    /// Grows with each change while the engine is open.
    pub number: u64,
    /// That of the last version which has removed a range.
    pub last_removal: u64,
    /// The newest comes first.
    pub runs: Vec<Run>,
    /// Damaged blocks. They count as older than every run.
    pub quarantine: Vec<Piece>,
}

impl Version {
    pub fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        let (hash, has_key) = (filter_hash(key), |piece: &&Piece| piece.range.contains(key));
        for piece in self.runs.iter().filter_map(|run| run.pieces_from(key).first()).filter(has_key) {
            let Some(record) = piece.table.get(key, hash)? else { continue };
            return match record.key.value_type {
                // A copy, because the library's value would keep its whole block in memory.
                ValueType::Value => Ok(Some(Bytes::copy_from_slice(&record.value))),
                ValueType::Tombstone | ValueType::WeakTombstone => Ok(None),
                quarantine::LOST => Err(quarantine::lost()),
            };
        }
        for piece in self.quarantine.iter().filter(has_key) {
            // The table's filter rules out most keys.
            if piece.table.get(key, hash)?.is_some() {
                return Err(quarantine::lost());
            }
        }
        Ok(None)
    }

    pub fn pieces(&self) -> impl Iterator<Item = &Piece> {
        self.runs.iter().flat_map(|run| run.pieces.iter()).chain(&self.quarantine)
    }

    pub fn size(&self) -> RunSize {
        self.runs.iter().map(Run::size).sum()
    }

    pub fn add_newest(&mut self, pieces: Vec<Piece>) {
        self.runs.insert(0, Run { id: self.number, pieces: pieces.into() });
    }

    pub fn remove(&mut self, dead: &KeyRange) {
        self.runs.iter_mut().for_each(|run| run.replace(dead, Vec::new()));
        self.quarantine = self.quarantine.iter().flat_map(|piece| piece.without(dead)).collect();
        self.last_removal = self.number;
    }
}
