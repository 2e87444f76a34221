//! Writes consumer groups to a snapshot: each group's pending entries by id, then by consumer, then the released ones,
//! as RDB orders them.
//!
//! Names, counters and list lengths are encoded when the snapshot begins the stream. The lists are written in steps.
//! Before a pending entry changes, its state at the cut (or its absence) is kept; all others are unchanged. A removed
//! group is kept whole.

use super::group::{ConsumerGroup, StreamConsumer};
use super::groups::Groups;
use super::handover::StepProgress;
use super::id::StreamId;
use super::pending_list::{ConsumerId, PendingEntry};
use crate::codec::length::write_length;
use crate::codec::string::Sink;
use crate::handover::{Handover, HandoverSlot, SnapshotMemory, SnapshotPiece, SnapshotPlan};
use crate::stream::encode::{StreamForm, write_consumer_head, write_group_head, write_pending};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{Bound, Range};
use std::sync::Arc;

/// The bytes of a kept entry in two B-trees.
const KEPT_BYTES: usize =
    (2 * size_of::<StreamId>() + size_of::<Option<PendingEntry>>() + size_of::<ConsumerId>()) * 3 / 2;

/// The groups of a stream that a snapshot has not seen.
#[derive(Debug)]
pub(super) struct GroupsHandover {
    /// The bytes before the groups.
    front: Vec<u8>,
    /// The names of the groups at the cut that are not written, in order.
    left: VecDeque<Box<[u8]>>,
    /// Unwritten groups that were removed.
    gone: BTreeMap<Box<[u8]>, ConsumerGroup>,
    held: SnapshotMemory,
}

/// The snapshot state of one group's pending entries.
#[derive(Debug)]
pub(super) struct PendingHandover {
    /// The group's header, until it is written.
    head: Vec<u8>,
    /// The unwritten consumers of the cut, ordered by name, each with its encoded header.
    consumers: VecDeque<(ConsumerId, Vec<u8>)>,
    /// The state at the cut of each id that has changed since; `None` if it was not pending.
    kept: BTreeMap<StreamId, Option<PendingEntry>>,
    /// The kept entries, indexed by consumer.
    kept_by: BTreeSet<(ConsumerId, StreamId)>,
    /// The greatest id at the cut.
    last: StreamId,
    /// The id that was come to last, in the list that is being written.
    passed: Option<StreamId>,
    /// Whether the list by id has been written.
    is_listed: bool,
    /// The encoded number of released entries, until it is written; empty if the form has no such list.
    released_head: Vec<u8>,
    /// The turns of the released entries of the cut that are not written.
    turns: Range<u64>,
    /// Those that have been claimed, acknowledged or released again since.
    kept_turns: BTreeMap<u64, StreamId>,
    held: SnapshotMemory,
}

/// The lower bound just after the last written id.
fn after(passed: Option<StreamId>) -> Bound<StreamId> {
    passed.map_or(Bound::Unbounded, Bound::Excluded)
}

impl PendingHandover {
    fn of(group: &ConsumerGroup, name: &[u8], form: StreamForm, plan: &Arc<SnapshotPlan>) -> Self {
        let (mut head, mut consumers, mut bytes) = (Vec::new(), VecDeque::new(), 0);
        write_group_head(&mut Sink::new(&mut head, plan.compresses), name, group);
        for (id, consumer) in group.numbered_consumers() {
            let mut front = Vec::new();
            write_consumer_head(&mut Sink::new(&mut front, plan.compresses), consumer, form >= StreamForm::Active);
            bytes += front.len();
            consumers.push_back((id, front));
        }
        let last = group.pending().bounds().map_or(StreamId::MIN, |(_, last)| last);
        let mut released_head = Vec::new();
        if form == StreamForm::Newest {
            write_length(&mut released_head, group.released().len() as u64);
        }
        let (turns, kept_turns) = (0..group.released().next_turn, BTreeMap::new());
        let held = SnapshotMemory::new(plan, head.len() + released_head.len() + bytes);
        let (kept, kept_by) = (BTreeMap::new(), BTreeSet::new());
        Self {
            head,
            consumers,
            kept,
            kept_by,
            last,
            passed: None,
            is_listed: false,
            released_head,
            turns,
            kept_turns,
            held,
        }
    }

