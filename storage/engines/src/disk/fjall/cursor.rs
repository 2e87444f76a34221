//! Reads several runs in the order of their keys. Of the records of one key, only the newest comes out.

use super::table::TableRecords;
use super::version::{Piece, Run};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use lsm_tree::{InternalValue, UserKey};

/// How tables are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    /// Through the cache, for a few records.
    Cached,
    /// The same, but a damaged block is passed over.
    PastDamage,
    /// In large pieces, for a merge.
    Whole,
}

struct RunCursor<'a> {
    /// The piece that is being read, and the later ones.
    pieces: &'a [Piece],
    records: Option<TableRecords>,
    /// The next record. `None` if it has not been read yet, and at the end.
    head: Option<InternalValue>,
    /// No record of the first piece has been taken.
    is_at_front: bool,
}

impl RunCursor<'_> {
    fn skip_piece(&mut self) {
        (self.pieces, self.records, self.head) = (&self.pieces[1..], None, None);
    }

    /// Reads the next record behind `last`, unless it has one.
    fn fill(&mut self, range: &KeyRange, reading: Reading, last: Option<&UserKey>) -> Result<()> {
        while self.head.is_none()
            && let Some(piece) = self.pieces.first().filter(|piece| piece.range.start() < range.end())
        {
            self.is_at_front = self.records.is_none();
            let records = self.records.get_or_insert_with(|| {
                let wanted = piece.range.intersection(range);
                let is_from_front = reading == Reading::Whole && wanted.start() == piece.table.range().start();
                if is_from_front { piece.table.all_records() } else { piece.table.records_in(&wanted) }
            });
            let next = records.next().transpose().map_err(|error| piece.table.explain(error))?;
            // The block behind a piece's last key may be a damaged one that was set aside.
            if next.as_ref().is_some_and(|record| piece.range.end().strip_suffix(&[0]) == Some(&record.key.user_key)) {
                *records = Box::new(std::iter::empty());
            }
            match next.filter(|record| piece.range.end()[..] > record.key.user_key[..]) {
                Some(record) => self.head = (Some(&record.key.user_key) != last).then_some(record),
                None => self.skip_piece(),
            }
        }
        Ok(())
    }

    fn key(&self) -> Option<&UserKey> {
        self.head.as_ref().map(|record| &record.key.user_key)
    }
}

pub(super) struct Merged<'a> {
    /// The newest comes first.
    cursors: Vec<RunCursor<'a>>,
    range: &'a KeyRange,
    reading: Reading,
    last: Option<UserKey>,
    /// The place of the last run that had a damaged block, and its piece.
    damaged: Option<(usize, &'a Piece)>,
    dropped_bytes: usize,
}

impl<'a> Merged<'a> {
    pub fn new(runs: &'a [Run], range: &'a KeyRange, reading: Reading) -> Self {
        let cursor = |run: &'a Run| {
            let pieces = if range.is_empty() { &[] } else { run.pieces_from(range.start()) };
            RunCursor { pieces, records: None, head: None, is_at_front: true }
        };
        Self { cursors: runs.iter().map(cursor).collect(), range, reading, last: None, damaged: None, dropped_bytes: 0 }
    }

    pub fn has_passed_damage(&self) -> bool {
        self.damaged.is_some()
    }

    /// After an error of damage: the place of the run, and the piece.
    pub fn damaged(&self) -> Option<(usize, &'a Piece)> {
        self.damaged
    }

    /// The bytes of the records that newer ones have hidden since the last call.
    pub fn take_dropped_bytes(&mut self) -> usize {
        std::mem::take(&mut self.dropped_bytes)
    }

    /// The place of the newest run that has the lowest key.
    fn lowest(&mut self) -> Result<Option<usize>> {
        for (place, cursor) in self.cursors.iter_mut().enumerate() {
            while let Err(error) = cursor.fill(self.range, self.reading, self.last.as_ref()) {
                let is_damage = matches!(error, Error::Damaged(_));
                self.damaged = cursor.pieces.first().filter(|_| is_damage).map(|piece| (place, piece));
                if !is_damage || self.reading != Reading::PastDamage {
                    return Err(error);
                }
            }
        }
        let keys = self.cursors.iter().enumerate().filter_map(|(place, cursor)| Some((cursor.key()?, place)));
        Ok(keys.min().map(|(_, place)| place))
    }

    fn take_record(&mut self, place: usize) -> Option<InternalValue> {
        let record = self.cursors[place].head.take()?;
        for older in &mut self.cursors[place..] {
            let dropped = older.head.take_if(|head| head.key.user_key == record.key.user_key);
            self.dropped_bytes += dropped.map_or(0, |dropped| dropped.key.user_key.len() + dropped.value.len());
        }
        self.last = Some(record.key.user_key.clone());
        Some(record)
    }

    /// The next record, which may be a tombstone.
    pub fn next_record(&mut self) -> Result<Option<InternalValue>> {
        Ok(self.lowest()?.and_then(|place| self.take_record(place)))
    }

    /// The same, or else a whole piece that `may_stay` and in whose range no other run has a record.
    pub fn next_step(&mut self, may_stay: impl Fn(&Piece) -> bool) -> Result<Option<MergeStep>> {
        let Some(place) = self.lowest()? else { return Ok(None) };
        let cursor = &self.cursors[place];
        let is_alone = |piece: &&Piece| {
            let keys = self.cursors.iter().filter_map(RunCursor::key);
            keys.filter(|key| piece.range.contains(key)).count() == 1
        };
        if let Some(piece) =
            cursor.pieces.first().filter(|piece| cursor.is_at_front && may_stay(piece)).filter(is_alone)
        {
            self.cursors[place].skip_piece();
            return Ok(Some(MergeStep::Piece(piece.clone())));
        }
        Ok(self.take_record(place).map(MergeStep::Record))
    }
}

pub(super) enum MergeStep {
    Record(InternalValue),
    Piece(Piece),
}
