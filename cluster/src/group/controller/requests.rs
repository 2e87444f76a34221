//! Changes of the map on their way into Raft's log: on the node that asks for them, and on the leader.

use super::local::LocalNode;
use super::membership::Membership;
use super::outbox::Outbox;
use crate::group::map::{MapChange, MapEntry, RequestNumber};
use crate::group::message::Message;
use crate::group::names::NodeId;
use std::collections::{BTreeMap, VecDeque};

/// A request that is not committed within this many timeouts gets an error.
const REQUEST_TIMEOUTS: u64 = 5;
/// Redis's CLUSTER MEET and ADDSLOTS never time out, so its tools do not try them again.
const CLUSTER_PATIENCE_MS_MIN: u64 = 15_000;
pub(super) const REQUESTS_MAX: usize = 1024;
/// The ticket of a request that no client waits for.
pub(super) const NO_TICKET: u64 = u64::MAX;

/// After this time, an order has its answer unless the node waits for its disk.
#[must_use]
pub fn order_patience_ms(timeout_ms: u64, is_cluster: bool) -> u64 {
    wait_ms(REQUEST_TIMEOUTS * timeout_ms, is_cluster) + 3 * timeout_ms
}

/// How long a client's order waits for the other nodes.
pub(super) fn order_wait_ms(local: &LocalNode, timeouts: u64) -> u64 {
    wait_ms(timeouts * local.settings.rules.timeout_ms, local.settings.is_cluster)
}

fn wait_ms(usual_ms: u64, is_cluster: bool) -> u64 {
    if is_cluster { usual_ms.max(CLUSTER_PATIENCE_MS_MIN) } else { usual_ms }
}

/// A request that waits for its entry. One is sent at a time, because the map remembers only a node's last number.
#[derive(Debug)]
struct PendingRequest {
    ticket: u64,
    number: RequestNumber,
    changes: Vec<MapChange>,
    is_sent: bool,
    until_ms: u64,
}

/// This node's own requests.
#[derive(Default)]
pub(super) struct Requests {
    pending: VecDeque<PendingRequest>,
    count: u64,
}

impl Requests {
    pub fn queue(&mut self, local: &LocalNode, outbox: &mut Outbox, ticket: u64, mut changes: Vec<MapChange>) {
        if local.membership.raft().is_none() || local.membership.is_removed() || self.pending.len() >= REQUESTS_MAX {
            return outbox.answer(ticket, Err("this node is in no group, or too many changes are waiting".to_owned()));
        }
        for change in &mut changes {
            if let MapChange::Detach { run } = change {
                *run = local.run.id();
            }
        }
        // A request that no map has room for may not fit into a message either.
        if let Some(refusal) = changes.iter().find_map(MapChange::excess) {
            return outbox.answer(ticket, Err(refusal));
        }
        self.count += 1;
        let number = RequestNumber { life: local.run.life(), count: self.count };
        let until_ms = local.now_ms + order_wait_ms(local, REQUEST_TIMEOUTS);
        self.pending.push_back(PendingRequest { ticket, number, changes, is_sent: false, until_ms });
    }

    pub fn first_changes(&self) -> &[MapChange] {
        self.pending.front().map_or(&[], |first| &first.changes)
    }

    /// An entry has other effects under a retired version, so a request waits for the leader to raise that.
    pub fn must_hold_first(&self, local: &LocalNode) -> bool {
        let must_stay = |first| awaits_voters(&local.membership, first) || local.version_in_force().is_retired();
        self.pending.front().is_some_and(must_stay)
    }

    /// Sends the first request to the leader, and again at each tick.
    pub fn send_first(&mut self, local: &mut LocalNode, outbox: &mut Outbox, is_tick: bool) {
        let by = local.id();
        let Some(first) = self.pending.front_mut().filter(|first| is_tick || !first.is_sent) else { return };
        let Some(raft) = local.membership.raft_mut() else { return };
        let Some(leader) = raft.leader() else { return };
        let number = first.number;
        let changes = first.changes.clone();
        if leader != by {
            first.is_sent = true;
            outbox.send(local, leader, Message::Request { number, changes });
        } else if !first.is_sent || raft.may_decide() {
            first.is_sent = true;
            raft.propose(vec![MapEntry::Requested { by, number, changes }]);
        }
    }

