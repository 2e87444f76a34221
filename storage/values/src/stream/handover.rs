//! Writes a stream to a snapshot: its nodes at the cut in id order, then its counters, then its groups
//! (`group_handover.rs`) and its producers (`producer_handover.rs`).
//!
//! Nodes added after the cut are skipped. An unwritten node is copied before it changes, and kept if it is removed.

use super::producer_handover::ProducersHandover;
use super::stored::StoredNode;
use super::{Entries, Stream, StreamId};
use crate::codec::string::Sink;
use crate::handover::{Handover, HandoverSlot, RdbDialect, SnapshotPiece, StepBudget, Stepwise};
use crate::stream::encode::{StreamForm, write_counters, write_node};
use std::collections::BTreeMap;
use std::ops::Bound;

/// The nodes of a stream that a snapshot has not seen, and what it keeps of the whole stream.
#[derive(Debug)]
pub(super) struct EntriesHandover {
    record: Handover,
    /// Nodes of the cut that are not written.
    left: usize,
    /// Nodes that have changed or gone since.
    kept: BTreeMap<StreamId, StoredNode>,
    /// The node that was written last.
    passed: Option<StreamId>,
    /// The last node at the cut.
    last: StreamId,
    /// The producers, if the form has a place for them.
    producers: Option<ProducersHandover>,
}

/// How much a step has done.
pub(super) struct StepProgress {
    step: StepBudget,
    looked: usize,
    looked_bytes: usize,
}

impl StepProgress {
    fn new(step: StepBudget) -> Self {
        Self { step, looked: 0, looked_bytes: 0 }
    }

    /// Counts one visited item of `bytes` bytes.
    pub fn look(&mut self, bytes: usize) {
        self.looked += 1;
        self.looked_bytes += bytes;
    }

    /// Whether the step is to end.
    pub fn is_over(&self, piece: &SnapshotPiece) -> bool {
        self.looked >= self.step.entries || piece.bytes.len().max(self.looked_bytes) >= self.step.bytes
    }
}

impl EntriesHandover {
    /// A node is about to change, or has been removed; keeps what `node` gives if it is unseen.
    pub fn keep(&mut self, master: StreamId, node: impl FnOnce() -> StoredNode) {
        let is_unseen = Some(master) > self.passed && master <= self.last && !self.kept.contains_key(&master);
        if is_unseen && !self.record.is_cancelled() {
            let node = node();
            self.record.keep(node.bytes());
            self.kept.insert(master, node);
        }
    }

    /// Writes nodes, of those that are there or were kept; whether all of them are written.
    fn visit(
        &mut self,
        nodes: &BTreeMap<StreamId, StoredNode>,
        pace: &mut StepProgress,
        piece: &mut SnapshotPiece,
    ) -> bool {
        while self.left > 0 && !pace.is_over(piece) {
            let from = self.passed.map_or(Bound::Unbounded, Bound::Excluded);
            let here = nodes.range((from, Bound::Included(self.last))).next();
            let kept = self.kept.first_key_value().map(|(id, _)| *id);
            let written = match here {
                Some((id, node)) if kept.is_none_or(|kept| *id < kept) => {
                    self.record.write(piece, |_, out| save(*id, node, out));
                    Some((*id, node.bytes()))
                }
                Some(_) | None => self.kept.pop_first().map(|(id, node)| {
                    self.record.release(node.bytes());
                    self.record.write(piece, |_, out| save(id, &node, out));
                    (id, node.bytes())
                }),
            };
            // A missing node is detected by `Handover::end`.
            let Some((id, bytes)) = written else { return true };
            self.passed = Some(id);
            self.left -= 1;
            pace.look(bytes);
        }
        self.left == 0
    }
}

impl Entries {
    /// A node is about to change.
    pub(super) fn hand_over(&mut self, master: StreamId) {
        if let Some(unsaved) = &mut *self.unsaved
            && let Some(node) = self.nodes.get(&master)
        {
            unsaved.keep(master, || node.clone());
        }
    }

    /// The last node is about to change.
    pub(super) fn hand_over_last(&mut self) {
        if self.unsaved.is_some()
            && let Some((last, _)) = self.nodes.last_key_value()
        {
            self.hand_over(*last);
        }
    }
}

impl Stream {
    /// Starts the stepwise snapshot.
    pub fn begin_handover(&mut self, mut record: Handover) {
        let (mut counters, compresses) = (Vec::new(), record.plan().compresses);
        write_counters(&mut Sink::new(&mut counters, compresses), &self.entries);
        let form = match StreamForm::of(self) {
            StreamForm::Active if record.plan().dialect == RdbDialect::Redis7 => StreamForm::Plain,
            form @ (StreamForm::Plain | StreamForm::Active | StreamForm::Newest) => form,
        };
        self.groups.begin_handover(record.plan(), counters, form);
        let producers =
            (form == StreamForm::Newest).then(|| ProducersHandover::of(self.producers.as_deref(), record.plan()));
        let nodes = self.entries.nodes.len();
        record.left = nodes as u64 + self.groups.pending() as u64 * 2;
        let last = self.entries.nodes.last_key_value().map_or(StreamId::MIN, |(id, _)| *id);
        self.entries.unsaved = HandoverSlot::of(EntriesHandover {
            record,
            left: nodes,
            kept: BTreeMap::new(),
            passed: None,
            last,
            producers,
        });
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        if self.entries.unsaved.is_some() { Some(self) } else { None }
    }
}

impl Stepwise for Stream {
    fn record(&self) -> Option<&Handover> {
        self.entries.unsaved.as_ref().map(|unsaved| &unsaved.record)
    }

    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        let Some(mut unsaved) = self.entries.unsaved.take() else { return true };
        if unsaved.record.is_cancelled() {
            self.groups.end_handover();
            return true;
        }
        unsaved.record.resume(piece);
        let mut pace = StepProgress::new(step);
        let is_done = unsaved.visit(&self.entries.nodes, &mut pace, piece)
            && self.groups.visit(&mut unsaved.record, &mut pace, piece)
            && unsaved.producers.as_mut().is_none_or(|producers| producers.visit(&mut pace, piece));
        if is_done {
            unsaved.record.end(piece);
        } else {
            self.entries.unsaved.put_back(unsaved);
        }
        is_done
    }
}

fn save(id: StreamId, node: &StoredNode, out: &mut Sink<'_>) -> u64 {
    write_node(out, id, &node.open());
    1
}

/// One that is freed before a snapshot has seen it is kept for that.
impl Drop for Stream {
    fn drop(&mut self) {
        let Some(plan) = self.wanted_by() else { return };
        let kept = std::mem::take(self);
        let bytes = kept.bytes();
        plan.adopt(Box::new(kept), bytes);
    }
}
