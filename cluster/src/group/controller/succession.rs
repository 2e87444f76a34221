//! How a primary gives up its role: by an operator's order, because it is unfit, or because it is cut off.
//!
//! In a *handover* the primary holds writes back until its successor has them all, and then asks for an election. A primary that
//! is stuck asks without waiting. The election keeps every committed write either way.

use super::meeting::NO_TICKET;
use super::orders::REQUESTS_MAX;
use super::{Duty, GroupController};
use crate::group::condition::{HANDOVER_TIMEOUTS, Hindrance, give_up_ms, stall_ms};
use crate::group::map::{MapChange, Reign, majority_of};
use crate::group::message::Message;
use crate::group::names::{Members, NodeAddress, NodeId};
use crate::group::peers::Peer;
use crate::group::versions::ProtocolVersion;
use crate::group::view::{NodeHealth, NodeRole, NodeView};

/// An order for a switchover gets an error after this many timeouts.
const SWITCHOVER_TIMEOUTS: u64 = 2 * HANDOVER_TIMEOUTS;
/// Writes would wait noticeably for a successor that lacks more than this.
const FAR_BEHIND_BYTES: u64 = 4 << 20;

/// A switchover on the primary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handover {
    pub epoch: u64,
    pub successor: NodeId,
    /// The election may begin.
    pub is_ready: bool,
    until_ms: u64,
}

/// A switchover on the node whose client waits for it.
#[derive(Debug)]
pub(super) struct OrderedSwitchover {
    ticket: u64,
    primary: NodeId,
    successor: NodeId,
    /// The operator has named the successor, so no other node will do.
    is_named: bool,
    /// What to ask for if the primary falls silent.
    election: Option<MapChange>,
    began_ms: u64,
}

impl GroupController {
    /// Whether a node that reports [`Hindrance::Stopping`] has nothing left to hand over, or nobody to hand it to.
    #[must_use]
    pub fn may_stop(&self) -> bool {
        let is_under_way = matches!(self.duty(), Duty::Lead { successor: Some(_), .. } | Duty::Promise { .. });
        self.fitness.hindrance == Some(Hindrance::Stopping) && !(is_under_way && self.has_majority())
    }

    /// Raft's leader passes that role on. Otherwise the next stop of a rollout would wait for Raft's timeout.
    pub(super) fn take_leave(&mut self) {
        self.is_stopping = true;
        let Some(voters) = self.raft.as_ref().map(|raft| &raft.log().applied.voters) else { return };
        let is_sound = |node: &NodeId| {
            !self.is_down(*node) && self.peers.heard.get(node).is_some_and(|peer| peer.beacon.can_copy())
        };
        let is_primary = |node: &NodeId| self.reign().is_ok_and(|reign| reign.primary == *node);
        let heir = voters.iter().copied().filter(is_sound).min_by_key(is_primary);
        if let Some((raft, heir)) = self.raft.as_mut().zip(heir) {
            raft.transfer(heir);
        }
    }

    pub(super) fn review_leading(&mut self) {
        let Duty::Lead { epoch, members, .. } = self.duty() else {
            self.handover = None;
            return;
        };
        self.handover = self.handover.filter(|it| it.epoch == epoch).and_then(|it| self.continue_handover(it));
        if self.is_cut_off(&members) {
            self.resigned = Some(epoch);
            return self.warn("This node hears no majority of the members, so it stops being the primary".to_owned());
        }
        if let Some(hindrance) = self.reason_to_hand_over().filter(|_| self.handover.is_none())
            && let Some(successor) = self.choose_heir(hindrance)
        {
            self.inform(format!("This node {}, so it hands over", hindrance.describe()));
            self.begin_handover(epoch, successor);
        }
    }

    /// Nodes that are still copying count too. They become members, and another election would end their copies.
    fn is_cut_off(&self, members: &Members) -> bool {
        let is_near = |node: &&NodeId| {
            **node == self.identity.id || self.peers.silent_ms(**node, self.now_ms) <= self.patience_ms()
        };
        let hears_most = |nodes: &Members| nodes.iter().filter(is_near).count() >= majority_of(nodes.len());
        let awaits_members = || {
            let data_nodes = self.map().zip(self.record()).map(|(map, group)| map.data_nodes(group));
            self.has_majority() && data_nodes.as_ref().is_some_and(hears_most)
        };
        !hears_most(members) && !awaits_members() && (!self.settings.may_lead_alone || self.may_be_replaced_unseen())
    }

    /// Whether the voters could elect a successor without this node learning of it.
    fn may_be_replaced_unseen(&self) -> bool {
        let Some(voters) = self.raft.as_ref().map(|raft| &raft.log().applied.voters) else { return true };
        let heard: Vec<_> = self.peers.alive(self.now_ms, self.patience_ms()).collect();
        let is_heard = |address: &NodeAddress| {
            heard.iter().any(|(_, peer)| peer.beacon.node.address == *address)
                || self.own_address().as_ref() == Some(address)
        };
        let would_tell = |(node, peer): &&(NodeId, &Peer)| {
            voters.contains(node) && peer.cluster == self.cluster() && peer.beacon.leader.iter().all(is_heard)
        };
        let near = heard.iter().filter(would_tell).count() + usize::from(voters.contains(&self.identity.id));
        voters.len() - near >= majority_of(voters.len())
    }

