//! The role's actor. It has the links to a primary and to replicas as its children, runs a primary's timers, and does what the
//! group assigns.
//!
//! It runs on the first connection core, as the link to a primary does.

use super::duty::{DutyKeeper, restore_copy};
use super::following::PrimaryLinkActor;
use super::heartbeat::Heartbeat;
use super::primary_link::LinkOrder;
use super::replica_actor::is_replica_link;
use super::slots::SlotKeeper;
use crate::role::change_role;
use simurgh_cluster::role::{FailoverOrder, Role, RoleEvent};
use simurgh_kernel::actor::{Actor, ActorCell, ActorProcessingErr, ActorRef, SupervisionEvent};
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_node::client::Dispatch;
use simurgh_protocol::planted;
use simurgh_store::shards::{AllShards, hold_all};
use simurgh_store::stream::role_messages::RoleMessage;
use std::sync::Arc;
use std::time::Duration;

/// How often a FAILOVER checks whether replicas have caught up.
const CATCH_UP_TICK: Duration = Duration::from_millis(5);

pub struct RoleActor;

pub struct RoleState {
    node: Arc<Node>,
    dispatch: Dispatch,
    /// The link to the primary, and the epoch of the role that it serves.
    link: Option<(u64, ActorCell)>,
    /// The number of the timer that counts. Earlier ones run out unheeded.
    timer: u64,
    heartbeat: Heartbeat,
    duties: DutyKeeper,
    slots: SlotKeeper,
}

impl Actor for RoleActor {
    type Msg = RoleMessage;
    type State = RoleState;
    type Arguments = (Arc<Node>, Dispatch);

    async fn pre_start(
        &self,
        myself: ActorRef<RoleMessage>,
        (node, dispatch): Self::Arguments,
    ) -> Result<RoleState, ActorProcessingErr> {
        node.store.replication.role_actor.connect(myself);
        node.store.replication.role_actor.tell(RoleMessage::RoleChanged);
        Ok(RoleState {
            node,
            dispatch,
            link: None,
            timer: 0,
            heartbeat: Heartbeat::default(),
            duties: DutyKeeper::default(),
            slots: SlotKeeper::default(),
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<RoleMessage>,
        message: RoleMessage,
        state: &mut RoleState,
    ) -> Result<(), ActorProcessingErr> {
        state.node.store.replication.role_actor.note_taken(&message);
        match message {
            RoleMessage::TimerFired(timer) if timer != state.timer => return Ok(()),
            RoleMessage::TimerFired(_) | RoleMessage::BacklogStarted => {}
            RoleMessage::RoleChanged => state.renew_link(&myself).await?,
            RoleMessage::BatchAbandoned => restore_copy(&state.node.store).await,
            RoleMessage::DutyAssigned(assignment) => {
                // The duty may load the data, and the old link must not load a second copy beside it.
                if let Some((_, old)) = state.link.take_if(|_| state.node.store.is_unloaded()) {
                    old.kill();
                }
                state.duties.take_on(&state.node, assignment).await;
                state.slots.review(&state.node, myself.get_cell()).await?;
            }
            RoleMessage::SlotsAssigned(assignment) => {
                SlotKeeper::assign(&state.node, assignment).await;
                state.slots.review(&state.node, myself.get_cell()).await?;
            }
            RoleMessage::Answer(client, outcome) => _ = client.send(outcome),
        }
        state.run_timers().await;
        Ok(())
    }

    /// A link to a primary that fails may have left half a batch, so it stops the node. A link to a replica changes no data.
    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<RoleMessage>,
        event: SupervisionEvent,
        _state: &mut RoleState,
    ) -> Result<(), ActorProcessingErr> {
        let SupervisionEvent::ActorFailed(child, error) = event else { return Ok(()) };
        if !is_replica_link(&child) {
            return Err(error);
        }
        tracing::error!("internal error, please report it: the link to a replica has failed and is closed: {error}");
        Ok(())
    }
}

impl RoleState {
    /// Ends the link of an earlier epoch, and starts that of the present one.
    async fn renew_link(&mut self, myself: &ActorRef<RoleMessage>) -> Result<(), ActorProcessingErr> {
        let order = LinkOrder::of(&self.node, self.dispatch);
        let epoch = order.as_ref().map(|order| order.epoch);
        if let Some((_, old)) = self.link.take_if(|(served, _)| Some(*served) != epoch) {
            old.kill();
        }
        if let Some(order) = order.filter(|_| self.link.is_none()) {
            let epoch = order.epoch;
            let (link, _) = Actor::spawn_linked(None, PrimaryLinkActor, order, myself.get_cell()).await?;
            self.link = Some((epoch, link.get_cell()));
        }
        Ok(())
    }

    /// Does what is due on a primary, and sets the timer for the next time. A node without replicas has no timer.
    async fn run_timers(&mut self) {
        self.timer += 1;
        let role = self.node.store.replication.peers().role().clone();
        let pause = match role {
            Role::Fenced(_) => {
                advance_failover(&self.node).await;
                Some(CATCH_UP_TICK)
            }
            Role::Primary => self.heartbeat.beat(&self.node),
            Role::Handing { .. } | Role::Replica(_) | Role::Idle => None,
        };
        let Some(pause) = pause else { return };
        let (node, timer) = (self.node.clone(), self.timer);
        core::spawn(async move {
            time::sleep(pause).await;
            node.store.replication.role_actor.tell(RoleMessage::TimerFired(timer));
        });
    }
}

/// FAILOVER: writes wait, so the offset stands still. Tells the machine when a replica has reached it, or the time is over.
async fn advance_failover(node: &Node) {
    let held = hold_all(&node.store.shards).await;
    let (head, peers) = (node.store.stream.head(), node.store.replication.peers());
    let Role::Fenced(FailoverOrder { target, deadline_ns, .. }) = peers.role().clone() else { return };
    let caught_up = peers
        .online()
        .filter(|replica| replica.address.port != 0)
        .filter(|replica| target.as_ref().is_none_or(|target| target.is_same(&replica.address)))
        .find(|replica| {
            planted!(StaleFailoverTarget, return true);
            replica.applied == head.offset
        })
        .map(|replica| replica.address.clone());
    drop(peers);
    let is_late = deadline_ns.is_some_and(|deadline_ns| time::monotonic_ns() >= deadline_ns);
    match caught_up.map(RoleEvent::TargetReady).or(is_late.then_some(RoleEvent::FailoverTimedOut)) {
        Some(event) => change_role(node, AllShards::of_hold(&held, &node.store.shards), event),
        None => node.store.request_acks(head.last_write),
    }
}
