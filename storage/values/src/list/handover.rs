//! Writes a large list to a snapshot: its nodes as they were at the cut, in order.
//!
//! The nodes are numbered at the start. A numbered node is unchanged and unwritten. Before it is changed or removed, a
//! copy or the node itself is kept under its number. Nodes never change order, so the visit walks the list once and
//! merges in the kept nodes.

use super::node::{ListNode, NodeIter, NodeRef};
use super::quicklist::Quicklist;
use crate::handover::{Handover, HandoverSlot, SnapshotPiece, StepBudget, Stepwise, write_command};
use crate::list::encode::{count_in_file, write_node};
use std::collections::BTreeMap;
use std::ops::Range;

/// A list's part in a snapshot.
#[derive(Debug)]
pub(super) struct ListHandover {
    record: Handover,
    /// Nodes that have changed or gone since, by number.
    kept: BTreeMap<u32, ListNode>,
    /// The number of the node to be written next.
    next: u32,
    /// Where those nodes of the list begin that the visit has not come to.
    at: usize,
}

impl ListHandover {
    /// A node has been put at this place.
    pub fn inserted(&mut self, index: usize) {
        if index < self.at {
            self.at += 1;
        }
    }

    /// The nodes at these places have gone.
    pub fn removed(&mut self, places: Range<usize>) {
        self.at -= self.at.min(places.end) - self.at.min(places.start);
    }

    /// A node is no more in the list.
    pub fn keep(&mut self, node: ListNode) {
        if node.number != 0 && !self.record.is_cancelled() {
            self.record.keep(node.bytes());
            self.kept.insert(node.number, node);
        }
    }
}

impl Quicklist {
    /// The node at this place is about to change, or to go.
    #[inline]
    pub fn hand_over(&mut self, index: usize) {
        if let Some(unsaved) = &mut *self.unsaved
            && let Some(node) = self.nodes.get_mut(index).filter(|node| node.number != 0)
        {
            unsaved.keep(node.clone());
            node.number = 0;
        }
    }

    /// Starts the stepwise snapshot.
    pub fn begin_handover(&mut self, mut record: Handover) {
        for (node, number) in self.nodes.iter_mut().zip(1..) {
            node.number = number;
        }
        record.left = self.nodes.len() as u64;
        self.unsaved = HandoverSlot::of(ListHandover { record, kept: BTreeMap::new(), next: 1, at: 0 });
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise> {
        if self.unsaved.is_some() { Some(self) } else { None }
    }

    /// How many nodes it has in a file. Only a packed node beyond a certain size may have to be written as several.
    pub fn nodes_in_file(&self) -> usize {
        /// A listpack in an allocation of up to this size has no element whose encoding differs between servers.
        const SURE_MAX: usize = 16 << 10;
        if self.packed_max <= SURE_MAX {
            return self.nodes.len();
        }
        self.nodes.iter().map(|node| node.read(count_in_file)).sum()
    }
}

impl Stepwise for Quicklist {
    fn record(&self) -> Option<&Handover> {
        self.unsaved.as_ref().map(|unsaved| &unsaved.record)
    }

    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        let Some(mut unsaved) = self.unsaved.take() else { return true };
        if unsaved.record.is_cancelled() {
            return true;
        }
        unsaved.record.resume(piece);
        let (mut looked, mut looked_bytes) = (0, 0);
        while unsaved.record.left > 0 {
            if let Some(node) = unsaved.kept.remove(&unsaved.next) {
                unsaved.record.release(node.bytes());
                looked_bytes += node.read(|node| unsaved.write(node, piece));
            } else {
                let Some(node) = self.nodes.get_mut(unsaved.at) else { break };
                unsaved.at += 1;
                if std::mem::take(&mut node.number) == unsaved.next {
                    looked_bytes += node.read(|node| unsaved.write(node, piece));
                }
            }
            looked += 1;
            if looked >= step.entries || piece.bytes.len().max(looked_bytes) >= step.bytes {
                self.unsaved.put_back(unsaved);
                return false;
            }
        }
        unsaved.record.end(piece);
        true
    }
}

impl ListHandover {
    /// Writes the next node; its bytes in memory.
    fn write(&mut self, node: NodeRef<'_>, piece: &mut SnapshotPiece) -> usize {
        self.next += 1;
        self.record.write(piece, |form, out| {
            match &form.key {
                None => write_node(out, node),
                Some(key) => {
                    let mut words = vec![b"RPUSH".to_vec(), key.to_vec()];
                    words.extend(NodeIter::forward(node).map(|item| item.to_vec()));
                    write_command(out, &words);
                }
            }
            1
        });
        node.as_bytes().len()
    }
}

/// One that is freed before a snapshot has seen it is kept for that.
impl Drop for Quicklist {
    fn drop(&mut self) {
        let Some(plan) = self.wanted_by() else { return };
        let kept = std::mem::take(self);
        let bytes = kept.bytes();
        plan.adopt(Box::new(kept), bytes);
    }
}
