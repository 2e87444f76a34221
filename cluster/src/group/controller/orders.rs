//! What operators ask for: the removal of a node and changes of the map.

use super::{GroupController, Order};
use crate::group::map::{MapChange, MapEntry, RequestNumber, majority_of};
use crate::group::message::Message;
use crate::group::names::NodeId;
use crate::group::view::{NodeHealth, NodeRole, NodeView};

/// A request that is not committed within this many timeouts gets an error.
const REQUEST_TIMEOUTS: u64 = 5;
/// Redis's CLUSTER MEET and ADDSLOTS never time out, so its tools do not try them again.
const CLUSTER_PATIENCE_MS_MIN: u64 = 15_000;
pub(super) const REQUESTS_MAX: usize = 1024;

/// After this time, an order has its answer unless the node waits for its disk.
#[must_use]
pub fn order_patience_ms(timeout_ms: u64, is_cluster: bool) -> u64 {
    wait_ms(REQUEST_TIMEOUTS * timeout_ms, is_cluster) + 3 * timeout_ms
}

fn wait_ms(usual_ms: u64, is_cluster: bool) -> u64 {
    if is_cluster { usual_ms.max(CLUSTER_PATIENCE_MS_MIN) } else { usual_ms }
}

/// A request that waits for its entry. One is sent at a time, because the map remembers only a node's last number.
#[derive(Debug)]
pub(super) struct PendingRequest {
    ticket: u64,
    number: RequestNumber,
    changes: Vec<MapChange>,
    is_sent: bool,
    until_ms: u64,
}

impl GroupController {
    pub(super) fn take_order(&mut self, ticket: u64, order: Order) {
        let outcome = match order {
            Order::Switchover(name) => match self.order_switchover(ticket, name.as_deref()) {
                Ok(()) => return,
                Err(refusal) => Err(refusal),
            },
            Order::TakeOver(election) => match self.order_takeover(ticket, election) {
                Ok(()) => return,
                Err(refusal) => Err(refusal),
            },
            Order::Recover if self.nodes_file.is_some() => self.try_to_adopt(true),
            Order::Recover => self.recover(),
            Order::Found { host, users, expects_slots } => self.found_anew(host, users, expects_slots),
            Order::Remove(name) => match self.check_removal(&name) {
                Ok(node) => return self.queue(ticket, vec![MapChange::Remove { node, is_forced: false }]),
                Err(refusal) => Err(refusal),
            },
            Order::SetUsers { changes, seen } => {
                return self.queue(ticket, vec![MapChange::SetUsers { changes, seen }]);
            }
            Order::Change(changes) => return self.queue(ticket, changes),
            Order::Meet(address) => match self.begin_meeting(ticket, address) {
                Ok(()) => return,
                Err(refusal) => Err(refusal),
            },
            Order::Reset => match self.begin_reset(ticket) {
                Ok(()) => return,
                Err(refusal) => Err(refusal),
            },
        };
        self.answer(ticket, outcome);
    }

    /// Refuses a removal after which the group could not work.
    fn check_removal(&self, name: &str) -> Result<NodeId, String> {
        let view = self.view();
        let node = view.named(name)?;
        if node.role == NodeRole::Primary {
            return Err(format!("{name} is the primary. Make a switchover first"));
        }
        let has_majority = |counts: fn(&NodeView) -> bool| {
            let rest = || view.nodes.iter().filter(|other| other.id != node.id && counts(other));
            rest().filter(|other| other.health != NodeHealth::Down).count() >= majority_of(rest().count())
        };
        let is_whole_cluster = self.map().is_some_and(|map| map.groups.len() == 1);
        if (!is_whole_cluster || has_majority(|other| other.is_voter)) && has_majority(|other| other.role.is_member()) {
            Ok(node.id)
        } else {
            Err(format!("without {name} no majority would be online. Remove the nodes that are down first"))
        }
    }

    pub(super) fn queue(&mut self, ticket: u64, mut changes: Vec<MapChange>) {
        if self.raft.is_none() || self.identity.is_removed || self.requests.len() >= REQUESTS_MAX {
            return self.answer(ticket, Err("this node is in no group, or too many changes are waiting".to_owned()));
        }
        for change in &mut changes {
            if let MapChange::Detach { run } = change {
                *run = self.run;
            }
        }
        // A request that no map has room for may not fit into a message either.
        if let Some(refusal) = changes.iter().find_map(MapChange::excess) {
            return self.answer(ticket, Err(refusal));
        }
        self.request_count += 1;
        let number = RequestNumber { life: self.life, count: self.request_count };
        let until_ms = self.now_ms + self.order_wait_ms(REQUEST_TIMEOUTS);
        self.requests.push_back(PendingRequest { ticket, number, changes, is_sent: false, until_ms });
    }