    /// Answers the first request if it has an outcome, and returns whether it had one.
    pub fn answer_first(&mut self, local: &mut LocalNode, outbox: &mut Outbox) -> bool {
        let Some(first) = self.pending.front() else { return false };
        if awaits_voters(&local.membership, first) && local.now_ms < first.until_ms {
            return false;
        }
        let id = local.id();
        let map = local.map();
        let removes_itself = matches!(first.changes[..], [.., MapChange::Remove { node, .. }] if node == id);
        let outcome = match map.and_then(|map| map.outcome_of(id, first.number)) {
            Some(outcome) => outcome,
            None if removes_itself
                && (local.membership.is_removed() || map.is_some_and(|map| !map.nodes.contains_key(&id))) =>
            {
                Ok(())
            }
            None if local.now_ms >= first.until_ms => Err(format!(
                "no majority of the {} has confirmed the change within {} ms. It may still take effect",
                if local.settings.is_cluster { "cluster" } else { "group" },
                order_wait_ms(local, REQUEST_TIMEOUTS)
            )),
            None => return false,
        };
        let is_chosen = outcome.is_ok() && first.changes.contains(&MapChange::Elect { accepts_loss: true });
        outbox.answer(first.ticket, outcome);
        if is_chosen {
            local.accept_own_copy();
        }
        self.pending.pop_front();
        true
    }

    /// The requests were meant for a cluster that this node leaves.
    pub fn abandon(&mut self, outbox: &mut Outbox) {
        for request in std::mem::take(&mut self.pending) {
            outbox.answer(request.ticket, Err("this node has been reset".to_owned()));
        }
    }
}

/// On Raft's leader: the requests of other nodes.
#[derive(Default)]
pub(super) struct Proposals {
    /// The last request of each other node that this one has taken.
    proposed: BTreeMap<NodeId, RequestNumber>,
    /// Those of them that wait for the entries before them.
    gathered: BTreeMap<NodeId, MapEntry>,
}

impl Proposals {
    /// Takes the request of another node, which sends it again at each tick. A repeat is dropped while the first may be on its
    /// way, because every node would sync each copy.
    pub fn gather(&mut self, local: &LocalNode, by: NodeId, number: RequestNumber, changes: Vec<MapChange>) {
        let is_decided = local.map().is_some_and(|map| map.outcome_of(by, number).is_some());
        let Some(raft) = local.membership.raft().filter(|raft| raft.leader() == Some(local.id())) else { return };
        self.proposed.retain(|node, _| raft.log().applied.map.nodes.contains_key(node));
        let is_repeat = self.proposed.insert(by, number) == Some(number);
        if !is_repeat || (raft.may_decide() && !is_decided) {
            self.gathered.retain(|node, _| self.proposed.contains_key(node));
            self.gathered.insert(by, MapEntry::Requested { by, number, changes });
        }
    }

    /// Proposes the gathered requests together, once the log has no open entry. Every node then saves its map once for all of them.
    pub fn propose_gathered(&mut self, membership: &mut Membership) {
        let is_leader = membership.is_leader();
        let Some(raft) = membership.raft_mut().filter(|_| is_leader) else {
            self.proposed.clear();
            return self.gathered.clear();
        };
        if raft.may_decide() {
            raft.propose(std::mem::take(&mut self.gathered).into_values().collect());
        }
    }
}

/// Whether the request has taken a node out of the map, and Raft may still need that node's vote to let it go.
fn awaits_voters(membership: &Membership, request: &PendingRequest) -> bool {
    let applied = membership.applied().filter(|_| !membership.is_removed());
    let [.., MapChange::Remove { node, .. }] = request.changes[..] else { return false };
    applied.is_some_and(|applied| applied.voters.contains(&node) && !applied.map.nodes.contains_key(&node))
}
