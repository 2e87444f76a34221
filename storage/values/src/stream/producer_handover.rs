//! Writes a stream's producers to a snapshot, one at a time. It shares them with the stream, which copies one before changing it.

use super::encode::{write_producer, write_producers_head, write_producers_tail};
use super::handover::StepProgress;
use super::producers::{Producer, Producers};
use crate::codec::string::Sink;
use crate::handover::{SnapshotMemory, SnapshotPiece, SnapshotPlan};
use std::collections::VecDeque;
use std::sync::Arc;

/// The producers of the cut that are not written.
#[derive(Debug)]
pub(super) struct ProducersHandover {
    head: Vec<u8>,
    left: VecDeque<(Arc<[u8]>, Arc<Producer>)>,
    tail: Vec<u8>,
    compresses: bool,
    /// Counts every producer, because any may be copied.
    held: SnapshotMemory,
}

impl ProducersHandover {
    pub fn of(own: Option<&Producers>, plan: &Arc<SnapshotPlan>) -> Self {
        let (mut head, mut tail) = (Vec::new(), Vec::new());
        write_producers_head(&mut head, own);
        write_producers_tail(&mut tail, own);
        let by_name = own.into_iter().flat_map(|producers| &producers.by_name);
        let left: VecDeque<_> = by_name.map(|(name, one)| (name.clone(), one.clone())).collect();
        let bytes = left.iter().map(|(_, producer)| producer.bytes()).sum::<usize>();
        let held = SnapshotMemory::new(plan, head.len() + tail.len() + bytes);
        Self { head, left, tail, compresses: plan.compresses, held }
    }

    /// Writes producers. Returns whether all are written.
    pub fn visit(&mut self, pace: &mut StepProgress, piece: &mut SnapshotPiece) -> bool {
        self.held.write(&mut self.head, piece);
        while !pace.is_over(piece) {
            let Some((name, producer)) = self.left.pop_front() else {
                self.held.write(&mut self.tail, piece);
                return true;
            };
            write_producer(&mut Sink::new(&mut piece.bytes, self.compresses), &name, &producer);
            self.held.release(producer.bytes());
            pace.look(producer.bytes());
        }
        false
    }
}
