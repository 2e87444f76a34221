//! Snapshots without fork: the keyspace as it was at one instant, written while it goes on changing.
//!
//! ```text
//! cut        every shard is held for an instant: each database turns its mark over, and so no entry has it any more
//! visit      an entry without the mark is written and gets it, a bounded number of entries at a time
//! hand over  before an entry without the mark is changed or removed, it is written into the database's buffer
//! end        no entry is without the mark, and every buffer has been taken
//! ```
//!
//! An entry created after the cut starts with the mark, so the snapshot skips it. The mark also prevents an entry from
//! being written twice. It is one bit (`entry.rs`) and needs no reset between snapshots. A cancelled snapshot still
//! visits every entry, without writing.
//!
//! A snapshot for a migration covers some slots. It turns the mark over for these alone, and visits no other.
//!
//! A snapshot's extra memory is the entries handed over since the last visit, plus flushed databases not yet written.
//! [`SnapshotPlan::held_bytes`] counts it.

mod cursor;
mod cut;
mod encode;
mod file;
mod large;

pub use cursor::{SnapshotCursor, Stop};
pub(crate) use cut::{SnapshotState, covers};
pub(crate) use encode::{access_of, entry as write_entry};
pub use file::{DatabaseSizeHint, SnapshotFile, SnapshotHeader};
pub use simurgh_values::handover::{RdbDialect, SnapshotFormat, SnapshotPiece, SnapshotPlan, StepBudget};

use crate::database::Database;
use crate::shard::Shard;
use std::sync::Arc;

/// The outcome of a visit.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "returned once per step, never stored")]
pub enum Visited {
    /// There is more in this shard.
    Paused,
    /// A database that was flushed meanwhile has been seen to its end: it is to be freed. There may be more.
    Freed(Database),
    /// Everything that the shard had at the cut has been seen.
    Done,
}

impl Shard {
    /// The cut: what the shard holds now is part of the snapshot. All shards are held for this.
    ///
    /// # Panics
    /// While another is being made.
    pub fn begin_snapshot(&mut self, plan: &Arc<SnapshotPlan>) {
        assert!(!self.is_in_snapshot(), "one snapshot at a time");
        let used: Vec<usize> = self.used_databases().map(|(number, _)| number).collect();
        for number in used {
            let database = self.database_mut(number);
            database.snapshot.begin_cut(&database.entries, plan, number as u32);
        }
    }

    /// Whether a snapshot has not seen all of the shard.
    #[must_use]
    pub fn is_in_snapshot(&self) -> bool {
        !self.detached.is_empty() || self.next_cut(0).is_some()
    }

    /// The first database from `first` on that has a part in the snapshot.
    fn next_cut(&self, first: usize) -> Option<usize> {
        self.databases.used_from(first).find(|(_, database)| database.snapshot.cut.is_some()).map(|(number, _)| number)
    }

    /// Calls `with` for each database that has a part in the snapshot, until it returns true. Whether it did.
    fn any_cut(&mut self, mut with: impl FnMut(&mut Database) -> bool) -> bool {
        let mut first = 0;
        while let Some(number) = self.next_cut(first) {
            if with(self.database_mut(number)) {
                return true;
            }
            first = number + 1;
        }
        false
    }

    /// Takes a step of the snapshot in this shard, while no large collection is being written.
    pub fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> Visited {
        if let Some(detached) = self.detached.last_mut() {
            if !detached.visit(step, piece) {
                return Visited::Paused;
            }
            let database = self.detached.pop().expect("it was looked at just now");
            return Visited::Freed(database);
        }
        if self.any_cut(|database| !database.visit(step, piece)) { Visited::Paused } else { Visited::Done }
    }

    /// Takes a step with a large collection that has been begun, if there is one here that may be written now; while one is being
    /// written, that is this one alone. Whether there was.
    pub fn visit_open(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        self.any_cut(|database| database.visit_open(step, piece))
            || self.detached.iter_mut().any(|database| database.visit_open(step, piece))
    }

    /// Takes whole keys that were handed over, and nothing else, while no large collection is being written.
    pub fn take_handed_over(&mut self, piece: &mut SnapshotPiece) {
        debug_assert!(!piece.is_open());
        self.any_cut(|database| {
            database.snapshot.take_handed_over(piece);
            false
        });
        self.detached.iter_mut().for_each(|database| database.snapshot.take_handed_over(piece));
    }

    /// Returns a flushed database to be freed, or keeps it if a snapshot has yet to write it.
    pub(crate) fn detach(&mut self, mut database: Database) -> Option<Database> {
        match database.unseen_plan() {
            Some(plan) => {
                plan.detach(database.bytes());
                self.detached.push(database);
                None
            }
            None => Some(database),
        }
    }
}
