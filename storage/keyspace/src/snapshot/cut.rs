//! A database's snapshot state: the unwritten entries, the visit's position, and the entries handed over.

use super::large::{begin, is_large};
use crate::cold::{ChangedKeys, Stub};
use crate::database::Database;
use crate::entries::Entries;
use crate::occupied::Found;
use simurgh_values::entry::{Entry, StoredRef};
use simurgh_values::handover::is_writing;
use simurgh_values::handover::{SnapshotPiece, SnapshotPlan, StepBudget};
use simurgh_values::primitives::key_hash::{Key, cluster_slot_at};
use std::collections::VecDeque;
use std::sync::Arc;

/// A database's part in a snapshot.
pub(crate) struct DatabaseCut {
    plan: Arc<SnapshotPlan>,
    /// The number that the database had at the cut.
    database: u32,
    /// Entries that have not been seen.
    left: usize,
    /// The encoded entries that were handed over.
    handed: Vec<u8>,
    /// The slot that the visit is in, and its position there.
    slot: usize,
    position: u64,
    /// Keys whose large collections are seen in steps, the one being written first; some may have gone elsewhere.
    open: VecDeque<Box<[u8]>>,
    /// The memory counted for a detached database.
    detached_bytes: usize,
    /// With a storage engine, the only keys to write. The engine has the others.
    only: Option<Arc<ChangedKeys>>,
}

impl DatabaseCut {
    fn new(plan: &Arc<SnapshotPlan>, database: u32, left: usize, slot: usize) -> Self {
        Self {
            plan: plan.clone(),
            database,
            left,
            handed: Vec::new(),
            slot,
            position: 0,
            open: VecDeque::new(),
            detached_bytes: 0,
            only: None,
        }
    }

    /// Leaves all other keys, stubs and collections in pages to a `ColdExport`.
    pub(crate) fn restrict_to(&mut self, keys: &Arc<ChangedKeys>) {
        self.only = Some(keys.clone());
    }

    fn leaves_out(&self, entry: StoredRef<'_>) -> bool {
        let Some(entry) = entry.plain() else { return false };
        let lacks = |only: &Arc<ChangedKeys>| !only.contains(&self.plan.hasher.key(entry.key()));
        let is_in_pages = || entry.collection().is_some_and(|collection| collection.pages().is_some());
        self.only.as_ref().is_some_and(|only| lacks(only) || Stub::of(entry).is_some() || is_in_pages())
    }

    /// The number of entries that the snapshot has not seen.
    pub(crate) fn left(&self) -> usize {
        self.left
    }

    /// A large entry is seen from here on in steps.
    fn begin_with(&mut self, key: &[u8]) {
        self.left -= 1;
        if !self.plan.is_cancelled() {
            self.open.push_back(key.into());
        }
    }

    /// Writes an entry that is about to change, unless it already has the database's snapshot mark.
    pub(crate) fn hand_over(&mut self, entry: &mut Entry, snapshot_mark: bool) {
        if entry.view().snapshot_mark() == snapshot_mark {
            return;
        }
        if self.leaves_out(entry.stored()) {
            self.left -= 1;
        } else if is_large(entry.stored(), &self.plan) {
            self.begin_with(entry.view().key());
            begin(entry, &self.plan, self.database);
        } else {
            let mut handed = std::mem::take(&mut self.handed);
            let before = handed.len();
            self.see(entry.stored(), &mut handed);
            self.plan.hand_over(handed.len() - before);
            self.handed = handed;
        }
        entry.set_snapshot_mark(snapshot_mark);
    }

    fn see(&mut self, entry: StoredRef<'_>, out: &mut Vec<u8>) {
        self.left -= 1;
        if !self.plan.is_cancelled() {
            super::encode::entry(out, &self.plan, entry.expand().view());
            self.plan.count(1);
        }
    }
}

pub(crate) fn covers(plan: &SnapshotPlan, slot: usize) -> bool {
    plan.slots.as_ref().is_none_or(|slots| slots.contains(cluster_slot_at(slot)))
}

/// Which entries of a database a snapshot still wants.
#[derive(Default)]
pub(crate) struct SnapshotState {
    /// The mark of entries that a snapshot does not want: all of them while there is none.
    pub mark: bool,
    /// The slots whose mark is the opposite, since a snapshot of some slots only. Empty until there was one.
    turned_slots: Vec<bool>,
    /// The snapshot that is being made.
    pub cut: Option<Box<DatabaseCut>>,
}

impl SnapshotState {
    /// The mark of the entries with this hash that a snapshot does not want.
    #[inline]
    pub(crate) fn mark_for(&self, entries: &Entries, hash: u64) -> bool {
        self.mark_in(entries.own_slot(hash))
    }

    /// The same for a slot, counted from the shard's first.
    #[inline]
    fn mark_in(&self, slot: usize) -> bool {
        self.mark ^ self.turned_slots.get(slot).is_some_and(|is_turned| *is_turned)
    }

    /// Everything that is here now, in the slots of the plan, is part of a snapshot.
    pub(super) fn begin_cut(&mut self, entries: &Entries, plan: &Arc<SnapshotPlan>, database: u32) {
        let keys = if plan.slots.is_some() {
            self.turn_slots(entries, plan)
        } else {
            self.mark = !self.mark;
            entries.len
        };
        if keys > 0 {
            self.cut = Some(Box::new(DatabaseCut::new(plan, database, keys, entries.slots.start)));
        }
    }

    /// Turns the mark of the plan's slots over. Returns the number of their keys.
    fn turn_slots(&mut self, entries: &Entries, plan: &SnapshotPlan) -> usize {
        let slots = &entries.slots;
        let mut keys = 0;
        self.turned_slots.resize(slots.len(), false);
        for slot in slots.clone().filter(|slot| covers(plan, *slot)) {
            self.turned_slots[slot - slots.start] ^= true;
            keys += entries.len_of_slot(slot);
        }
        keys
    }

