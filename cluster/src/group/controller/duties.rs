//! What the node's data must do. That follows from the map, and from what the node has promised or given up.

use super::fitness::Fitness;
use super::local::LocalNode;
use super::membership::Membership;
use super::outbox::Outbox;
use super::{Assignment, Duty, GroupAction};
use crate::group::condition::{HANDOVER_TIMEOUTS, Hindrance};
use crate::group::map::{Reign, majority_of};
use crate::group::message::Message;
use crate::group::names::{LogEnd, LogPlace, Members, NodeAddress, NodeId};
use crate::group::peers::Peer;
use simurgh_protocol::config::GroupDurability;

/// A switchover on the primary.
#[derive(Clone, Copy, Debug)]
struct Handover {
    epoch: u64,
    successor: NodeId,
    /// The election may begin.
    is_ready: bool,
    until_ms: u64,
}

#[derive(Default)]
pub(super) struct Duties {
    /// An election, and where the log stood still for it.
    promise: Option<(u64, LogEnd)>,
    /// The epoch that this node has given up.
    resigned: Option<u64>,
    handover: Option<Handover>,
    /// The node may not take over, and no operator has chosen it. If it wins by its log, it passes its writes and the role on.
    is_caretaker: bool,
    /// What the actor was told last.
    assignment: Option<Assignment>,
}

impl Duties {
    /// What the map asks of this node's data.
    pub fn duty(&self, local: &LocalNode) -> Duty {
        let id = local.id();
        let takes_part = local.run.is_vetted()
            && !local.run.is_loading()
            && !local.membership.is_removed()
            && !local.settings.is_arbiter
            && !local.lacks_cluster_mode();
        let Some((map, group)) = local.map().zip(local.membership.record()).filter(|_| takes_part) else {
            return Duty::Idle;
        };
        match (group.election, &group.reign) {
            (Some(election), _) => Duty::Promise { epoch: election.epoch },
            (None, Some(reign)) if reign.primary == id => {
                let is_same_run = reign.run == local.run.id();
                if !is_same_run || self.resigned == Some(reign.epoch) {
                    return Duty::Idle;
                }
                let successor = self.handover.filter(|handover| handover.epoch == reign.epoch).map(|it| it.successor);
                Duty::Lead {
                    epoch: reign.epoch,
                    members: reign.members.clone(),
                    is_unanimous: reign.is_unanimous,
                    successor,
                }
            }
            (None, Some(reign)) => map
                .nodes
                .get(&reign.primary)
                .filter(|entry| group.nodes.contains(&reign.primary) && !local.relocation.shuns(&entry.address))
                .map_or(Duty::Idle, |entry| Duty::Follow { epoch: reign.epoch, primary: entry.address.for_clients() }),
            (None, None) => Duty::Idle,
        }
    }

    /// Tells the actor its assignment if that has changed. The node `has_claim` if a client has forced it to take the role.
    pub fn assign(&mut self, local: &LocalNode, has_claim: bool, outbox: &mut Outbox) {
        if let Some(group) = local.membership.record() {
            let is_primary = group.reign.as_ref().is_none_or(|reign| reign.primary == local.id());
            let is_chosen = group.election.is_some_and(|election| has_claim || election.preferred == Some(local.id()));
            let would_take_over = group.election.is_some() && !is_primary;
            let is_unwanted = local.is_barred() || local.data.priority == 0;
            self.is_caretaker = is_unwanted && !is_chosen && (would_take_over || (is_primary && self.is_caretaker));
        }
        let assignment = Assignment { group: local.membership.group(), node: local.id(), duty: self.duty(local) };
        if self.assignment.as_ref() != Some(&assignment) {
            self.assignment = Some(assignment.clone());
            outbox.push(GroupAction::Assign(assignment));
        }
    }

    pub fn is_caretaker(&self) -> bool {
        self.is_caretaker
    }

    pub fn forget_assignment(&mut self) {
        self.assignment = None;
    }

    /// A promise or a resignation holds only for one id in one cluster.
    pub fn forget_epochs(&mut self) {
        self.promise = None;
        self.resigned = None;
        self.handover = None;
    }

