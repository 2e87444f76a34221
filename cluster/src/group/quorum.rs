//! The primary's count of acknowledgements.
//!
//! Members acknowledge offsets of the change stream. Replies wait for positions of this node's append-only file.
//! [`Checkpoints`] translate between the two.

use super::map::copies_needed;
use super::names::{Members, NodeId};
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

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    synced_offset: u64,
    round: u64,
}

/// The acknowledgements of one epoch.
#[derive(Debug)]
pub struct Quorum {
    /// The members besides the primary.
    others: BTreeMap<NodeId, Progress>,
    /// Every member takes the place of a majority.
    is_unanimous: bool,
    checkpoints: Checkpoints,
    /// The end of the epoch's first record. Nothing is committed before that record is: an election prefers the later epoch,
    /// so a write of an earlier one is not safe merely because a majority has it.
    first_offset: u64,
    own_position: u64,
    committed_offset: Option<u64>,
    committed_position: Option<u64>,
}

impl Quorum {
    /// An epoch whose first record ends at `offset` of the stream and at `position` of the primary's file.
    #[must_use]
    pub fn new(primary: NodeId, members: &Members, offset: u64, position: u64) -> Self {
        let mut checkpoints = Checkpoints::default();
        checkpoints.push(offset, position);
        Self {
            others: members.iter().filter(|node| **node != primary).map(|node| (*node, Progress::default())).collect(),
            checkpoints,
            is_unanimous: false,
            first_offset: offset,
            own_position: 0,
            committed_offset: None,
            committed_position: None,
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

    /// Notes a place up to which the stream is being sent.
    pub fn note_sent(&mut self, offset: u64, position: u64) {
        self.checkpoints.push(offset, position);
    }

    /// The primary's own file is synced up to `position`.
    pub fn note_own_sync(&mut self, position: u64) {
        self.own_position = self.own_position.max(position);
        self.count();
    }

    /// A node has synced up to `offset`, and still followed this epoch after it had received `round`.
    pub fn note_ack(&mut self, node: NodeId, offset: u64, round: u64) {
        if let Some(progress) = self.others.get_mut(&node) {
            progress.synced_offset = progress.synced_offset.max(offset);
            progress.round = progress.round.max(round);
            self.count();
        }
    }

    /// The highest value that a majority has reached.
    fn of_majority(&self, own: u64, of: impl Fn(&Progress) -> u64) -> u64 {
        let values = || self.others.values().map(&of).chain([own]);
        let members = self.others.len() + 1;
        let needed = copies_needed(members, self.is_unanimous);
        values().filter(|value| values().filter(|other| other >= value).count() >= needed).max().unwrap_or(0)
    }

    /// The position that is committed once `offset` is.
    #[must_use]
    pub fn position_within(&self, offset: u64) -> u64 {
        self.checkpoints.position_within(offset).unwrap_or(0)
    }

    /// The position that a majority has if the primary has synced up to `own`.
    fn position_of_majority(&self, own: u64) -> u64 {
        self.of_majority(own, |progress| self.position_within(progress.synced_offset))
    }

    /// Up to this position, a commit waits for nothing but the primary's own disk.
    #[must_use]
    pub fn copied_position(&self) -> u64 {
        self.position_of_majority(u64::MAX)
    }

    fn count(&mut self) {
        let own_offset = self.checkpoints.offset_within(self.own_position).unwrap_or(0);
        let offset = self.of_majority(own_offset, |progress| progress.synced_offset);
        let position = self.position_of_majority(self.own_position);
        if offset >= self.first_offset {
            self.committed_offset = self.committed_offset.max(Some(offset));
            self.committed_position = self.committed_position.max(Some(position));
            self.checkpoints.forget_before(offset);
        }
    }

    /// The offset that a majority has synced. `None` until that includes the epoch's first record.
    #[must_use]
    pub fn committed_offset(&self) -> Option<u64> {
        self.committed_offset
    }

    /// The same as a position of the primary's file.
    #[must_use]
    pub fn committed_position(&self) -> Option<u64> {
        self.committed_position
    }

    /// The last round that a majority has answered. The primary itself answers every round up to `asked`.
    #[must_use]
    pub fn confirmed_round(&self, asked: u64) -> Option<u64> {
        let may_read = self.committed_offset.is_some();
        may_read.then(|| self.of_majority(asked, |progress| progress.round))
    }

    /// The offset that a member has synced.
    #[must_use]
    pub fn synced_by(&self, node: NodeId) -> Option<u64> {
        self.others.get(&node).map(|progress| progress.synced_offset)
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

    #[test]
    fn a_write_needs_the_disks_of_a_majority() {
        let mut quorum = quorum(3);
        quorum.note_ack(NodeId(2), 120, 0);
        assert_eq!(quorum.committed_position(), None);
        quorum.note_own_sync(1060);
        assert_eq!((quorum.committed_offset(), quorum.committed_position()), (Some(110), Some(1060)));
        quorum.note_ack(NodeId(3), 120, 0);
        assert_eq!((quorum.committed_offset(), quorum.committed_position()), (Some(120), Some(1100)));
    }

    #[test]
    fn nothing_counts_before_the_first_record_or_from_other_nodes() {
        let mut quorum = quorum(3);
        quorum.note_own_sync(1100);
        quorum.note_ack(NodeId(2), 99, 7);
        quorum.note_ack(NodeId(9), 120, 7);
        assert_eq!((quorum.committed_offset(), quorum.confirmed_round(8)), (None, None));
        quorum.note_ack(NodeId(2), 100, 7);
        assert_eq!((quorum.committed_offset(), quorum.confirmed_round(8)), (Some(100), Some(7)));
    }

    #[test]
    fn what_all_members_have_is_copied_before_the_primary_has_synced_it() {
        let mut quorum = quorum(3).unanimous_if(true);
        quorum.note_ack(NodeId(2), 120, 0);
        assert_eq!(quorum.copied_position(), 0);
        quorum.note_ack(NodeId(3), 110, 0);
        assert_eq!((quorum.copied_position(), quorum.committed_position()), (1050, None));
    }

    #[test]
    fn a_single_member_commits_by_its_own_disk() {
        let mut quorum = quorum(1);
        quorum.note_own_sync(5000);
        assert_eq!((quorum.committed_position(), quorum.confirmed_round(3)), (Some(5000), Some(3)));
    }
}
