//! The role's actor. Only this folder changes the role, by the pure machine `simurgh_cluster::role`. Others read what `Replication` publishes.
//!
//! It runs on the first connection core, as its children do: the link to a primary, and the tasks for slots.
//!
//! | file | subject |
//! | --- | --- |
//! | `state` | the machine and the links, which it publishes as `Replication` |
//! | `news` | what the links tell it |
//! | `provenance` | whether a full sync may replace the data without a copy |
//! | `change` | performs the machine's actions |
//! | `duty`, `urgent_hold` | the role that a group assigns, and the suspension of the shards for it |
//! | `failover` | the wait of a FAILOVER for its target |
//! | `heartbeat` | PINGs, and the lifetime of the backlog |

pub(crate) mod change;
pub(crate) mod duty;
mod failover;
mod heartbeat;
pub(crate) mod news;
pub(crate) mod provenance;
pub(crate) mod state;
pub(crate) mod urgent_hold;

use crate::following::keep_following;
use crate::history::check_epoch;
use crate::primary_link::LinkOrder;
use crate::slots::SlotKeeper;
use change::change_role;
use duty::{DutyKeeper, restore_copy};
use failover::{advance_failover, watch_failover};
use heartbeat::Heartbeat;
use simurgh_cluster::role::{Role, RoleEvent};
use simurgh_kernel::actor::{Actor, ChildTask};
use simurgh_kernel::core::{Core, abort_on_panic};
use simurgh_node::Node;
use simurgh_node::client::Dispatch;
use simurgh_node::role::RoleOwner;
use simurgh_store::news::Topic;
use simurgh_store::role::{RoleMessage, RolePublisher};
use simurgh_store::services;
use simurgh_store::shard::AllShards;
use state::RoleState;
use std::sync::Arc;

struct RoleActor {
    node: Arc<Node>,
    dispatch: Dispatch,
    /// The link to the primary, and the epoch of the role that it serves.
    link: Option<(u64, ChildTask)>,
    timer: Option<ChildTask>,
    heartbeat: Heartbeat,
    duties: DutyKeeper,
    slots: SlotKeeper,
}

/// The state for a new node. It handles messages in their sender's thread, also before the actor has started.
pub fn new_owner(publisher: RolePublisher) -> Arc<dyn RoleOwner> {
    Arc::new(RoleState::new(publisher))
}

/// Starts the actor on `core`.
pub fn start(node: &Arc<Node>, dispatch: Dispatch, core: &Core) {
    let (heartbeat, duties, slots) = Default::default();
    let actor = RoleActor { node: node.clone(), dispatch, link: None, timer: None, heartbeat, duties, slots };
    let mailbox = RoleState::of(node).mailbox();
    mailbox.send_once(RoleMessage::RoleChanged);
    core.spawn(node.store.supervisor.actor(services::ROLE, mailbox, async { actor }));
}

/// Handles an event in the sender's thread. REPLICAOF must change the role before it answers, also inside a transaction, and a group
/// must before the actor runs. What takes time, such as the link to a new primary, follows in the actor.
pub fn handle_now(node: &Node, all: &AllShards<'_>, event: RoleEvent) {
    change_role(node, all, event);
}

impl Actor for RoleActor {
    type Message = RoleMessage;

    async fn handle(&mut self, message: RoleMessage) {
        let node = self.node.clone();
        let is_news = !matches!(message, RoleMessage::Tick);
        match message {
            RoleMessage::Tick | RoleMessage::BacklogStarted => {}
            RoleMessage::RoleChanged => self.renew_link(),
            RoleMessage::TakeoverAnswered(epoch, event, _done) => {
                let all = node.store.shards.suspend().await;
                if check_epoch(&node.store, epoch).is_ok() {
                    change_role(&node, &all, event);
                }
            }
            RoleMessage::BatchAbandoned => restore_copy(&node.store).await,
            RoleMessage::DutyAssigned(assignment) => {
                // The duty may load the data, and the old link must not load a second copy beside it.
                self.link.take_if(|_| node.store.is_unloaded());
                self.duties.take_on(&node, assignment).await;
                self.slots.review(&node).await;
            }
            RoleMessage::SlotsAssigned(assignment) => {
                SlotKeeper::assign(&node, assignment).await;
                self.slots.review(&node).await;
            }
            RoleMessage::Answer(client, outcome) => _ = client.send(outcome),
        }
        if is_news {
            node.store.news.announce(Topic::State);
        }
        self.run_timers().await;
    }
}

impl RoleActor {
    /// Ends the link of an earlier epoch, and starts that of the present one.
    fn renew_link(&mut self) {
        let order = LinkOrder::of(&self.node, self.dispatch);
        let epoch = order.as_ref().map(|order| order.epoch);
        self.link.take_if(|(served, _)| Some(*served) != epoch);
        if let Some(order) = order.filter(|_| self.link.is_none()) {
            let link = self.node.store.supervisor.task(services::PRIMARY_LINK, keep_following(order));
            self.link = epoch.zip(Some(ChildTask::spawn(link)));
        }
    }

    /// Does what is due on a primary, and sets the timer for the next time. A node without replicas has no timer.
    async fn run_timers(&mut self) {
        let role = self.node.store.replication.peers().role().clone();
        self.timer = match role {
            Role::Fenced(order) => {
                advance_failover(&self.node).await;
                Some(ChildTask::spawn(abort_on_panic(watch_failover(self.node.clone(), order))))
            }
            Role::Primary => {
                let pause = self.heartbeat.beat(&self.node);
                pause.map(|pause| RoleState::of(&self.node).mailbox().send_after(pause, RoleMessage::Tick))
            }
            Role::Handing { .. } | Role::Replica(_) | Role::Idle => None,
        };
    }
}
