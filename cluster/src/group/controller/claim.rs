//! What follows a forced election. The longest log wins it, so the node that has asked may still lack the role.

use super::local::LocalNode;
use crate::group::condition::SWITCHOVER_TIMEOUTS;
use crate::group::names::GroupId;

/// This node's claim to the role, from the opening of its election until it has asked the winner to hand over.
pub(super) struct Claim {
    group: GroupId,
    /// The epoch of the election.
    epoch: u64,
    /// When another node has won, or when this node last received a part of a full sync from it.
    waiting_since_ms: Option<u64>,
    /// When the winner was first able to hand over.
    asked_ms: Option<u64>,
}

pub(super) enum ClaimStep {
    Wait,
    AskForHandover,
    /// The winner has not become able to hand over to this node.
    GiveUp,
    End,
}

impl Claim {
    /// `None` unless an election is open that prefers some node, and this one has data.
    pub fn of_open_election(local: &LocalNode) -> Option<Self> {
        let election = local.membership.record()?.election;
        let election = election.filter(|it| it.preferred.is_some() && !local.settings.is_arbiter)?;
        Some(Self { group: local.membership.group()?, epoch: election.epoch, waiting_since_ms: None, asked_ms: None })
    }

    pub fn step(&mut self, local: &LocalNode) -> ClaimStep {
        let group = local.membership.record().filter(|_| local.membership.group() == Some(self.group));
        let Some(group) = group else { return ClaimStep::End };
        if group.election.is_some_and(|election| election.epoch == self.epoch) {
            return ClaimStep::Wait;
        }
        let Some(reign) = group.current_reign().filter(|reign| reign.primary != local.id()) else {
            return ClaimStep::End;
        };
        if is_syncing(local, reign.epoch) {
            self.waiting_since_ms = Some(local.now_ms);
        }
        let timeout_ms = local.settings.rules.timeout_ms;
        if local.now_ms - *self.waiting_since_ms.get_or_insert(local.now_ms) >= SWITCHOVER_TIMEOUTS * timeout_ms {
            ClaimStep::GiveUp
        } else if !reign.is_active || !reign.members.contains(&local.id()) {
            ClaimStep::Wait
        } else if local.now_ms - *self.asked_ms.get_or_insert(local.now_ms) < timeout_ms {
            ClaimStep::AskForHandover
        } else {
            // A repeat after the end of the handover would begin another.
            ClaimStep::End
        }
    }
}

/// Whether a sync from the primary of `epoch` makes progress. Its length depends on the data, so no time-out can bound it.
fn is_syncing(local: &LocalNode, epoch: u64) -> bool {
    let patience_ms = local.settings.rules.slow_save_ms();
    local.data.link.is_some_and(|link| link.epoch == epoch && !link.is_up && link.silent_ms < patience_ms)
}
