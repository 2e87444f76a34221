//! The step that ends an upgrade. Until an operator asks for it, the version in force stays, so every node can go back.

use super::local::LocalNode;
use super::outbox::Outbox;
use super::requests::order_wait_ms;
use crate::group::message::Message;
use crate::group::names::NodeId;

/// An order that has had no effect within this many timeouts gets an error.
const WAIT_TIMEOUTS: u64 = 5;
const ORDERS_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Upgrade {
    /// The ticket of each order that waits, and until when it does.
    orders: Vec<(u64, u64)>,
    /// On the leader: until when the last request counts. A node that returns later must not end an upgrade by surprise.
    asked_until_ms: u64,
}

fn is_older(local: &LocalNode, node: NodeId) -> bool {
    local.peers.heard.get(&node).is_some_and(|peer| peer.newest_version < local.settings.versions.newest)
}

/// Why the version cannot be raised, as far as this node hears the others.
fn obstacle(local: &LocalNode) -> Option<String> {
    let Some(map) = local.map().filter(|_| !local.membership.is_removed()) else {
        return Some("this node is in no group".to_owned());
    };
    map.nodes.iter().find_map(|(node, entry)| match entry.name.as_str() {
        name if local.is_down(*node) => Some(format!("{name} is down. Start it with this release, or remove it")),
        name if is_older(local, *node) => Some(format!("{name} runs an older release. Upgrade it first")),
        _ => None,
    })
}

impl Upgrade {
    pub fn order(&mut self, local: &LocalNode, outbox: &mut Outbox, ticket: u64) {
        let is_finished = local.map().is_some() && local.version_in_force() >= local.settings.versions.newest;
        match obstacle(local) {
            _ if is_finished => outbox.answer(ticket, Ok(())),
            Some(obstacle) => outbox.answer(ticket, Err(obstacle)),
            None if self.orders.len() >= ORDERS_MAX => outbox.answer(ticket, Err("too many clients wait".to_owned())),
            None => self.orders.push((ticket, local.now_ms + order_wait_ms(local, WAIT_TIMEOUTS))),
        }
    }

    pub fn note_request(&mut self, local: &LocalNode) {
        self.asked_until_ms = local.deadline_ms(1);
    }

    pub fn is_asked(&self, local: &LocalNode) -> bool {
        !self.orders.is_empty() || local.now_ms < self.asked_until_ms
    }

    /// Answers the orders that have an outcome, and repeats the request to the leader at each tick.
    pub fn advance(&mut self, local: &LocalNode, outbox: &mut Outbox, is_tick: bool) {
        let is_finished = local.version_in_force() >= local.settings.versions.newest;
        for (ticket, _) in self.orders.extract_if(.., |(_, until_ms)| is_finished || local.now_ms >= *until_ms) {
            let why = "no leader has confirmed that every node is up and runs this release. It may still take effect";
            outbox.answer(ticket, if is_finished { Ok(()) } else { Err(obstacle(local).unwrap_or(why.to_owned())) });
        }
        let leader = local.membership.raft().and_then(|raft| raft.leader()).filter(|leader| *leader != local.id());
        // A leader of the previous release leaves a retired version only when it is asked to.
        let is_overdue = |leader: NodeId| local.version_in_force().is_retired() && is_older(local, leader);
        if let Some(leader) = leader.filter(|leader| is_tick && (!self.orders.is_empty() || is_overdue(*leader))) {
            outbox.send(local, leader, Message::FinishUpgrade);
        }
    }
}