    fn reason_to_hand_over(&self) -> Option<Hindrance> {
        let timeout_ms = self.settings.timeout_ms;
        let lasted_ms = stall_ms(timeout_ms) + self.now_ms - self.fitness.since_ms;
        let may_pass = lasted_ms < give_up_ms(timeout_ms, self.settings.failover_ms);
        self.fitness.hindrance.filter(|hindrance| match hindrance {
            Hindrance::LogFails | Hindrance::Stopping => true,
            Hindrance::LogHangs | Hindrance::Script => !may_pass,
            // Before version 4, two nodes would not know this of each other, and would hand over for ever.
            Hindrance::SnapshotFails => self.version_in_force() >= ProtocolVersion::V4,
            Hindrance::Loading | Hindrance::Unreachable | Hindrance::NoQuorum => false,
        })
    }

    /// The successor of an unfit primary. A primary that is stuck may have lost its links to sound members.
    fn choose_heir(&self, hindrance: Hindrance) -> Option<NodeId> {
        let view = self.view();
        // Where all disks fail now and then, the role would go round at each failure. So this node's own retries come first.
        let awaits_retry =
            hindrance.is_refusal_of_disk() && self.now_ms - self.fitness.since_ms < stall_ms(self.settings.timeout_ms);
        let is_unsteady = |node: &NodeView| self.fitness.is_unsteady(node.id);
        let is_fit = |node: &&NodeView| {
            let is_near = match node.health {
                NodeHealth::Online => true,
                NodeHealth::Syncing => hindrance.is_stuck(),
                NodeHealth::Down => false,
            };
            let can_take_over = self.peers.heard.get(&node.id).is_some_and(|peer| peer.beacon.can_take_over());
            node.role == NodeRole::Member && is_near && can_take_over && !(awaits_retry && is_unsteady(node))
        };
        let rank = |node: &&NodeView| (is_unsteady(node), preference(node, view.leader));
        view.nodes.iter().filter(is_fit).min_by_key(rank).map(|node| node.id)
    }

    pub(super) fn begin_handover(&mut self, epoch: u64, successor: NodeId) {
        let Duty::Lead { epoch: led, members, successor: None } = self.duty() else { return };
        if led == epoch && successor != self.identity.id && members.contains(&successor) {
            let is_ready = self.fitness.hindrance.is_some_and(Hindrance::is_stuck);
            self.handover = Some(Handover { epoch, successor, is_ready, until_ms: self.handover_deadline_ms() });
            let name = self.map().map(|map| map.name_of(successor)).unwrap_or_default();
            self.inform(format!("Switchover to {name}: writes wait until it has caught up"));
        }
    }

    fn handover_deadline_ms(&self) -> u64 {
        self.now_ms + HANDOVER_TIMEOUTS * self.settings.timeout_ms
    }

    /// If time runs out, a primary goes on, unless the cause is its own disk or script.
    fn continue_handover(&self, handover: Handover) -> Option<Handover> {
        let is_successor_fit = self.peers.heard.get(&handover.successor).is_some_and(|peer| peer.beacon.can_copy());
        if self.now_ms < handover.until_ms {
            return (handover.is_ready || is_successor_fit).then_some(handover);
        }
        // A switchover keeps asynchronous writes too, so there it waits until the script is a hindrance.
        let cannot_finish = (self.data.has_long_script && self.data.safety.waits_for_quorum)
            || self.fitness.hindrance.is_some_and(|it| it.is_stuck() || it == Hindrance::LogFails);
        (cannot_finish && is_successor_fit && !handover.is_ready).then(|| Handover {
            is_ready: true,
            until_ms: self.handover_deadline_ms(),
            ..handover
        })
    }

    pub(super) fn note_successor_ready(&mut self, epoch: u64) {
        if let Some(handover) = self.handover.as_mut().filter(|handover| handover.epoch == epoch) {
            handover.is_ready = true;
        }
    }

