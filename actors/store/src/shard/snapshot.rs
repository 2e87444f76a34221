//! The shards' part of a snapshot: the cut, and the visit that encodes a bounded number of keys in each step.

use super::contents::keys_in;
use super::context::ShardContext;
use super::stint::Stint;
use super::{ShardMailbox, ShardMessage, Suspension};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::ColdExport;
use simurgh_storage::snapshot::{DatabaseSizeHint, SnapshotCursor, SnapshotPiece, SnapshotPlan, StepBudget, Stop};
use simurgh_storage::{Layout, Shards};
use std::future::poll_fn;
use std::sync::Arc;

/// The size of a piece.
pub(crate) const PIECE: usize = 64 << 10;
/// The limit of one step, which takes a fraction of a millisecond.
const STEP: StepBudget = StepBudget { bytes: PIECE, entries: 512 };
/// A piece of this size is written, whatever steps a wait has earned.
const STINT_BYTES_MAX: usize = 4 << 20;
/// Values that writers have handed over are collected from all shards once they reach this size.
const HANDED_BYTES_MAX: u64 = 1 << 20;

/// What the shards have at a cut.
#[derive(Default)]
pub struct SnapshotCut {
    pub hints: Vec<DatabaseSizeHint>,
    /// The keys that a storage engine has to add.
    pub cold: Option<ColdExport>,
    pub keys: u64,
}

impl SnapshotCut {
    pub(super) fn make(layout: &Layout, shards: &mut dyn Shards, plan: &Arc<SnapshotPlan>) -> Self {
        let hints: Vec<_> = (0..layout.databases).map(|number| size_of_database(layout, shards, number)).collect();
        (0..layout.shards).for_each(|index| shards.shard(index).begin_snapshot(plan));
        let cold = ColdExport::begin(shards, layout, plan);
        let keys = match &plan.slots {
            Some(slots) => keys_in(layout, shards, slots),
            None => hints.iter().map(|hint| hint.keys).sum(),
        };
        Self { hints, cold, keys }
    }
}

fn size_of_database(layout: &Layout, shards: &mut dyn Shards, number: usize) -> DatabaseSizeHint {
    let mut hint = DatabaseSizeHint { database: number as u32, keys: 0, expires: 0, hashes_expiring: 0 };
    for index in 0..layout.shards {
        let database = shards.shard(index).database(number);
        hint.keys += database.len() as u64;
        hint.expires += database.expiring() as u64;
        hint.hashes_expiring += database.hashes_expiring() as u64;
    }
    hint
}

/// Visits the keys that a snapshot has not written yet.
pub(crate) struct SnapshotVisitor<'a, 'h> {
    cx: &'a ShardContext,
    plan: &'a SnapshotPlan,
    /// The shards, if the caller holds them already.
    held: Option<&'a mut Suspension<'h>>,
    stint: Stint<'a>,
    cursor: SnapshotCursor,
}

impl<'a, 'h> SnapshotVisitor<'a, 'h> {
    pub fn new(shards: &'a ShardMailbox, plan: &'a SnapshotPlan, held: Option<&'a mut Suspension<'h>>) -> Self {
        let cx = &shards.context;
        Self { cx, plan, held, stint: Stint::new(shards), cursor: SnapshotCursor::new(cx.layout.shards) }
    }

    /// Without a budget, the shard only gives what writers have handed over.
    async fn visit(&mut self, index: usize, budget: Option<StepBudget>, piece: &mut SnapshotPiece) {
        let mut message = match budget {
            Some(budget) => ShardMessage::Visit(&mut self.cursor, budget, piece),
            None => ShardMessage::TakeHandedOver(piece),
        };
        match &mut self.held {
            Some(held) => held.send_to(index, &mut message),
            None => _ = self.stint.send(index, &mut message).await,
        }
    }

    /// Takes a step, and those that its wait has earned unless `rdb-key-save-delay` is set. Returns whether there is more to do.
    pub async fn advance(&mut self, piece: &mut SnapshotPiece) -> bool {
        let budget =
            StepBudget { bytes: Knob::SnapshotBytes.or(STEP.bytes), entries: Knob::SnapshotEntries.or(STEP.entries) };
        let mut has_more = self.step(budget, piece).await;
        let cx = self.cx;
        let is_delayed = || cx.configuration.current().config.rdb_key_save_delay != 0;
        while has_more && piece.bytes.len() < STINT_BYTES_MAX && self.stint.goes_on() && !is_delayed() {
            has_more = self.step(StepBudget { bytes: piece.bytes.len() + budget.bytes, ..budget }, piece).await;
        }
        self.stint.end();
        has_more
    }

    /// Takes a step. Returns whether there is more to do.
    async fn step(&mut self, budget: StepBudget, piece: &mut SnapshotPiece) -> bool {
        if self.plan.visit_orphans(budget, piece) {
            return true;
        }
        if !piece.is_open() && self.plan.whole_bytes() > Knob::SnapshotHanded.or(HANDED_BYTES_MAX) {
            for index in self.cursor.seen()..self.cx.layout.shards {
                self.visit(index, None, piece).await;
            }
        }
        match self.cursor.next(self.plan, piece) {
            Stop::Shard(index) => {
                self.visit(index, Some(budget), piece).await;
                true
            }
            Stop::Wait => {
                self.stint.end();
                // A cancelled snapshot gets no orphans, so the collection that is half written may never turn up.
                if !(piece.is_open() && self.plan.is_cancelled()) {
                    poll_fn(|cx| self.plan.poll_change(cx.waker())).await;
                }
                true
            }
            Stop::Done => false,
        }
    }
}
