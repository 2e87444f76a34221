//! The order in which a snapshot visits the shards.
//!
//! Shards are finished one after another. A large collection must be written contiguously, so the cursor follows it
//! even if it is renamed into another shard or deleted.

use super::Visited;
use crate::database::Database;
use crate::shard::Shard;
use simurgh_protocol::knobs::Knob;
use simurgh_values::handover::{SnapshotPiece, SnapshotPlan, StepBudget};

/// Beyond this many bytes of handed-over elements, their collections are written first.
const EARLY_BYTES_MAX: u64 = 1 << 20;

/// Where the next step is to be taken.
#[derive(Debug, PartialEq, Eq)]
pub enum Stop {
    /// In this shard.
    Shard(usize),
    /// A begun collection is in no shard, so it is about to be freed. [`SnapshotPlan::poll_change`] says when to go on.
    Wait,
    /// Everything has been seen.
    Done,
}

/// How far a visitor has come.
#[derive(Debug)]
pub struct SnapshotCursor {
    shards: usize,
    /// Shards below this one have been seen to their end, or have been again in this round.
    at: usize,
    /// The shard to look for a collection in that has been begun.
    open_at: usize,
    /// In how many shards it was not.
    missed: usize,
    is_looking: bool,
    /// The plan's move counter at the start of the round.
    moves: u64,
    /// The same before the first of the shards that were `missed`.
    moves_before_search: u64,
}

impl SnapshotCursor {
    /// A cursor over `shards` shards.
    #[must_use]
    pub fn new(shards: usize) -> Self {
        Self { shards, at: 0, open_at: 0, missed: 0, is_looking: false, moves: 0, moves_before_search: 0 }
    }

    /// Shards below this one are finished, except for collections moved into them since.
    #[must_use]
    pub fn seen(&self) -> usize {
        self.at
    }

    /// Where the next step is to be taken, when nothing is to be done without a shard ([`SnapshotPlan::visit_orphans`]).
    pub fn next(&mut self, plan: &SnapshotPlan, piece: &SnapshotPiece) -> Stop {
        self.is_looking = piece.is_open()
            || (plan.early_bytes() > Knob::SnapshotHanded.or(EARLY_BYTES_MAX) && self.missed < self.shards);
        if self.is_looking {
            if self.missed == self.shards {
                self.missed = 0;
                // Otherwise it may have moved into a shard that the search had passed.
                if plan.moves() == self.moves_before_search {
                    return Stop::Wait;
                }
            }
            if self.missed == 0 {
                self.moves_before_search = plan.moves();
            }
            return Stop::Shard(self.open_at);
        }
        self.missed = 0;
        if self.at < self.shards {
            return Stop::Shard(self.at);
        }
        let moves = plan.moves();
        let has_moved = moves != self.moves;
        if plan.open() == 0 && !has_moved {
            return Stop::Done;
        }
        self.at = 0;
        self.moves = moves;
        if has_moved { Stop::Shard(0) } else { Stop::Wait }
    }

    /// Takes a step in the shard that was named. What comes back is to be freed.
    pub fn step(&mut self, shard: &mut Shard, step: StepBudget, piece: &mut SnapshotPiece) -> Option<Database> {
        if self.is_looking {
            if shard.visit_open(step, piece) {
                self.missed = 0;
            } else {
                self.missed += 1;
                self.open_at = (self.open_at + 1) % self.shards;
            }
            return None;
        }
        match shard.visit(step, piece) {
            Visited::Paused => {}
            Visited::Done => self.at += 1,
            Visited::Freed(database) => return Some(database),
        }
        if piece.is_open() {
            self.open_at = self.at;
        }
        None
    }
}