    /// Sends the first request to the leader, and again at each tick. An applicant waits, because its slots are on their way.
    pub(super) fn advance_requests(&mut self, is_tick: bool) {
        let must_stay = |first: &PendingRequest| self.awaits_voters(first) || self.is_too_new(&first.changes);
        if self.requests.front().is_some_and(must_stay) {
            return;
        }
        if self.requests.front().is_some_and(|first| first.changes.iter().any(|it| self.overrides_majority(it))) {
            // After a refusal, the request waits for a majority as any other does.
            let _ = self.recover();
        }
        let is_due = |first: &&mut PendingRequest| (is_tick || !first.is_sent) && !self.meetings.is_applying();
        let Some((first, raft)) = self.requests.front_mut().filter(is_due).zip(self.raft.as_mut()) else { return };
        let Some(leader) = raft.leader() else { return };
        let (by, number, changes) = (self.identity.id, first.number, first.changes.clone());
        if leader != by {
            first.is_sent = true;
            self.send(leader, Message::Request { number, changes });
        } else if !first.is_sent || raft.may_decide() {
            first.is_sent = true;
            raft.propose(vec![MapEntry::Requested { by, number, changes }]);
        }
    }

    /// Takes the request of another node, which sends it again at each tick. A repeat is dropped while the first may be on its
    /// way, because every node would sync each copy.
    pub(super) fn gather_request(&mut self, by: NodeId, number: RequestNumber, changes: Vec<MapChange>) {
        if self.is_too_new(&changes) {
            return;
        }
        let is_decided = self.map().is_some_and(|map| map.outcome_of(by, number).is_some());
        let Some(raft) = self.raft.as_ref().filter(|raft| raft.leader() == Some(self.identity.id)) else { return };
        self.proposed.retain(|node, _| raft.log().applied.map.nodes.contains_key(node));
        let is_repeat = self.proposed.insert(by, number) == Some(number);
        if !is_repeat || (raft.may_decide() && !is_decided) {
            self.gathered.retain(|node, _| self.proposed.contains_key(node));
            self.gathered.insert(by, MapEntry::Requested { by, number, changes });
        }
    }

    /// Proposes the gathered requests together, once the log has no open entry. Every node then saves its map once for all of them.
    pub(super) fn propose_gathered(&mut self) {
        let Some(raft) = self.raft.as_mut().filter(|raft| raft.leader() == Some(self.identity.id)) else {
            self.proposed.clear();
            return self.gathered.clear();
        };
        if raft.may_decide() {
            raft.propose(std::mem::take(&mut self.gathered).into_values().collect());
        }
    }

    /// How long a client's order waits for the other nodes.
    pub(super) fn order_wait_ms(&self, timeouts: u64) -> u64 {
        wait_ms(timeouts * self.settings.timeout_ms, self.settings.is_cluster)
    }

    /// Whether the changes must stay out of the log, which an older node could not read then. This is asked just before they are sent,
    /// because a single node may join older nodes while its request waits.
    fn is_too_new(&self, changes: &[MapChange]) -> bool {
        MapChange::check_version(changes, self.version_in_force()).is_err()
    }

    /// Whether the request has taken a node out of the map, and Raft may still need that node's vote to let it go.
    fn awaits_voters(&self, request: &PendingRequest) -> bool {
        let applied = self.raft.as_ref().filter(|_| !self.identity.is_removed).map(|raft| &raft.log().applied);
        let [.., MapChange::Remove { node, .. }] = request.changes[..] else { return false };
        applied.is_some_and(|applied| applied.voters.contains(&node) && !applied.map.nodes.contains_key(&node))
    }

    pub(super) fn answer_requests(&mut self) {
        while let Some(first) = self.requests.front() {
            if self.awaits_voters(first) && self.now_ms < first.until_ms {
                return;
            }
            let (id, map) = (self.identity.id, self.map());
            let removes_itself = matches!(first.changes[..], [.., MapChange::Remove { node, .. }] if node == id);
            let outcome = match map.and_then(|map| map.outcome_of(id, first.number)) {
                Some(outcome) => outcome,
                None if removes_itself
                    && (self.identity.is_removed || map.is_some_and(|map| !map.nodes.contains_key(&id))) =>
                {
                    Ok(())
                }
                None if self.is_too_new(&first.changes) => {
                    MapChange::check_version(&first.changes, self.version_in_force())
                }
                None if self.now_ms >= first.until_ms => Err(format!(
                    "no majority of the {} has confirmed the change within {} ms. It may still take effect",
                    if self.settings.is_cluster { "cluster" } else { "group" },
                    self.order_wait_ms(REQUEST_TIMEOUTS)
                )),
                None => return,
            };
            let is_chosen = outcome.is_ok() && first.changes.contains(&MapChange::Elect { accepts_loss: true });
            self.answer(first.ticket, outcome);
            if is_chosen {
                self.accept_own_copy();
            }
            self.requests.pop_front();
            self.advance_requests(false);
        }
    }

    /// The requests were meant for a cluster that this node leaves.
    pub(super) fn abandon_requests(&mut self) {
        for request in std::mem::take(&mut self.requests) {
            self.answer(request.ticket, Err("this node has been reset".to_owned()));
        }
    }
}