    fn reign(&self) -> Result<&Reign, &'static str> {
        self.record().and_then(|group| group.current_reign()).ok_or("the group has no primary")
    }

    fn ask_for_handover(&mut self, successor: NodeId) {
        let Ok(&Reign { epoch, primary, .. }) = self.reign() else { return };
        if primary == self.identity.id {
            self.begin_handover(epoch, successor);
        } else {
            self.send(primary, Message::HandOver { epoch, to: successor });
        }
    }

    /// Unless this fails, the answer follows later.
    pub(super) fn order_takeover(&mut self, ticket: u64, election: Option<MapChange>) -> Result<(), String> {
        let name = self.identity.name.clone();
        self.await_handover(ticket, name.as_deref(), election)
    }

    /// Unless this fails, the answer follows later.
    pub(super) fn order_switchover(&mut self, ticket: u64, name: Option<&str>) -> Result<(), String> {
        let &Reign { epoch, primary, .. } = self.reign()?;
        let may_succeed = !self.settings.is_arbiter
            && self.has_majority()
            && name.is_none_or(|name| self.identity.name.as_deref() == Some(name));
        // Without a handover, only writes that have waited for a quorum are sure to be kept.
        let safety = self.peers.heard.get(&primary).and_then(|peer| peer.beacon.condition.safety);
        if self.is_down(primary) && may_succeed && safety.is_some_and(|safety| safety.waits_for_quorum) {
            self.queue(ticket, vec![MapChange::RequireEpoch(epoch), MapChange::Elect { accepts_loss: false }]);
            return Ok(());
        }
        self.await_handover(ticket, name, None)
    }

    fn await_handover(&mut self, ticket: u64, name: Option<&str>, election: Option<MapChange>) -> Result<(), String> {
        let primary = self.reign()?.primary;
        if self.switchovers.len() >= REQUESTS_MAX {
            return Err("too many switchovers are waiting".to_owned());
        }
        // A member whose primary has just died is not online, and may still force an election.
        let successor = if election.is_some() { self.identity.id } else { self.choose_successor(name)? };
        self.ask_for_handover(successor);
        let is_named = name.is_some();
        self.switchovers.push(OrderedSwitchover {
            ticket,
            primary,
            successor,
            is_named,
            election,
            began_ms: self.now_ms,
        });
        Ok(())
    }

    /// The member of this name, or the one that `replica-priority` and its lag make the best.
    fn choose_successor(&self, name: Option<&str>) -> Result<NodeId, String> {
        let view = self.view();
        let is_online = |node: &&NodeView| node.role == NodeRole::Member && node.health == NodeHealth::Online;
        let Some(name) = name else {
            let fit = view.nodes.iter().filter(is_online).filter(|node| node.priority != 0 && node.hindrance.is_none());
            let best = fit.min_by_key(|node| preference(node, view.leader));
            return Ok(best.ok_or("no other member is online and has a replica-priority above 0")?.id);
        };
        let node = view.named(name)?;
        match node.hindrance {
            _ if node.role == NodeRole::Primary => Err(format!("{name} is the primary already")),
            _ if !is_online(&node) => Err(format!("{name} is not a member that is online. See GROUP STATUS")),
            Some(hindrance) => Err(format!("{name} {}", hindrance.describe())),
            None => Ok(node.id),
        }
    }

    pub(super) fn advance_switchovers(&mut self, is_tick: bool) {
        for mut order in std::mem::take(&mut self.switchovers) {
            if let Some(outcome) = self.outcome_of_switchover(&order) {
                self.answer(order.ticket, outcome);
                continue;
            }
            if let Ok(&Reign { epoch, primary, .. }) = self.reign()
                && self.peers.silent_ms(primary, self.now_ms) > self.settings.timeout_ms
                && let Some(election) = order.election.take()
            {
                self.queue(NO_TICKET, vec![MapChange::RequireEpoch(epoch), election]);
                order.began_ms = self.now_ms;
            }
            // The message may be lost. A repeat after the end of the handover would begin another.
            if is_tick && self.now_ms - order.began_ms < self.settings.timeout_ms {
                self.ask_for_handover(order.successor);
            }
            self.switchovers.push(order);
        }
    }

    /// `None` while it goes on. The primary answers before the election, which closes its clients.
    fn outcome_of_switchover(&self, order: &OrderedSwitchover) -> Option<Result<(), String>> {
        let elected = self.reign().ok().map(|reign| reign.primary).filter(|primary| *primary != order.primary);
        let favoured = self.record().and_then(|group| group.election?.preferred);
        let proposed = self.handover.filter(|it| it.is_ready && self.has_majority()).map(|it| it.successor);
        let patience_ms = SWITCHOVER_TIMEOUTS * self.settings.timeout_ms;
        match elected.or(favoured).or(proposed) {
            Some(node) if node == order.successor || !order.is_named => Some(Ok(())),
            Some(_) => Some(Err("another change of the primary came first. Try again".to_owned())),
            None if self.now_ms - order.began_ms < patience_ms => None,
            None => Some(Err(format!("the primary has not handed over within {patience_ms} ms. See GROUP STATUS"))),
        }
    }
}

/// The lowest is the best successor. If Raft's leader became the primary, it would have to pass that role on.
fn preference(node: &NodeView, leader: Option<NodeId>) -> impl Ord + use<> {
    (node.priority == 0, node.priority, node.lag_bytes > FAR_BEHIND_BYTES, Some(node.id) == leader, node.lag_bytes)
}
