//! The primary's count of acknowledgements.
//!
//! Members acknowledge offsets of the change stream. Replies wait for positions of this node's append-only file.
//! [`Checkpoints`] translate between the two.
//!
//! One rule counts two things. What a majority has synced is *committed*. What it has written to its files is *replicated*.

use super::map::copies_needed;
use super::names::{Members, NodeId};
use simurgh_protocol::planted;
use std::collections::{BTreeMap, VecDeque};

const CHECKPOINTS_MAX: usize = 4096;

/// Offsets of the stream, each with a position of the file that covers it. Both ascend.
#[derive(Clone, Debug, Default)]
pub struct Checkpoints(VecDeque<(u64, u64)>);

impl Checkpoints {
    /// Notes that the file has the stream up to `offset` once it reaches `position`.
    pub fn push(&mut self, offset: u64, position: u64) {
        let last = self.0.back().copied();
        if last.is_some_and(|(last_offset, _)| last_offset >= offset) {
            return;
        }
        // Without the newest of a full list, replies only wait a little longer.
        self.0.truncate(CHECKPOINTS_MAX - 1);
        self.0.push_back((offset, position.max(last.map_or(0, |(_, position)| position))));
    }

    /// The highest position whose records all lie within `offset`.
    #[must_use]
    pub fn position_within(&self, offset: u64) -> Option<u64> {
        let count = self.0.partition_point(|(other, _)| *other <= offset);
        Some(self.0[count.checked_sub(1)?].1)
    }

    /// The highest offset that `position` covers.
    #[must_use]
    pub fn offset_within(&self, position: u64) -> Option<u64> {
        let count = self.0.partition_point(|(_, other)| *other <= position);
        Some(self.0[count.checked_sub(1)?].0)
    }

    /// The first position above `position`.
    #[must_use]
    pub fn position_after(&self, position: u64) -> Option<u64> {
        self.0.get(self.0.partition_point(|(_, other)| *other <= position)).map(|(_, position)| *position)
    }

    /// Drops the checkpoints before the last one within `offset`.
    pub fn forget_before(&mut self, offset: u64) {
        let count = self.0.partition_point(|(other, _)| *other <= offset);
        self.0.drain(..count.saturating_sub(1));
    }
}

/// The highest of the `values` that `needed` of them reach.
fn reached_by(needed: usize, values: impl Iterator<Item = u64> + Clone) -> u64 {
    values.clone().filter(|value| values.clone().filter(|other| other >= value).count() >= needed).max().unwrap_or(0)
}

/// What a member tells its primary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberAck {
    /// It has synced the stream up to this offset.
    pub synced: u64,
    /// Its file has the stream up to this offset, and it would know if a restart had lost that.
    pub written: u64,
    /// It still followed the epoch after it had received this round.
    pub round: u64,
}

impl MemberAck {
    fn is_ahead_of(self, other: Self) -> bool {
        self.synced > other.synced || self.written > other.written || self.round > other.round
    }
}

/// The count of one kind of acknowledgement.
#[derive(Clone, Debug, Default)]
struct Tally {
    checkpoints: Checkpoints,
    own_position: u64,
    /// The offset and the position that a majority has. `None` until that includes the epoch's first record.
    reached: Option<(u64, u64)>,
}

impl Tally {
    fn position_within(&self, offset: u64) -> u64 {
        self.checkpoints.position_within(offset).unwrap_or(0)
    }

    /// The position that `needed` members have, if the others have these `offsets` and the primary has `own`.
    fn position_of(&self, needed: usize, offsets: impl Iterator<Item = u64> + Clone, own: u64) -> u64 {
        reached_by(needed, offsets.map(|offset| self.position_within(offset)).chain([own]))
    }

    fn count(&mut self, needed: usize, offsets: impl Iterator<Item = u64> + Clone, first_offset: u64) {
        let own_offset = self.checkpoints.offset_within(self.own_position).unwrap_or(0);
        let offset = reached_by(needed, offsets.clone().chain([own_offset]));
        if offset >= first_offset {
            let position = self.position_of(needed, offsets, self.own_position);
            let (earlier_offset, earlier_position) = self.reached.unwrap_or_default();
            self.reached = Some((offset.max(earlier_offset), position.max(earlier_position)));
            self.checkpoints.forget_before(offset);
        }
    }
}

/// The acknowledgements of one epoch.
#[derive(Debug)]
pub struct Quorum {
    /// The members besides the primary.
    others: BTreeMap<NodeId, MemberAck>,
    /// The same, with those first that commits have waited for of late.
    quickest: Vec<NodeId>,
    /// Every member takes the place of a majority.
    is_unanimous: bool,
    /// The end of the epoch's first record. Nothing is committed before that record is: an election prefers the later epoch,
    /// so a write of an earlier one is not safe merely because a majority has it.
    first_offset: u64,
    synced: Tally,
    written: Tally,
}

