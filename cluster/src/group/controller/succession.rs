//! How a primary gives up its role: by an operator's order, because it is unfit, or because it is cut off.
//!
//! In a *handover* the primary holds writes back until its successor has them all, and then asks for an election. A primary that
//! is stuck asks without waiting. The election keeps every committed write either way.

use super::duties::{could_elect, may_be_replaced_unseen};
use super::fitness::Fitness;
use super::local::LocalNode;
use super::switchovers::OrderedSwitchover;
use super::{Duty, GroupController};
use crate::group::condition::{Hindrance, stall_ms};
use crate::group::map::{MapChange, Reign};
use crate::group::names::NodeId;
use crate::group::peers::Peer;
use crate::group::view::{GroupView, NodeHealth, NodeRole, NodeView};

/// Writes would wait noticeably for a successor that lacks more than this.
const FAR_BEHIND_BYTES: u64 = 4 << 20;

impl GroupController {
    /// Whether a node that reports [`Hindrance::Stopping`] has nothing left to hand over, or nobody to hand it to.
    #[must_use]
    pub fn may_stop(&self) -> bool {
        let is_under_way =
            matches!(self.duties.duty(&self.local), Duty::Lead { successor: Some(_), .. } | Duty::Promise { .. });
        self.fitness.hindrance() == Some(Hindrance::Stopping) && !(is_under_way && self.local.has_majority())
    }

    /// Whether a node that has announced its stop may go.
    ///
    /// The stop of an idle primary opens an election, by which a replica that has stopped earlier can later start without it. That
    /// may need this node's vote, first for another leader and then for the entry.
    #[must_use]
    pub fn has_taken_leave(&self) -> bool {
        let local = &self.local;
        let is_heir = |node: &NodeId| {
            local.is_down(*node)
                && local.map().and_then(|map| map.nodes.get(node)).is_some_and(|it| !it.announced.refuses_failover)
        };
        let has_heir = || matches!(self.duties.duty(local), Duty::Lead { members, .. } if members.iter().any(is_heir));
        local.run.is_stopping()
            && !(local.settings.rules.is_asynchronous && local.is_idle() && local.has_majority() && has_heir())
    }

    /// For how long a primary that has stood still holds its writes back while its members do not answer. An asynchronous one would
    /// lose them if it has been replaced, so it waits until its map is up to date.
    #[must_use]
    pub fn confirmation_patience_ms(&self) -> u64 {
        let local = &self.local;
        let rules = local.settings.rules;
        let has_newer_map = |peer: &Peer| {
            peer.cluster == local.membership.cluster() && peer.beacon.map_index > local.membership.map_rank()
        };
        // The first beacons after a pause are old ones from the sockets. They no longer count when the timeout is over.
        let may_be_deposed =
            may_be_replaced_unseen(local, rules.timeout_ms / 2) || local.alive().any(|(_, peer)| has_newer_map(peer));
        if rules.is_asynchronous && may_be_deposed { rules.alone_ms() } else { rules.timeout_ms }
    }

    pub(super) fn review_leading(&mut self) {
        let Some(epoch) = self.duties.review_reign(&self.local, &self.fitness, &mut self.outbox) else { return };
        let hindrance = self.fitness.reason_to_hand_over(&self.local);
        if (hindrance.is_some() || self.duties.is_caretaker())
            && could_elect(&self.local)
            && let Some(successor) = choose_heir(&self.local, &self.fitness, &self.view(), hindrance)
        {
            let reason = hindrance.map_or("had the most data and must not take over", Hindrance::describe);
            self.outbox.inform(format!("This node {reason}, so it hands over"));
            self.duties.begin_handover(&self.local, &self.fitness, &mut self.outbox, epoch, successor);
        }
    }

    /// Unless this fails, the answer follows later.
    pub(super) fn order_takeover(&mut self, ticket: u64, election: Option<MapChange>) -> Result<(), String> {
        let name = self.local.membership.identity().name.clone();
        self.await_handover(ticket, name.as_deref(), election)
    }

