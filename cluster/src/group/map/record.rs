//! One group in the map: its nodes, its primary, and its slots.
//!
//! ```text
//!           Elect              Appoint             Activate
//! reign ───────────> election ─────────> reign ────────────> active reign
//!                                          ^  Reconfigure        │
//!                                          └─────────────────────┘
//! ```

use super::majority_of;
use crate::group::names::{GroupId, LogEnd, Members, NodeId};
use crate::ownership::OpenSlot;
use simurgh_protocol::{HashSlot, SlotSet};
use std::collections::BTreeMap;

/// The most nodes of a group.
pub(in crate::group) const GROUP_NODES_MAX: usize = 16;

/// One epoch with a primary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reign {
    /// Its number.
    pub epoch: u64,
    /// The node that takes writes.
    pub primary: NodeId,
    /// The run of that node's process. After a crash, members may hold bytes that the primary's own file has lost.
    pub run: u64,
    /// The nodes whose copies count, with the primary.
    pub members: Members,
    /// The epoch has committed its first record, and with it everything before.
    pub is_active: bool,
    /// A commit needs every member, so that any one of them can take over.
    pub is_unanimous: bool,
}

/// How many of the `members` a commit needs.
#[must_use]
pub fn copies_needed(members: usize, is_unanimous: bool) -> usize {
    if is_unanimous { members } else { majority_of(members) }
}

/// The search for a new primary. A node that has applied it obeys no earlier primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Election {
    /// The epoch that the winner will lead.
    pub epoch: u64,
    /// The target of a switchover, which wins among equal logs.
    pub preferred: Option<NodeId>,
}

/// The agreed state of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupRecord {
    /// Its nodes.
    pub nodes: Members,
    /// The newest reign. It is over if there is an election.
    pub reign: Option<Reign>,
    /// The open election.
    pub election: Option<Election>,
    /// Each set of members since the last active reign, oldest first. A write may be committed under any of them.
    pub member_sets: Vec<Members>,
    /// All reigns of those sets were unanimous.
    pub are_sets_unanimous: bool,
    /// The slots that it owns.
    pub slots: SlotSet,
    /// The slots whose keys it must delete before it may use them again.
    pub leftovers: SlotSet,
    /// Its slots that move key by key.
    pub open: BTreeMap<HashSlot, OpenSlot<GroupId>>,
    /// A copy that ends before this lacks keys of slots that have arrived.
    pub arrived: LogEnd,
}

pub(super) fn are_valid(members: &Members) -> bool {
    (1..=2 * GROUP_NODES_MAX).contains(&members.len())
}

impl GroupRecord {
    /// A group whose first primary is elected among `holders`.
    pub(in crate::group) fn electing(nodes: Members, holders: Members, election: Election, slots: SlotSet) -> Self {
        Self { nodes, election: Some(election), member_sets: vec![holders], slots, ..Self::default() }
    }

    /// A group of one node, which is its primary at once.
    pub(in crate::group) fn led_by(primary: NodeId, run: u64, epoch: u64, slots: SlotSet) -> Self {
        let mut group = Self { nodes: [primary].into(), slots, ..Self::default() };
        group.begin_reign(Reign {
            epoch,
            primary,
            run,
            members: [primary].into(),
            is_active: false,
            is_unanimous: false,
        });
        group
    }

    pub(super) fn is_valid(&self) -> bool {
        (1..=GROUP_NODES_MAX).contains(&self.nodes.len())
            && !self.member_sets.is_empty()
            && self.member_sets.iter().chain(self.reign.iter().map(|reign| &reign.members)).all(are_valid)
    }

    /// The newest epoch. No two groups of a cluster have the same.
    #[must_use]
    pub fn epoch(&self) -> u64 {
        self.election.map(|election| election.epoch).or(self.reign.as_ref().map(|reign| reign.epoch)).unwrap_or(0)
    }

    /// The reign, unless an election has ended it.
    #[must_use]
    pub fn current_reign(&self) -> Option<&Reign> {
        self.reign.as_ref().filter(|_| self.election.is_none())
    }

    /// The node that clients take for the primary: the newest one, until its successor is appointed.
    #[must_use]
    pub fn shown_primary(&self) -> Option<NodeId> {
        let known = [self.reign.as_ref().map(|reign| reign.primary), self.election.and_then(|it| it.preferred)];
        known.into_iter().flatten().find(|node| self.nodes.contains(node)).or(self.nodes.first().copied())
    }

    /// Whether an election may still need the node's copy.
    pub(super) fn counts_on(&self, node: NodeId) -> bool {
        self.member_sets.iter().any(|members| members.contains(&node))
    }

    pub(super) fn begin_reign(&mut self, reign: Reign) {
        self.member_sets.retain(|members| *members != reign.members);
        self.member_sets.push(reign.members.clone());
        self.are_sets_unanimous &= reign.is_unanimous;
        self.election = None;
        self.reign = Some(reign);
    }
}
