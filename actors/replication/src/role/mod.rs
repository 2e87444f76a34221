//! The role's actor. Only this folder changes the role, by the pure machine `simurgh_cluster::role`. Others read what `Replication` publishes.
//!
//! It runs on the first connection core, as its children do: the link to a primary, and the tasks for slots.
//!
//! | file | subject |
//! | --- | --- |
//! | `state` | the machine and the links, which it publishes as `Replication` |
//! | `news` | what the links tell it |
//! | `provenance` | whether a full sync may replace the data without a copy |
//! | `handles`, `children` | what the actor may reach, and the tasks that it starts |
//! | `change` | performs the machine's actions |
//! | `duty`, `urgent_hold` | the role that a group assigns, and the suspension of the shards for it |
//! | `failover` | the wait of a FAILOVER for its target |
//! | `heartbeat` | PINGs, and the lifetime of the backlog |

pub(crate) mod change;
mod children;
pub(crate) mod duty;
mod failover;
pub(crate) mod handles;
mod heartbeat;
pub(crate) mod news;
pub(crate) mod provenance;
pub(crate) mod state;
pub(crate) mod urgent_hold;

use change::change_role;
use children::Children;
use duty::DutyKeeper;
use failover::{advance_failover, watch_failover};
use handles::RoleHandles;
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
    role: Arc<RoleHandles>,
    children: Children,
    timer: Option<ChildTask>,
    heartbeat: Heartbeat,
    duties: DutyKeeper,
}

/// The state for a new node. It handles messages in their sender's thread, also before the actor has started.
pub fn new_owner(publisher: RolePublisher) -> Arc<dyn RoleOwner> {
    Arc::new(RoleState::new(publisher))
}

/// Starts the actor on `core`.
pub fn start(node: &Arc<Node>, dispatch: Dispatch, core: &Core) {
    let actor = RoleActor {
        role: Arc::new(RoleHandles::of(node)),
        children: Children::new(node.clone(), dispatch),
        timer: None,
        heartbeat: Heartbeat::default(),
        duties: DutyKeeper::default(),
    };
    let mailbox = RoleState::of(node).mailbox();
    mailbox.send_once(RoleMessage::RoleChanged);
    core.spawn(node.store().supervisor().actor(services::ROLE, mailbox, async { actor }));
}

/// Handles an event in the sender's thread. REPLICAOF must change the role before it answers, also inside a transaction, and a group
/// must before the actor runs. What takes time, such as the link to a new primary, follows in the actor.
pub fn handle_now(node: &Node, all: &AllShards<'_>, event: RoleEvent) {
    change_role(&RoleHandles::of(node), all, event);
}

impl Actor for RoleActor {
    type Message = RoleMessage;

    async fn handle(&mut self, message: RoleMessage) {
        let role = self.role.clone();
        let is_news = !matches!(message, RoleMessage::Tick);
        match message {
            RoleMessage::Tick | RoleMessage::BacklogStarted => {}
            RoleMessage::RoleChanged => self.children.renew_link(),
            RoleMessage::TakeoverAnswered(epoch, event, _done) => {
                let all = role.shards.suspend().await;
                if role.data.is_current(epoch) {
                    change_role(&role, &all, event);
                }
            }
            RoleMessage::BatchAbandoned => role.data.restore_copy().await,
            RoleMessage::DutyAssigned(assignment) => {
                // The duty may load the data, and the old link must not load a second copy beside it.
                if role.data.is_unloaded() {
                    self.children.end_link();
                }
                self.duties.take_on(&role, assignment).await;
                self.children.review_slots().await;
            }
            RoleMessage::SlotsAssigned(assignment) => {
                self.children.assign_slots(&role, assignment).await;
            }
            RoleMessage::Answer(client, outcome) => _ = client.send(outcome),
        }
        if is_news {
            role.news.announce(Topic::State);
        }
        self.run_timers().await;
    }
}

impl RoleActor {
    /// Does what is due on a primary, and sets the timer for the next time. A node without replicas has no timer.
    async fn run_timers(&mut self) {
        let present = self.role.replication.peers().role().clone();
        self.timer = match present {
            Role::Fenced(order) => {
                advance_failover(&self.role).await;
                Some(ChildTask::spawn(abort_on_panic(watch_failover(self.role.clone(), order))))
            }
            Role::Primary => {
                let pause = self.heartbeat.beat(&self.role);
                pause.map(|pause| self.role.state.mailbox().send_after(pause, RoleMessage::Tick))
            }
            Role::Handing { .. } | Role::Replica(_) | Role::Idle => None,
        };
    }
}
