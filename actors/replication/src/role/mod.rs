//! The role's actor. Only this folder changes the role, by the pure machine `simurgh_cluster::role`. Others read what `Replication` publishes.
//!
//! It runs on the first connection core, as its children do: the link to a primary, and the tasks for slots.
//!
//! | file | subject |
//! | --- | --- |
//! | `state` | the machine and the links, which it publishes as `Replication` |
//! | `news` | what the links tell it |
//! | `provenance` | whether a full sync may replace the data without a copy |
//! | `handles`, `tasks` | what the actor may reach, and the work that it may only order |
//! | `change` | performs the machine's actions |
//! | `duty`, `urgent_hold` | the role that a group assigns, and the suspension of the shards for it |
//! | `failover` | the wait of a FAILOVER for its target |
//! | `heartbeat` | PINGs, and the lifetime of the backlog |

pub(crate) mod change;
pub(crate) mod duty;
mod failover;
pub(crate) mod handles;
mod heartbeat;
pub(crate) mod news;
pub(crate) mod provenance;
pub(crate) mod state;
pub(crate) mod tasks;
pub(crate) mod urgent_hold;

use crate::history::is_current;
use crate::slots::SlotKeeper;
use change::change_role;
use duty::DutyKeeper;
use failover::{advance_failover, watch_failover};
use handles::RoleHandles;
use heartbeat::Heartbeat;
use simurgh_cluster::role::{Role, RoleEvent};
use simurgh_kernel::actor::{Actor, ChildTask, Supervisor};
use simurgh_kernel::core::{Core, abort_on_panic};
use simurgh_node::Node;
use simurgh_node::role::RoleOwner;
use simurgh_store::news::Topic;
use simurgh_store::role::{RoleMessage, RolePublisher};
use simurgh_store::services;
use simurgh_store::shard::AllShards;
use state::RoleState;
use std::sync::Arc;
use tasks::NodeTasks;

struct RoleActor {
    role: Arc<RoleHandles>,
    tasks: Arc<dyn NodeTasks>,
    /// The link to the primary, and the epoch of the role that it serves.
    link: Option<(u64, ChildTask)>,
    slots: SlotKeeper,
    timer: Option<ChildTask>,
    heartbeat: Heartbeat,
    duties: DutyKeeper,
}

/// The state for a new node. It handles messages in their sender's thread, also before the actor has started.
pub fn new_owner(publisher: RolePublisher) -> Arc<dyn RoleOwner> {
    Arc::new(RoleState::new(publisher))
}

/// Starts the actor on `core`.
pub(crate) fn start(
    role: RoleHandles,
    slots: SlotKeeper,
    tasks: Arc<dyn NodeTasks>,
    supervisor: &Arc<Supervisor>,
    core: &Core,
) {
    let state = role.state.clone();
    let actor = RoleActor {
        role: Arc::new(role),
        tasks,
        link: None,
        slots,
        timer: None,
        heartbeat: Heartbeat::default(),
        duties: DutyKeeper::default(),
    };
    state.mailbox().send_once(RoleMessage::RoleChanged);
    core.spawn(supervisor.actor(services::ROLE, state.mailbox(), async { actor }));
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
            RoleMessage::RoleChanged => self.renew_link(),
            RoleMessage::TakeoverAnswered(epoch, event, _done) => {
                let all = role.shards.suspend().await;
                if is_current(&role.replication, &role.shutdown, epoch) {
                    change_role(&role, &all, event);
                }
            }
            RoleMessage::BatchAbandoned => self.tasks.restore_copy().await,
            RoleMessage::DutyAssigned(assignment) => {
                // The duty may load the data, and the old link must not load a second copy beside it.
                if role.replacement.is_unloaded() {
                    self.link = None;
                }
                self.duties.take_on(&role, &*self.tasks, assignment).await;
                self.slots.review(&role, &*self.tasks).await;
            }
            RoleMessage::SlotsAssigned(assignment) => {
                self.slots.assign(&role, &*self.tasks, assignment).await;
                self.slots.review(&role, &*self.tasks).await;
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
    /// Ends the link of an earlier epoch, and starts that of the present one.
    fn renew_link(&mut self) {
        let replication = &self.role.replication;
        let has_primary = matches!(replication.peers().role(), Role::Replica(_) | Role::Handing { .. });
        self.link.take_if(|(served, _)| !has_primary || *served != replication.epoch());
        if self.link.is_none() {
            self.link = self.tasks.start_link();
        }
    }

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