    /// Unless this fails, the answer follows later.
    pub(super) fn order_switchover(&mut self, ticket: u64, name: Option<&str>) -> Result<(), String> {
        let &Reign { epoch, primary, .. } = self.local.membership.reign()?;
        let may_succeed = !self.local.settings.is_arbiter
            && self.local.has_majority()
            && name.is_none_or(|name| self.local.membership.identity().name.as_deref() == Some(name));
        // Without a handover, only writes that have waited for the members are sure to be kept.
        let safety = self.local.peers.heard.get(&primary).and_then(|peer| peer.beacon.condition.safety);
        if self.local.is_down(primary)
            && may_succeed
            && safety.is_some_and(|safety| safety.durability.waits_for_members())
        {
            let changes = vec![MapChange::RequireEpoch(epoch), MapChange::Elect { accepts_loss: false }];
            self.requests.queue(&self.local, &mut self.outbox, ticket, changes);
            return Ok(());
        }
        self.await_handover(ticket, name, None)
    }

    fn await_handover(&mut self, ticket: u64, name: Option<&str>, election: Option<MapChange>) -> Result<(), String> {
        let primary = self.local.membership.reign()?.primary;
        if self.switchovers.is_full() {
            return Err("too many switchovers are waiting".to_owned());
        }
        // A forced election that cannot end would also stop the reads that the primary still serves.
        if (election.is_none() || !self.local.is_down(primary)) && !could_elect(&self.local) {
            return Err("too few nodes can write to their disks for an election. See GROUP STATUS".to_owned());
        }
        // A member whose primary has just died is not online, and may still force an election.
        let successor = if election.is_some() { self.local.id() } else { choose_successor(&self.view(), name)? };
        self.duties.ask_for_handover(&self.local, &self.fitness, &mut self.outbox, successor);
        let is_named = name.is_some();
        self.switchovers.push(OrderedSwitchover {
            ticket,
            primary,
            successor,
            is_named,
            is_forced: election.is_some(),
            election,
            began_ms: self.local.now_ms,
        });
        Ok(())
    }
}

/// Raft's leader passes that role on. Otherwise the next stop of a rollout would wait for Raft's timeout.
pub(super) fn take_leave(local: &mut LocalNode) {
    local.run.note_stopping();
    let Some(voters) = local.membership.voters() else { return };
    let is_sound =
        |node: &NodeId| !local.is_down(*node) && local.peers.heard.get(node).is_some_and(|peer| peer.beacon.can_copy());
    let is_primary = |node: &NodeId| local.membership.reign().is_ok_and(|reign| reign.primary == *node);
    let heir = voters.iter().copied().filter(is_sound).min_by_key(is_primary);
    if let Some((raft, heir)) = local.membership.raft_mut().zip(heir) {
        raft.transfer(heir);
    }
}

/// The successor of an unfit primary. A primary that is stuck may have lost its links to sound members.
fn choose_heir(local: &LocalNode, fitness: &Fitness, view: &GroupView, hindrance: Option<Hindrance>) -> Option<NodeId> {
    // Where all disks fail now and then, the role would go round at each failure. So this node's own retries come first.
    let awaits_retry = hindrance.is_some_and(Hindrance::is_refusal_of_disk)
        && local.now_ms - fitness.since_ms() < stall_ms(local.settings.rules.timeout_ms);
    let is_unsteady = |node: &NodeView| fitness.is_unsteady(node.id);
    let is_fit = |node: &&NodeView| {
        let is_near = match node.health {
            NodeHealth::Online => true,
            NodeHealth::Syncing => hindrance.is_some_and(Hindrance::is_stuck),
            NodeHealth::Down => false,
        };
        let can_take_over = local.peers.heard.get(&node.id).is_some_and(|peer| peer.beacon.can_take_over());
        // A primary that could go on gives way only to a node that is meant to lead.
        let is_wanted = hindrance.is_some() || node.priority != 0;
        node.role == NodeRole::Member && is_near && can_take_over && is_wanted && !(awaits_retry && is_unsteady(node))
    };
    let rank = |node: &&NodeView| (is_unsteady(node), preference(node, view.leader));
    view.nodes.iter().filter(is_fit).min_by_key(rank).map(|node| node.id)
}

/// The member of this name, or the one that `replica-priority` and its lag make the best.
fn choose_successor(view: &GroupView, name: Option<&str>) -> Result<NodeId, String> {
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

/// The lowest is the best successor. If Raft's leader became the primary, it would have to pass that role on.
fn preference(node: &NodeView, leader: Option<NodeId>) -> impl Ord + use<> {
    (node.priority == 0, node.priority, node.lag_bytes > FAR_BEHIND_BYTES, Some(node.id) == leader, node.lag_bytes)
}