    /// Keeps an id's state before its entry is changed or created.
    pub fn keep(&mut self, id: StreamId, pending: Option<PendingEntry>) {
        if id > self.last || self.held.is_cancelled() || self.kept.contains_key(&id) {
            return;
        }
        self.kept.insert(id, pending);
        if let Some(consumer) = pending.and_then(|pending| pending.consumer) {
            self.kept_by.insert((consumer, id));
        }
        self.held.keep(KEPT_BYTES);
    }

    /// Keeps a released entry that has just lost its turn.
    pub fn keep_released(&mut self, turn: u64, id: StreamId) {
        if self.turns.contains(&turn) && !self.held.is_cancelled() {
            self.kept_turns.insert(turn, id);
            self.held.keep(KEPT_BYTES);
        }
    }

    /// Writes pending entries of the cut. Returns whether all are written.
    pub fn visit(
        &mut self,
        group: &ConsumerGroup,
        record: &mut Handover,
        pace: &mut StepProgress,
        piece: &mut SnapshotPiece,
    ) -> bool {
        if !self.is_listed {
            self.held.write(&mut self.head, piece);
            let (from, to) = (after(self.passed), Bound::Included(self.last));
            let next = self.passed.map_or(Some(StreamId::MIN), StreamId::next);
            let here = next.into_iter().flat_map(|next| group.pending_in(next..=self.last));
            let here = here.map(|(id, pending)| (id, Some(pending)));
            let kept = self.kept.range((from, to)).map(|(id, pending)| (*id, *pending));
            let written = write_list(merge(here, kept), &mut self.passed, pace, piece, |id, pending, piece| {
                record.write(piece, |_, out| {
                    write_pending(out, id, &pending);
                    1
                });
            });
            if !written {
                return false;
            }
            (self.is_listed, self.passed) = (true, None);
            write_length(&mut piece.bytes, self.consumers.len() as u64);
        }
        while !self.consumers.is_empty() {
            if pace.is_over(piece) || !self.visit_consumer(group, record, pace, piece) {
                return false;
            }
        }
        self.visit_released(group, record, pace, piece)
    }

    /// Writes the released entries of the cut. Returns whether all are written.
    fn visit_released(
        &mut self,
        group: &ConsumerGroup,
        record: &mut Handover,
        pace: &mut StepProgress,
        piece: &mut SnapshotPiece,
    ) -> bool {
        self.held.write(&mut self.released_head, piece);
        loop {
            let lists = [&group.released().by_turn, &self.kept_turns];
            let firsts = lists.into_iter().filter_map(|list| list.range(self.turns.clone()).next());
            let Some((turn, id)) = firsts.min() else { return true };
            if pace.is_over(piece) {
                return false;
            }
            record.write(piece, |_, out| {
                out.extend_from_slice(&id.to_bytes());
                1
            });
            self.turns.start = turn + 1;
            pace.look(size_of::<StreamId>());
        }
    }

    /// Writes what the next consumer held; whether all of it is written, and the one after it is the next.
    fn visit_consumer(
        &mut self,
        group: &ConsumerGroup,
        record: &mut Handover,
        pace: &mut StepProgress,
        piece: &mut SnapshotPiece,
    ) -> bool {
        let Some((id, front)) = self.consumers.front_mut() else { return true };
        let id = *id;
        pace.look(front.len());
        self.held.write(front, piece);
        let held = group.find_consumer(id).map(StreamConsumer::pending);
        let unseen = (after(self.passed), Bound::Included(self.last));
        let here = held.into_iter().flat_map(|held| held.range(unseen));
        let here = here.map(|entry| (*entry, (!self.kept.contains_key(entry)).then_some(())));
        let from = self.passed.map_or(Bound::Included((id, StreamId::MIN)), |passed| Bound::Excluded((id, passed)));
        let kept = self.kept_by.range((from, Bound::Included((id, StreamId::MAX))));
        let kept = kept.map(|(_, entry)| (*entry, Some(())));
        let written = write_list(merge(here, kept), &mut self.passed, pace, piece, |entry, (), piece| {
            record.write(piece, |_, out| {
                out.extend_from_slice(&entry.to_bytes());
                1
            });
        });
        if written {
            self.consumers.pop_front();
            self.passed = None;
        }
        written
    }
}