impl Quorum {
    /// An epoch whose first record ends at `offset` of the stream and at `position` of the primary's file.
    #[must_use]
    pub fn new(primary: NodeId, members: &Members, offset: u64, position: u64) -> Self {
        let mut tally = Tally::default();
        tally.checkpoints.push(offset, position);
        let others: Vec<NodeId> = members.iter().copied().filter(|node| *node != primary).collect();
        Self {
            others: others.iter().map(|node| (*node, MemberAck::default())).collect(),
            quickest: others,
            is_unanimous: false,
            first_offset: offset,
            synced: tally.clone(),
            written: tally,
        }
    }

    /// The same epoch, in which a commit needs every member if it `is_unanimous`.
    #[must_use]
    pub fn unanimous_if(self, is_unanimous: bool) -> Self {
        Self { is_unanimous, ..self }
    }

    /// Whether a commit needs every member.
    #[must_use]
    pub fn is_unanimous(&self) -> bool {
        self.is_unanimous
    }

    /// Whether the primary is the only member.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.others.is_empty()
    }

    fn needed(&self) -> usize {
        copies_needed(self.others.len() + 1, self.is_unanimous)
    }

    /// Notes a place up to which the stream is being sent.
    pub fn note_sent(&mut self, offset: u64, position: u64) {
        self.synced.checkpoints.push(offset, position);
        self.written.checkpoints.push(offset, position);
    }

    /// The primary's own file is `synced` up to one position, and may count as `written` up to another.
    pub fn note_own_file(&mut self, synced: u64, written: u64) {
        self.synced.own_position = self.synced.own_position.max(synced);
        self.written.own_position = self.written.own_position.max(written).max(synced);
        self.count();
    }

    /// Counts what a node has told.
    pub fn note_ack(&mut self, node: NodeId, ack: MemberAck) {
        if let Some(known) = self.others.get_mut(&node) {
            known.synced = known.synced.max(ack.synced);
            known.written = known.written.max(ack.written).max(ack.synced);
            known.round = known.round.max(ack.round);
            self.rank(node);
            self.count();
        }
    }

    /// Whether the other members are enough for a commit, and have been quicker of late. This decides only whom the primary serves first.
    #[must_use]
    pub fn is_spare(&self, node: NodeId) -> bool {
        self.quickest[self.needed() - 1..].contains(&node)
    }

    /// A spare member that is ahead of a needed one takes its place.
    fn rank(&mut self, node: NodeId) {
        let (needed, spare) = self.quickest.split_at_mut(copies_needed(self.others.len() + 1, self.is_unanimous) - 1);
        let Some(own) = spare.iter_mut().find(|spare| **spare == node) else { return };
        if let Some(slower) = needed.iter_mut().find(|other| self.others[&node].is_ahead_of(self.others[*other])) {
            std::mem::swap(own, slower);
        }
    }

    /// The position that is committed once `offset` is.
    #[must_use]
    pub fn position_within(&self, offset: u64) -> u64 {
        self.synced.position_within(offset)
    }

    /// Up to this position, a commit waits for nothing but the primary's own disk.
    #[must_use]
    pub fn copied_position(&self) -> u64 {
        self.synced.position_of(self.needed(), self.others.values().map(|ack| ack.synced), u64::MAX)
    }

    fn count(&mut self) {
        let needed = self.needed();
        self.synced.count(needed, self.others.values().map(|ack| ack.synced), self.first_offset);
        // An election may prefer another epoch until the first record is on the disks.
        if self.synced.reached.is_some() {
            planted!(UnagreedSingleCopy if self.others.len() == 1, let needed = 1);
            self.written.count(needed, self.others.values().map(|ack| ack.written), self.first_offset);
        }
    }

    /// The offset that a majority has synced. `None` until that includes the epoch's first record.
    #[must_use]
    pub fn committed_offset(&self) -> Option<u64> {
        self.synced.reached.map(|(offset, _)| offset)
    }

    /// The same as a position of the primary's file.
    #[must_use]
    pub fn committed_position(&self) -> Option<u64> {
        self.synced.reached.map(|(_, position)| position)
    }

    /// The offset that a majority has written. `None` before the first commit.
    #[must_use]
    pub fn replicated_offset(&self) -> Option<u64> {
        self.written.reached.max(self.synced.reached).map(|(offset, _)| offset)
    }

    /// The same as a position of the primary's file.
    #[must_use]
    pub fn replicated_position(&self) -> Option<u64> {
        self.written.reached.map(|(_, position)| position).max(self.committed_position())
    }

    /// The last round that a majority has answered. The primary itself answers every round up to `asked`.
    #[must_use]
    pub fn confirmed_round(&self, asked: u64) -> Option<u64> {
        let rounds = self.others.values().map(|ack| ack.round).chain([asked]);
        self.synced.reached.map(|_| reached_by(self.needed(), rounds))
    }

    /// The offset that a member has synced.
    #[must_use]
    pub fn synced_by(&self, node: NodeId) -> Option<u64> {
        self.others.get(&node).map(|ack| ack.synced)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first record ends at offset 100 and position 1000. Two writes follow.
    fn quorum(members: u64) -> Quorum {
        let mut quorum = Quorum::new(NodeId(1), &(1..=members).map(NodeId).collect(), 100, 1000);
        quorum.note_sent(110, 1050);
        quorum.note_sent(120, 1100);
        quorum
    }

    fn synced(offset: u64, round: u64) -> MemberAck {
        MemberAck { synced: offset, written: 0, round }
    }

    #[test]
    fn what_a_majority_has_written_is_replicated_once_the_first_record_is_committed() {
        let mut quorum = quorum(3);
        quorum.note_own_file(1000, 1050);
        quorum.note_ack(NodeId(2), MemberAck { synced: 0, written: 120, round: 0 });
        assert_eq!(quorum.replicated_position(), None);
        quorum.note_ack(NodeId(2), synced(100, 0));
        assert_eq!((quorum.replicated_offset(), quorum.replicated_position()), (Some(110), Some(1050)));
        assert_eq!(quorum.committed_position(), Some(1000));
    }

    #[test]
    fn writes_are_replicated_however_many_wait_for_a_sync() {
        let mut quorum = quorum(2);
        quorum.note_own_file(1000, u64::MAX);
        for offset in 121..2 * CHECKPOINTS_MAX as u64 {
            quorum.note_sent(offset, 10 * offset);
            quorum.note_ack(NodeId(2), MemberAck { synced: 100, written: offset - 1, round: 0 });
            assert_eq!(quorum.replicated_offset(), Some(offset - 1));
        }
    }

    #[test]
    fn a_member_is_spare_until_it_is_ahead_of_a_needed_one() {
        let spares = |quorum: &Quorum| Vec::from_iter((1..=9).filter(|node| quorum.is_spare(NodeId(*node))));
        assert!(spares(&quorum(2)).is_empty() && spares(&quorum(3).unanimous_if(true)).is_empty());
        let mut quorum = quorum(5);
        quorum.note_ack(NodeId(2), synced(110, 0));
        quorum.note_ack(NodeId(3), synced(110, 0));
        quorum.note_ack(NodeId(4), synced(110, 0));
        assert_eq!(spares(&quorum), [4, 5]);
        quorum.note_ack(NodeId(2), synced(110, 1));
        quorum.note_ack(NodeId(5), synced(110, 1));
        assert_eq!(spares(&quorum), [3, 4]);
    }

    #[test]
    fn a_write_needs_the_disks_of_a_majority() {
        let mut quorum = quorum(3);
        quorum.note_ack(NodeId(2), synced(120, 0));
        assert_eq!(quorum.committed_position(), None);
        quorum.note_own_file(1060, 0);
        assert_eq!((quorum.committed_offset(), quorum.committed_position()), (Some(110), Some(1060)));
        quorum.note_ack(NodeId(3), synced(120, 0));
        assert_eq!((quorum.committed_offset(), quorum.committed_position()), (Some(120), Some(1100)));
    }

    #[test]
    fn nothing_counts_before_the_first_record_or_from_other_nodes() {
        let mut quorum = quorum(3);
        quorum.note_own_file(1100, 0);
        quorum.note_ack(NodeId(2), synced(99, 7));
        quorum.note_ack(NodeId(9), synced(120, 7));
        assert_eq!((quorum.committed_offset(), quorum.confirmed_round(8)), (None, None));
        quorum.note_ack(NodeId(2), synced(100, 7));
        assert_eq!((quorum.committed_offset(), quorum.confirmed_round(8)), (Some(100), Some(7)));
    }

    #[test]
    fn what_all_members_have_is_copied_before_the_primary_has_synced_it() {
        let mut quorum = quorum(3).unanimous_if(true);
        quorum.note_ack(NodeId(2), synced(120, 0));
        assert_eq!(quorum.copied_position(), 0);
        quorum.note_ack(NodeId(3), synced(110, 0));
        assert_eq!((quorum.copied_position(), quorum.committed_position()), (1050, None));
    }

    #[test]
    fn a_single_member_commits_by_its_own_disk() {
        let mut quorum = quorum(1);
        quorum.note_own_file(5000, 0);
        assert_eq!((quorum.committed_position(), quorum.confirmed_round(3)), (Some(5000), Some(3)));
    }
}
