//! This node's verdict on itself: what its data reports, and on a primary what the members report about their links.

use super::Duty;
use super::local::LocalNode;
use crate::group::condition::{Hindrance, stall_ms};
use crate::group::map::majority_of;
use crate::group::message::Beacon;
use crate::group::names::{Members, NodeId};
use std::collections::BTreeMap;

/// A node counts as unsteady for so many timeouts after its disk has refused a write.
const UNSTEADY_TIMEOUTS: u64 = 60;

#[derive(Debug, Default)]
pub(super) struct Fitness {
    hindrance: Option<Hindrance>,
    /// When the hindrance was first seen.
    since_ms: u64,
    /// The other nodes of the group whose disks have lately refused a write, and when they last said so.
    unsteady: BTreeMap<NodeId, u64>,
    /// When another primary has last been busy with a script.
    script_seen_ms: Option<u64>,
}

impl Fitness {
    pub fn hindrance(&self) -> Option<Hindrance> {
        self.hindrance
    }

    pub fn since_ms(&self) -> u64 {
        self.since_ms
    }

    pub fn is_unsteady(&self, node: NodeId) -> bool {
        self.unsteady.contains_key(&node)
    }

    pub fn judge(&mut self, local: &LocalNode, duty: Duty) {
        self.note_unsteady(local);
        let hindrance = local.data.hindrance.or_else(|| match duty {
            Duty::Lead { epoch, members, .. } => self.judge_links(local, epoch, &members),
            // Until a link works again, an election of this node would end as the last one did.
            Duty::Idle | Duty::Promise { .. } | Duty::Follow { .. } => {
                let has_link = local.data.link.is_some_and(|link| link.is_up);
                let earlier = self.hindrance.filter(|earlier| *earlier == Hindrance::Unreachable && !has_link);
                let is_in_vain = matches!(duty, Duty::Promise { .. }) && would_be_cut_off(local);
                is_in_vain.then_some(Hindrance::NoQuorum).or(earlier)
            }
        });
        if hindrance != self.hindrance {
            self.hindrance = hindrance;
            self.since_ms = local.now_ms;
        }
    }

    fn note_unsteady(&mut self, local: &LocalNode) {
        let refusal_of = |node: &NodeId| {
            let peer = local.peers.heard.get(node)?;
            peer.beacon.hindrance()?.is_refusal_of_disk().then_some((*node, peer.heard_ms))
        };
        let refusals: Vec<_> =
            local.membership.record().iter().flat_map(|group| &group.nodes).filter_map(refusal_of).collect();
        self.unsteady.extend(refusals);
        let earliest_ms = local.now_ms.saturating_sub(UNSTEADY_TIMEOUTS * local.settings.rules.timeout_ms);
        self.unsteady.retain(|_, heard_ms| *heard_ms >= earliest_ms);
        let primary = local.membership.reign().ok().and_then(|reign| local.peers.heard.get(&reign.primary));
        let busy = primary.filter(|peer| peer.beacon.hindrance() == Some(Hindrance::Script));
        self.script_seen_ms = self.script_seen_ms.max(busy.map(|peer| peer.heard_ms));
    }

    fn judge_links(&self, local: &LocalNode, epoch: u64, members: &Members) -> Option<Hindrance> {
        let stall_ms = stall_ms(local.settings.rules.timeout_ms);
        let beacon_of = |node: &NodeId| {
            let is_heard = local.peers.silent_ms(*node, local.now_ms) <= stall_ms;
            local.peers.heard.get(node).filter(|_| is_heard).map(|peer| &peer.beacon)
        };
        let sound: Vec<&Beacon> = members.iter().filter_map(beacon_of).filter(|beacon| beacon.can_copy()).collect();
        let link_of = |beacon: &Beacon| beacon.link.filter(|link| link.epoch == epoch);
        // A member that learns of an election first reports no link. If that cleared the verdict, this node would win again.
        let was_reachable = self.hindrance != Some(Hindrance::Unreachable);
        let hears = |beacon: &Beacon| {
            beacon.condition.is_applying || link_of(beacon).map_or(was_reachable, |link| link.silent_ms <= stall_ms)
        };
        let acknowledges = |beacon: &Beacon| link_of(beacon).is_none_or(|link| link.stalled_ms <= stall_ms);

        let needed = majority_of(members.len()) - 1;
        // Replacing an asynchronous primary would lose all that its members have missed.
        let is_asynchronous = local.settings.rules.is_asynchronous;
        if !local.data.is_applying
            && !is_asynchronous
            && sound.len() >= needed
            && sound.iter().filter(|beacon| hears(beacon)).count() < needed
        {
            return Some(Hindrance::Unreachable);
        }
        // The first request that needs a silent member ends its membership.
        let is_at_ease = local.settings.rules.is_replicated && local.is_idle() && local.shape().may_go_alone();
        if is_at_ease || (is_asynchronous && !local.data.is_commit_awaited) {
            return None;
        }
        let needed = local.copies_needed(members.len()) - 1;
        let has_stopped = |node: &&NodeId| local.peers.heard.get(node).is_some_and(|peer| peer.beacon.is_stopping);
        let excused = if local.is_idle() { members.iter().filter(has_stopped).count() } else { 0 };
        let counts =
            |beacon: &Beacon| acknowledges(beacon) && (!is_asynchronous || local.data.is_applying || hears(beacon));
        (sound.iter().filter(|beacon| counts(beacon)).count() + excused < needed).then_some(Hindrance::NoQuorum)
    }

    pub fn reason_to_hand_over(&self, local: &LocalNode) -> Option<Hindrance> {
        let rules = local.settings.rules;
        let known_ms = local.now_ms - self.since_ms;
        let is_recent = |seen_ms: u64| seen_ms + UNSTEADY_TIMEOUTS * rules.timeout_ms >= self.since_ms;
        self.hindrance.filter(|hindrance| match hindrance {
            Hindrance::LogFails | Hindrance::SnapshotFails | Hindrance::Stopping => true,
            // The members' disks may hang too, and they need a moment to say so.
            Hindrance::LogHangs if rules.is_replicated && known_ms < rules.timeout_ms => false,
            Hindrance::LogHangs => rules.sync_ms() + known_ms >= rules.give_up_ms(),
            Hindrance::Script => {
                stall_ms(rules.timeout_ms) + known_ms >= rules.script_ms(self.script_seen_ms.is_some_and(is_recent))
            }
            Hindrance::Loading | Hindrance::Unreachable | Hindrance::NoQuorum => false,
        })
    }
}

/// Whether this node would resign again if it won the open election.
fn would_be_cut_off(local: &LocalNode) -> bool {
    let rules = local.settings.rules;
    let mut sets = local.membership.record().into_iter().flat_map(|group| &group.member_sets);
    let members = sets.rfind(|members| members.contains(&local.id()));
    !rules.is_asynchronous && members.is_some_and(|members| !local.hears_enough(members, stall_ms(rules.timeout_ms)))
}