/// Merges both by id. The kept entry wins if an id is in both.
fn merge<T>(
    here: impl Iterator<Item = (StreamId, T)>,
    kept: impl Iterator<Item = (StreamId, T)>,
) -> impl Iterator<Item = (StreamId, T)> {
    let (mut here, mut kept) = (here.peekable(), kept.peekable());
    std::iter::from_fn(move || match (here.peek(), kept.peek()) {
        (Some((at, _)), Some((kept_at, _))) if at == kept_at => {
            here.next();
            kept.next()
        }
        (Some((at, _)), Some((kept_at, _))) if at > kept_at => kept.next(),
        (Some(_), _) => here.next(),
        (None, _) => kept.next(),
    })
}

/// Writes what a list has, as far as the step goes; whether that is all of it.
fn write_list<T>(
    mut list: impl Iterator<Item = (StreamId, Option<T>)>,
    passed: &mut Option<StreamId>,
    pace: &mut StepProgress,
    piece: &mut SnapshotPiece,
    mut write: impl FnMut(StreamId, T, &mut SnapshotPiece),
) -> bool {
    loop {
        if pace.is_over(piece) {
            return false;
        }
        let Some((id, there)) = list.next() else { return true };
        if let Some(there) = there {
            write(id, there, piece);
        }
        *passed = Some(id);
        pace.look(size_of::<PendingEntry>());
    }
}

impl Groups {
    /// A snapshot begins with them; `front` stands before them.
    pub(super) fn begin_handover(&mut self, plan: &Arc<SnapshotPlan>, mut front: Vec<u8>, form: StreamForm) {
        write_length(&mut front, self.len() as u64);
        let mut left = VecDeque::with_capacity(self.len());
        for (name, group) in self.by_name.iter_mut() {
            group.unsaved = HandoverSlot::of(PendingHandover::of(group, name, form, plan));
            left.push_back(name.clone());
        }
        let held = SnapshotMemory::new(plan, front.len() + left.iter().map(|name| name.len()).sum::<usize>());
        self.unsaved = HandoverSlot::of(GroupsHandover { front, left, gone: BTreeMap::new(), held });
    }

    /// The snapshot was given up.
    pub(super) fn end_handover(&mut self) {
        self.unsaved.take();
        self.by_name.values_mut().for_each(|group| drop(group.unsaved.take()));
    }

    /// A group was removed: it is kept if a snapshot has not seen all of it.
    pub(super) fn keep(&mut self, name: &[u8], group: ConsumerGroup) {
        if group.unsaved.is_some()
            && let Some(unsaved) = &mut *self.unsaved
            && !unsaved.held.is_cancelled()
        {
            unsaved.held.keep(group.bytes());
            unsaved.gone.insert(name.into(), group);
        }
    }

    /// Writes them; whether all of them are written.
    pub(super) fn visit(&mut self, record: &mut Handover, pace: &mut StepProgress, piece: &mut SnapshotPiece) -> bool {
        let Some(unsaved) = &mut *self.unsaved else { return true };
        let GroupsHandover { front, left, gone, held } = &mut **unsaved;
        held.write(front, piece);
        while let Some(name) = left.front() {
            let group = match gone.get_mut(name) {
                Some(group) => Some(group),
                None => self.by_name.get_mut(name),
            };
            if pace.is_over(piece) || !group.is_none_or(|group| group.visit(record, pace, piece)) {
                return false;
            }
            if let Some(group) = gone.remove(name) {
                held.release(group.bytes());
            }
            held.release(name.len());
            left.pop_front();
        }
        self.unsaved.take();
        true
    }
}
