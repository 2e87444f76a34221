//! What operators ask of a group: a switchover, the removal of a node, changes of users.

use super::{Duty, GroupAction, GroupController, Order};
use crate::group::map::{MapEntry, Request, RequestNumber, USERS_BYTES_MAX, majority_of};
use crate::group::message::Message;
use crate::group::names::NodeId;
use crate::group::view::{NodeHealth, NodeRole, NodeView};

/// A request that is not committed within this many timeouts gets an error.
const REQUEST_TIMEOUTS: u64 = 5;
/// Writes wait at most this many timeouts for a switchover.
const HANDOVER_TIMEOUTS: u64 = 2;
const REQUESTS_MAX: usize = 64;

/// A switchover on the primary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handover {
    pub epoch: u64,
    pub successor: NodeId,
    /// The successor has every write, so the election may begin.
    pub is_ready: bool,
    pub until_ms: u64,
}

/// A request that waits for its entry. One is sent at a time, because the map remembers only a node's last number.
#[derive(Debug)]
pub(super) struct PendingRequest {
    ticket: u64,
    number: RequestNumber,
    request: Request,
    is_sent: bool,
    until_ms: u64,
}

impl GroupController {
    pub(super) fn take_order(&mut self, ticket: u64, order: Order) {
        let outcome = match order {
            Order::Switchover(name) => self.order_switchover(name.as_deref()),
            Order::Found { host, users } => self.found_alone(host, users),
            Order::Remove(name) => match self.check_removal(&name) {
                Ok(node) => return self.queue(ticket, Request::Remove(node)),
                Err(refusal) => Err(refusal),
            },
            Order::SetUsers { changes, .. } if self.map().is_some_and(|map| !map.has_room_for(&changes)) => {
                Err(format!("the users of a group must fit into {} KiB", USERS_BYTES_MAX >> 10))
            }
            Order::SetUsers { changes, seen } => return self.queue(ticket, Request::SetUsers { changes, seen }),
        };
        self.actions.push(GroupAction::Answer { ticket, outcome });
    }

    fn order_switchover(&mut self, name: Option<&str>) -> Result<(), String> {
        let reign = self.map().and_then(|map| map.current_reign()).ok_or("the group has no primary")?;
        let (epoch, primary) = (reign.epoch, reign.primary);
        let successor = self.choose_successor(name)?;
        if primary == self.identity.id {
            self.begin_handover(epoch, successor);
        } else {
            self.send(primary, Message::HandOver { epoch, to: successor });
        }
        Ok(())
    }

    /// The member of this name, or the one that `replica-priority` and its lag make the best.
    pub(super) fn choose_successor(&self, name: Option<&str>) -> Result<NodeId, String> {
        let view = self.view();
        let is_fit = |node: &&NodeView| node.role == NodeRole::Member && node.health == NodeHealth::Online;
        let Some(name) = name else {
            let fit = view.nodes.iter().filter(is_fit).filter(|node| node.priority != 0);
            let best = fit.min_by_key(|node| (node.priority, Some(node.id) == view.leader, node.lag_bytes));
            return Ok(best.ok_or("no other member is online and has a replica-priority above 0")?.id);
        };
        let node = view.named(name)?;
        match node.role {
            NodeRole::Primary => Err(format!("{name} is the primary already")),
            _ if is_fit(&node) => Ok(node.id),
            NodeRole::Member | NodeRole::Joining | NodeRole::Arbiter => {
                Err(format!("{name} is not a member that is online. See GROUP STATUS"))
            }
        }
    }

    pub(super) fn begin_handover(&mut self, epoch: u64, successor: NodeId) {
        let Duty::Lead { epoch: led, members, successor: None } = self.duty() else { return };
        if led == epoch && successor != self.identity.id && members.contains(&successor) {
            let until_ms = self.now_ms + HANDOVER_TIMEOUTS * self.settings.timeout_ms;
            self.handover = Some(Handover { epoch, successor, is_ready: false, until_ms });
            let name = self.map().map(|map| map.name_of(successor)).unwrap_or_default();
            self.inform(format!("Switchover to {name}: writes wait until it has caught up"));
        }
    }

    pub(super) fn note_successor_ready(&mut self, epoch: u64) {
        if let Some(handover) = self.handover.as_mut().filter(|handover| handover.epoch == epoch) {
            handover.is_ready = true;
        }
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
        if has_majority(|other| other.is_voter) && has_majority(|other| other.role.is_member()) {
            Ok(node.id)
        } else {
            Err(format!("without {name} no majority would be online. Remove the nodes that are down first"))
        }
    }

    fn queue(&mut self, ticket: u64, request: Request) {
        if self.raft.is_none() || self.identity.is_removed || self.requests.len() >= REQUESTS_MAX {
            let outcome = Err("this node is in no group, or too many changes are waiting".to_owned());
            return self.actions.push(GroupAction::Answer { ticket, outcome });
        }
        self.request_count += 1;
        let number = RequestNumber { life: self.life, count: self.request_count };
        let until_ms = self.now_ms + REQUEST_TIMEOUTS * self.settings.timeout_ms;
        self.requests.push_back(PendingRequest { ticket, number, request, is_sent: false, until_ms });
    }

    /// Sends the first request to the leader, and again at each tick.
    pub(super) fn advance_requests(&mut self, is_tick: bool) {
        let Some(first) = self.requests.front_mut().filter(|first| is_tick || !first.is_sent) else { return };
        let Some(raft) = &mut self.raft else { return };
        first.is_sent = true;
        let (by, number, request) = (self.identity.id, first.number, first.request.clone());
        match raft.leader() {
            Some(_) if raft.may_decide() => raft.propose(MapEntry::Requested { by, number, request }),
            Some(leader) if leader != by => self.send(leader, Message::Request { number, request }),
            Some(_) | None => {}
        }
    }

    pub(super) fn answer_requests(&mut self) {
        while let Some(first) = self.requests.front() {
            let applied = self.map().filter(|map| map.has_applied(self.identity.id, first.number));
            let outcome = match (applied, &first.request) {
                (Some(map), Request::Remove(node)) if map.nodes.contains_key(node) => {
                    Err("the primary has changed meanwhile. Try again".to_owned())
                }
                (Some(map), _) if map.overtaken.contains(&self.identity.id) => {
                    Err("another change of the same user came first, so this one was not made. Try again".to_owned())
                }
                (Some(map), Request::SetUsers { changes, .. }) if !map.has_room_for(changes) => {
                    Err("the users of the group have no room left".to_owned())
                }
                (Some(_), _) => Ok(()),
                (None, Request::Remove(node)) if *node == self.identity.id && self.identity.is_removed => Ok(()),
                (None, _) if self.now_ms >= first.until_ms => Err(format!(
                    "no majority of the group has confirmed the change within {} ms. It may still take effect",
                    REQUEST_TIMEOUTS * self.settings.timeout_ms
                )),
                (None, _) => return,
            };
            self.actions.push(GroupAction::Answer { ticket: first.ticket, outcome });
            self.requests.pop_front();
        }
    }
}