    /// Ends the node's duty in a group that it has left. Otherwise a primary would serve the slots of its new group for a moment.
    pub fn leave_former_group(&mut self, membership: &Membership, outbox: &mut Outbox) {
        let group = membership.group();
        let has_left = |it: &&mut Assignment| group.is_some() && it.group != group && it.duty != Duty::Idle;
        if let Some(former) = self.assignment.as_mut().filter(has_left) {
            former.duty = Duty::Idle;
            outbox.push(GroupAction::Assign(former.clone()));
        }
    }

    /// Resigns if the node leads, and returns the idle assignment.
    pub fn stand_aside(&mut self, local: &LocalNode) -> Assignment {
        if let Duty::Lead { epoch, .. } = self.duty(local) {
            self.resigned = Some(epoch);
        }
        let idle = Assignment { group: local.membership.group(), node: local.id(), duty: Duty::Idle };
        self.assignment.insert(idle).clone()
    }

    /// A member that could not apply the stream has lost its place in it. It promises nothing, because its log would rank below
    /// the writes that it has acknowledged.
    pub fn note_settled(&mut self, local: &LocalNode, epoch: u64, place: Option<LogPlace>) {
        let end = local.end_of(place);
        if end >= local.synced_end() && self.promise.is_none_or(|(promised, _)| promised < epoch) {
            self.promise = Some((epoch, end));
        }
    }

    /// For the beacon: the promise in the present election.
    pub fn promise(&self, local: &LocalNode, duty: &Duty) -> Option<(u64, LogEnd)> {
        self.promise.filter(|(epoch, _)| *duty == Duty::Promise { epoch: *epoch } && !local.run.is_stopping())
    }

    /// For the beacon: the epoch that this node gives up, and its successor if it has one.
    pub fn resignation(&self, local: &LocalNode, duty: &Duty) -> Option<(u64, Option<NodeId>)> {
        if let Some(handover) = self.handover.filter(|handover| handover.is_ready) {
            return Some((handover.epoch, Some(handover.successor)));
        }
        let stops_leading = local.run.is_stopping() && matches!(duty, Duty::Lead { .. });
        let ending = local.membership.record().map(|group| group.epoch()).filter(|_| stops_leading);
        ending.or(self.resigned).map(|epoch| (epoch, None))
    }

    /// Ends a handover or a reign that cannot go on. Returns the epoch if the node still leads, and has no handover.
    pub fn review_reign(&mut self, local: &LocalNode, fitness: &Fitness, outbox: &mut Outbox) -> Option<u64> {
        let Duty::Lead { epoch, members, .. } = self.duty(local) else {
            self.handover = None;
            return None;
        };
        self.handover =
            self.handover.filter(|it| it.epoch == epoch).and_then(|it| continue_handover(local, fitness, it));
        if is_cut_off(local, &members) {
            self.resigned = Some(epoch);
            outbox.warn("This node hears no majority of the members, so it stops being the primary".to_owned());
            return None;
        }
        self.handover.is_none().then_some(epoch)
    }

    pub fn ask_for_handover(&mut self, local: &LocalNode, fitness: &Fitness, outbox: &mut Outbox, successor: NodeId) {
        let Ok(&Reign { epoch, primary, .. }) = local.membership.reign() else { return };
        if primary == local.id() {
            self.begin_handover(local, fitness, outbox, epoch, successor);
        } else {
            outbox.send(local, primary, Message::HandOver { epoch, to: successor });
        }
    }

    pub fn begin_handover(
        &mut self,
        local: &LocalNode,
        fitness: &Fitness,
        outbox: &mut Outbox,
        epoch: u64,
        successor: NodeId,
    ) {
        let Duty::Lead { epoch: led, members, successor: None, .. } = self.duty(local) else { return };
        if led == epoch && successor != local.id() && members.contains(&successor) {
            let is_ready = fitness.hindrance().is_some_and(Hindrance::is_stuck) && could_elect(local);
            self.handover =
                Some(Handover { epoch, successor, is_ready, until_ms: local.deadline_ms(HANDOVER_TIMEOUTS) });
            let name = local.map().map(|map| map.name_of(successor)).unwrap_or_default();
            outbox.inform(format!("Switchover to {name}: writes wait until it has caught up"));
        }
    }