    pub(super) fn take_handed_over(&mut self, piece: &mut SnapshotPiece) {
        let Some(cut) = &mut self.cut else { return };
        let handed = std::mem::take(&mut cut.handed);
        cut.plan.take(handed.len());
        if !handed.is_empty() && !cut.plan.is_cancelled() {
            piece.choose(cut.plan.format, cut.database);
            piece.bytes.extend_from_slice(&handed);
        }
    }

    /// Ends the cut if there is nothing left to see or to take; whether there is not.
    fn end_cut(&mut self, cut: Box<DatabaseCut>) -> bool {
        if cut.left > 0 || !cut.open.is_empty() || !cut.handed.is_empty() {
            self.cut = Some(cut);
            return false;
        }
        cut.plan.free(cut.detached_bytes);
        true
    }

    /// Goes on with the entries, until there is a large one among them.
    fn walk(&self, entries: &mut Entries, cut: &mut DatabaseCut, step: StepBudget, piece: &mut SnapshotPiece) {
        let (mut looked, mut looked_bytes) = (0, 0);
        if cut.left > 0 && !cut.plan.is_cancelled() {
            piece.choose(cut.plan.format, cut.database);
        }
        while cut.left > 0
            && cut.open.is_empty()
            && looked < step.entries
            && piece.bytes.len().max(looked_bytes) < step.bytes
        {
            let slot =
                entries.next_occupied(cut.slot).expect("what has not been seen is in a slot that has not been passed");
            if slot != cut.slot {
                (cut.slot, cut.position) = (slot, 0);
            }
            if !covers(&cut.plan, slot) {
                cut.slot += 1;
                continue;
            }
            let own = slot - entries.slots.start;
            let place = entries.tables.scan_place(own, cut.position);
            let snapshot_mark = self.mark_in(own);
            let cursor = entries.tables.get_mut(place.index).scan_mut(place.cursor, |entry| {
                looked += 1;
                if entry.view().snapshot_mark() == snapshot_mark {
                    return;
                }
                if cut.leaves_out(entry.stored()) {
                    cut.left -= 1;
                } else if is_large(entry.stored(), &cut.plan) {
                    cut.begin_with(entry.view().key());
                    begin(entry, &cut.plan, cut.database);
                } else {
                    looked_bytes += entry.stored().memory() + entry.stored().bytes_to_expand();
                    cut.see(entry.stored(), &mut piece.bytes);
                }
                entry.set_snapshot_mark(snapshot_mark);
            });
            cut.position = place.position_after(cursor);
            if cut.position == 0 {
                cut.slot += 1;
            }
        }
    }
}

impl Database {
    /// The plan of a snapshot that still has something to see here.
    pub(super) fn unseen_plan(&mut self) -> Option<Arc<SnapshotPlan>> {
        let bytes = self.bytes();
        self.snapshot.cut.as_mut().map(|cut| {
            cut.detached_bytes = bytes;
            cut.plan.clone()
        })
    }

    /// Takes a step; whether everything has been seen.
    pub(super) fn visit(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        self.snapshot.take_handed_over(piece);
        let Some(mut cut) = self.snapshot.cut.take() else { return true };
        if !self.step_in_open(&mut cut, step, piece) {
            self.snapshot.walk(&mut self.entries, &mut cut, step, piece);
        }
        self.snapshot.end_cut(cut)
    }

    /// Takes a step with a large collection that has been begun, if there is one here that may be written now. Whether there was.
    pub(super) fn visit_open(&mut self, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        let Some(mut cut) = self.snapshot.cut.take() else { return false };
        let found = self.step_in_open(&mut cut, step, piece);
        self.snapshot.end_cut(cut);
        found
    }

    fn step_in_open(&mut self, cut: &mut DatabaseCut, step: StepBudget, piece: &mut SnapshotPiece) -> bool {
        while let Some(bytes) = cut.open.pop_front() {
            let Some(mut entry) = self.found_resident(&cut.plan.hasher.key(&bytes)).and_then(Found::plain) else {
                continue;
            };
            let Some(mut collection) = entry.borrow_collection() else { continue };
            let mut stays = false;
            let visited = match collection.as_stepwise() {
                None => None,
                Some(large) if piece.is_open() && !is_writing(large) => {
                    stays = true;
                    Some(false)
                }
                Some(large) => {
                    stays = !large.visit(step, piece);
                    Some(true)
                }
            };
            entry.put_collection(collection);
            if stays {
                cut.open.push_front(bytes);
            }
            if let Some(is_visited) = visited {
                return is_visited;
            }
        }
        false
    }

    /// Adds an entry from elsewhere whose key is not there. If a snapshot sees its collection in steps, it goes on here.
    pub fn receive(&mut self, key: &Key<'_>, mut entry: Entry) {
        let mut going_on = None;
        self.adopt_pages(&mut entry);
        if let Some(mut collection) = entry.take_collection() {
            let record = collection.as_stepwise().and_then(|large| large.record());
            going_on = record.map(|record| (record.plan().clone(), record.is_writing()));
            entry.put_collection(collection);
        }
        self.insert_entry(key, entry);
        let Some((plan, is_writing)) = going_on else { return };
        plan.note_move();
        let first = self.slots().start;
        let open = &mut self.snapshot.cut.get_or_insert_with(|| Box::new(DatabaseCut::new(&plan, 0, 0, first))).open;
        if is_writing {
            open.push_front(key.bytes.into());
        } else {
            open.push_back(key.bytes.into());
        }
    }
}
