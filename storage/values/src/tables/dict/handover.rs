//! Writes a hash table to a snapshot, in 64 groups for each part.
//!
//! The elements of a part whose hashes end with the same six bits are a group, some ten to twenty of them. One bit says
//! whether a group is as it was at the cut and not written. Such a group is handed over before any of its elements is
//! changed, added or removed. Growing, shrinking and splitting move no element from one group to another, since parts
//! are split by the highest bits of the hash.

use crate::handover::{
    ElementFormat, Handover, HandoverSlot, SnapshotElement, SnapshotPiece, StepBudget, Stepwise, save_all,
};
use crate::tables::dict::Dict;
use crate::tables::slot_table::{GROUPS, SlotTable, group_of};

/// A hash table's part in a snapshot.
#[derive(Debug)]
pub(crate) struct DictHandover {
    pub record: Handover,
    /// For each part, the groups that are unseen.
    parts: Vec<u64>,
    /// Parts before this one have been seen.
    at: usize,
}

impl DictHandover {
    /// An element with this hash is about to come, go or change.
    pub fn hand_over<E: SnapshotElement>(&mut self, part: usize, table: &SlotTable<E>, hash: u64) {
        let group = group_of(hash);
        if self.parts[part] >> group & 1 == 1 {
            self.parts[part] &= !(1 << group);
            self.record.hand_over(|form, out| save(table, group, form, out));
        }
    }

    /// A part has been split; its second half is now the last part.
    pub fn split(&mut self, part: usize) {
        self.parts.push(self.parts[part]);
    }

    /// Of one part nothing is left, and it is the only one.
    pub fn clear(&mut self) {
        self.parts = vec![0];
        self.at = 0;
    }
}

/// Writes the elements of a group; how many.
fn save<E: SnapshotElement>(
    table: &SlotTable<E>,
    group: u32,
    form: &ElementFormat,
    out: &mut crate::codec::string::Sink<'_>,
) -> u64 {
    let mut elements = Vec::new();
    table.for_group(group, |element| elements.push(element));
    save_all::<E>(&elements, form, out)
}

impl<E: SnapshotElement> Dict<E> {
    /// Starts the stepwise snapshot.
    pub fn begin_handover(&mut self, record: Handover) {
        let (parts, at) = (vec![u64::MAX; self.parts.len()], 0);
        self.unsaved = HandoverSlot::of(DictHandover { record, parts, at });
    }

    /// The structure to write in steps, while a snapshot has not finished it.
    pub fn as_stepwise(&mut self) -> Option<&mut dyn Stepwise>
    where
        E: 'static,
    {
        if self.unsaved.is_some() { Some(self) } else { None }
    }

    /// Takes the contents out if a snapshot still has to write them.
    pub(crate) fn rescue(&mut self) -> Option<Self> {
        let emptied = self.unsaved.as_ref().filter(|unsaved| !unsaved.record.is_cancelled()).map(|_| self.emptied())?;
        Some(std::mem::replace(self, emptied))
    }
}

impl<E: SnapshotElement + 'static> Stepwise for Dict<E> {
    fn record(&self) -> Option<&Handover> {
        self.unsaved.as_ref().map(|unsaved| &unsaved.record)
    }

    fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        let Some(mut unsaved) = self.unsaved.take() else { return true };
        if unsaved.record.is_cancelled() {
            return true;
        }
        unsaved.record.resume(piece);
        // An empty group or part counts as an element.
        let mut looked = 0;
        while unsaved.at < self.parts.len() {
            let (unseen, left) = (unsaved.parts[unsaved.at], unsaved.record.left);
            if unseen == 0 {
                unsaved.at += 1;
            } else {
                let (group, table) = (unseen.trailing_zeros(), &self.parts[unsaved.at].table);
                debug_assert!(group < GROUPS);
                unsaved.parts[unsaved.at] &= unseen - 1;
                unsaved.record.write(piece, |form, out| save(table, group, form, out));
            }
            looked += 1 + (left - unsaved.record.left) as usize;
            if looked >= step.entries || piece.bytes.len() >= step.bytes {
                self.unsaved.put_back(unsaved);
                return false;
            }
        }
        unsaved.record.end(piece);
        true
    }
}

/// A table that is freed before a snapshot has seen it is kept for that. (Nothing is left to be freed here but its directory.)
impl<E: SnapshotElement + 'static> Drop for Dict<E> {
    fn drop(&mut self) {
        if let Some(table) = self.rescue()
            && let Some(plan) = table.unsaved.as_ref().map(|unsaved| unsaved.record.plan().clone())
        {
            let bytes = table.bytes();
            plan.adopt(Box::new(table), bytes);
        }
    }
}