    pub fn note_successor_ready(&mut self, epoch: u64) {
        if let Some(handover) = self.handover.as_mut().filter(|handover| handover.epoch == epoch) {
            handover.is_ready = true;
        }
    }

    pub fn ready_successor(&self) -> Option<NodeId> {
        self.handover.filter(|handover| handover.is_ready).map(|handover| handover.successor)
    }
}

/// If time runs out, a primary goes on, unless the cause is its own disk or script.
fn continue_handover(local: &LocalNode, fitness: &Fitness, handover: Handover) -> Option<Handover> {
    // A stop has no time to wait for a silent successor, and tries another.
    let is_given_up = fitness.hindrance() == Some(Hindrance::Stopping) && local.is_down(handover.successor);
    let is_successor_fit = !is_given_up
        && local.peers.heard.get(&handover.successor).is_some_and(|peer| peer.beacon.can_copy())
        && could_elect(local);
    if local.now_ms < handover.until_ms {
        return (handover.is_ready || is_successor_fit).then_some(handover);
    }
    // Without a quorum, a switchover waits until the script is a hindrance.
    let cannot_finish = (local.data.has_long_script && local.data.safety.durability == GroupDurability::Quorum)
        || fitness.hindrance().is_some_and(|it| it.is_stuck() || it == Hindrance::LogFails);
    (cannot_finish && is_successor_fit && !handover.is_ready).then(|| Handover {
        is_ready: true,
        until_ms: local.deadline_ms(HANDOVER_TIMEOUTS),
        ..handover
    })
}

/// Whether an election would end with a primary that commits. Otherwise it would only end the reads of the present one.
pub(super) fn could_elect(local: &LocalNode) -> bool {
    let (Ok(reign), Some(voters)) = (local.membership.reign(), local.membership.voters()) else { return false };
    let can_write = |node: &&NodeId| !local.hindrance_of(**node).is_some_and(Hindrance::stops_disk);
    // A full disk has a reserve for votes, and a promise needs no room.
    let can_vote = |node: &&NodeId| local.hindrance_of(**node) != Some(Hindrance::LogHangs);
    let is_up = |node: &&NodeId| !local.is_down(**node);
    let (members, sound) = (reign.members.len(), reign.members.iter().filter(can_write).filter(is_up).count());
    let has_votes = voters.iter().filter(can_vote).filter(is_up).count() >= majority_of(voters.len());
    let has_promises =
        reign.members.iter().filter(can_vote).filter(is_up).count() + local.copies_needed(members) > members;
    let would_commit = sound >= majority_of(members) || (sound > 0 && local.shape().may_go_alone());
    // Where no disk is in trouble, the election ends once the missing nodes are back.
    let are_disks_sound =
        reign.members.iter().all(|node| can_write(&node)) && voters.iter().all(|node| can_vote(&node));
    are_disks_sound || (has_promises && would_commit && has_votes)
}

/// A primary that the voters can let go on alone waits for that, unless they may have replaced it.
fn is_cut_off(local: &LocalNode, members: &Members) -> bool {
    let may_go_alone = local.shape().may_go_alone() && !local.data.hindrance.is_some_and(Hindrance::stops_copy);
    let may_be_helped = local.settings.rules.is_asynchronous || may_go_alone;
    !local.hears_enough(members, local.patience_ms())
        && (!may_be_helped || may_be_replaced_unseen(local, local.patience_ms()))
}

/// Whether the voters could elect a successor without this node learning of it, to judge by whom it has heard within `lately_ms`.
pub(super) fn may_be_replaced_unseen(local: &LocalNode, lately_ms: u64) -> bool {
    let Some(voters) = local.membership.voters() else { return true };
    let heard: Vec<_> = local.peers.alive(local.now_ms, lately_ms).collect();
    let is_heard = |address: &NodeAddress| {
        heard.iter().any(|(_, peer)| peer.beacon.node.address == *address)
            || local.own_address().as_ref() == Some(address)
    };
    let would_tell = |(node, peer): &&(NodeId, &Peer)| {
        voters.contains(node) && peer.cluster == local.membership.cluster() && peer.beacon.leader.iter().all(is_heard)
    };
    let near = heard.iter().filter(would_tell).count() + usize::from(voters.contains(&local.id()));
    voters.len() - near >= majority_of(voters.len())
}
