//! This node's verdict on itself: what its data reports, and on a primary what the members report about their links.

use super::{Duty, GroupController};
use crate::group::condition::{Hindrance, stall_ms};
use crate::group::map::majority_of;
use crate::group::message::Beacon;
use crate::group::names::{Members, NodeId};
use std::collections::BTreeMap;

/// A node counts as unsteady for so many timeouts after its disk has refused a write.
const UNSTEADY_TIMEOUTS: u64 = 60;

#[derive(Debug, Default)]
pub(super) struct Fitness {
    pub hindrance: Option<Hindrance>,
    /// When the hindrance was first seen.
    pub since_ms: u64,
    /// The other nodes of the group whose disks have lately refused a write, and when they last said so.
    unsteady: BTreeMap<NodeId, u64>,
}

impl Fitness {
    pub fn is_unsteady(&self, node: NodeId) -> bool {
        self.unsteady.contains_key(&node)
    }
}

impl GroupController {
    pub(super) fn judge_fitness(&mut self) {
        self.note_unsteady();
        let hindrance = self.data.hindrance.or_else(|| match self.duty() {
            Duty::Lead { epoch, members, .. } => self.judge_links(epoch, &members),
            // Until a link works again, an election of this node would end as the last one did.
            Duty::Idle | Duty::Promise { .. } | Duty::Follow { .. } => {
                let has_link = self.data.link.is_some_and(|link| link.is_up);
                self.fitness.hindrance.filter(|earlier| *earlier == Hindrance::Unreachable && !has_link)
            }
        });
        if hindrance != self.fitness.hindrance {
            self.fitness.hindrance = hindrance;
            self.fitness.since_ms = self.now_ms;
        }
    }

    /// Whether the group may keep a member that has stopped, because that member lacks nothing and nobody waits for it.
    pub(super) fn is_idle(&self) -> bool {
        self.settings.may_lead_alone && self.keeps_ids() && self.data.is_idle
    }

    fn note_unsteady(&mut self) {
        let refusal_of = |node: &NodeId| {
            let peer = self.peers.heard.get(node)?;
            peer.beacon.hindrance()?.is_refusal_of_disk().then_some((*node, peer.heard_ms))
        };
        let refusals: Vec<_> = self.record().iter().flat_map(|group| &group.nodes).filter_map(refusal_of).collect();
        self.fitness.unsteady.extend(refusals);
        let earliest_ms = self.now_ms.saturating_sub(UNSTEADY_TIMEOUTS * self.settings.timeout_ms);
        self.fitness.unsteady.retain(|_, heard_ms| *heard_ms >= earliest_ms);
    }

    fn judge_links(&self, epoch: u64, members: &Members) -> Option<Hindrance> {
        let stall_ms = stall_ms(self.settings.timeout_ms);
        let beacon_of = |node: &NodeId| {
            let is_heard = self.peers.silent_ms(*node, self.now_ms) <= stall_ms;
            self.peers.heard.get(node).filter(|_| is_heard).map(|peer| &peer.beacon)
        };
        let sound: Vec<&Beacon> = members.iter().filter_map(beacon_of).filter(|beacon| beacon.can_copy()).collect();
        let link_of = |beacon: &Beacon| beacon.link.filter(|link| link.epoch == epoch);
        // A member that learns of an election first reports no link. If that cleared the verdict, this node would win again.
        let was_reachable = self.fitness.hindrance != Some(Hindrance::Unreachable);
        let hears = |beacon: &Beacon| {
            beacon.condition.is_applying || link_of(beacon).map_or(was_reachable, |link| link.silent_ms <= stall_ms)
        };
        let acknowledges = |beacon: &Beacon| link_of(beacon).is_none_or(|link| link.stalled_ms <= stall_ms);

        let needed = majority_of(members.len()) - 1;
        if !self.data.is_applying
            && sound.len() >= needed
            && sound.iter().filter(|beacon| hears(beacon)).count() < needed
        {
            return Some(Hindrance::Unreachable);
        }
        let has_stopped = |node: &&NodeId| self.peers.heard.get(node).is_some_and(|peer| peer.beacon.is_stopping);
        let excused = if self.is_idle() { members.iter().filter(has_stopped).count() } else { 0 };
        (sound.iter().filter(|beacon| acknowledges(beacon)).count() + excused < needed).then_some(Hindrance::NoQuorum)
    }
}
