//! The way to the role's actor (`actors/replication/src/role_actor.rs`), for the code below it.

use simurgh_cluster::group::{Assignment, SlotAssignment};
use simurgh_kernel::actor::{ActorCell, ActorRef};
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::time;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// What has happened.
pub enum RoleMessage {
    /// The node has another primary or none, or a FAILOVER has begun.
    RoleChanged,
    /// A replica has begun a full sync, so the stream has a backlog.
    BacklogStarted,
    /// A member has applied a part of a batch and could not finish it.
    BatchAbandoned,
    /// The timer of this number has run out.
    TimerFired(u64),
    /// The group has decided what this node does.
    DutyAssigned(Assignment),
    /// In cluster mode: the map has changed, or the node has left its cluster.
    SlotsAssigned(Option<SlotAssignment>),
    /// The outcome of a client's order. It passes through here, so that the client's next command sees all earlier messages done.
    Answer(oneshot::Sender<Result<(), String>>, Result<(), String>),
}

/// Clients can cause the first two messages at any rate, so at most one of each waits in the mailbox.
#[derive(Debug, Default)]
pub struct RoleHandle {
    actor: OnceLock<ActorRef<RoleMessage>>,
    is_change_told: AtomicBool,
    is_backlog_told: AtomicBool,
}

impl RoleHandle {
    pub fn connect(&self, actor: ActorRef<RoleMessage>) {
        self.actor.get_or_init(|| actor);
    }

    /// Waits until the actor runs, which is the last step of a node's start.
    pub async fn started(&self) -> ActorCell {
        loop {
            if let Some(actor) = self.actor.get() {
                return actor.get_cell();
            }
            time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn flag_of(&self, message: &RoleMessage) -> Option<&AtomicBool> {
        match message {
            RoleMessage::RoleChanged => Some(&self.is_change_told),
            RoleMessage::BacklogStarted => Some(&self.is_backlog_told),
            RoleMessage::BatchAbandoned
            | RoleMessage::TimerFired(_)
            | RoleMessage::DutyAssigned(_)
            | RoleMessage::SlotsAssigned(_)
            | RoleMessage::Answer(..) => None,
        }
    }

    /// Does nothing before the actor has started. It reads the role then.
    pub fn tell(&self, message: RoleMessage) {
        if let Some(actor) = self.actor.get()
            && !self.flag_of(&message).is_some_and(|flag| flag.swap(true, Ordering::AcqRel))
        {
            // This fails only while the node stops.
            let _ = actor.cast(message);
        }
    }

    /// The actor has taken the message, and is about to look at the state.
    pub fn note_taken(&self, message: &RoleMessage) {
        if let Some(flag) = self.flag_of(message) {
            flag.swap(false, Ordering::AcqRel);
        }
    }
}
