//! The supervisor actor: starts a node's long-lived actors and handles their failures.
//!
//! | child | when it fails |
//! | --- | --- |
//! | listener | it is started again on the same socket; one whose socket was stopped ends |
//! | cron | it is started again |
//! | log writer, snapshotter, indexer, role, group | the node stops: recovery goes by what is on the disk |
//! | the supervisor itself | the node stops, because the children end with it |
//!
//! Connections and shards are not supervised. A panic in a connection closes it, and a panic with a shard held stops
//! the node.

use crate::lifecycle::StartError;
use crate::lifecycle::cron::Cron;
use crate::session::listener::ListenerActor;
use simurgh_kernel::actor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, SupervisionEvent};
use simurgh_kernel::core::{self, Core};
use simurgh_kernel::net::Listener;
use simurgh_kernel::sync::oneshot;
use simurgh_node::Node;
use simurgh_node::listening::SupervisorMessage;
use std::sync::Arc;

/// The children that are not started again, for the log.
const VITAL_CHILD: &str =
    "the writer of the append-only file or of snapshots, the indexer, or the actor of the role or group,";

/// The arguments for starting the supervised actors.
pub(crate) struct Children {
    pub node: Arc<Node>,
    pub listeners: Vec<Arc<Listener>>,
    pub cores: Arc<Vec<Core>>,
}

/// A child that is started again when it fails.
#[derive(Clone)]
enum Child {
    Listener(Arc<Listener>),
    Cron,
}

/// The supervisor.
pub(crate) struct Supervisor;

pub(crate) struct SupervisorState {
    node: Arc<Node>,
    cores: Arc<Vec<Core>>,
    children: Vec<(ActorId, Child)>,
}

/// Starts the supervisor, and with it listeners and timers, on `core`.
pub(crate) async fn supervise(
    node: &Arc<Node>,
    listeners: Vec<Listener>,
    cores: &Arc<Vec<Core>>,
    core: &Core,
) -> Result<ActorCell, StartError> {
    let listeners: Vec<_> = listeners.into_iter().map(Arc::new).collect();
    let children = Children { node: node.clone(), listeners: listeners.clone(), cores: cores.clone() };
    let (answer, started) = oneshot::channel();
    core.spawn(async move {
        match Actor::spawn(None, Supervisor, children).await {
            Ok((supervisor, task)) => {
                let _ = answer.send(Ok(supervisor));
                // An orderly stop drops this task with its core, before the wait ends.
                let _ = task.await;
                stop_node("the supervisor of the background tasks has ended");
            }
            Err(error) => drop(answer.send(Err(error.to_string()))),
        }
    });
    let supervisor = started.await.unwrap_or_else(|_| Err("their thread ended".into())).map_err(StartError::Actor)?;
    node.listening.begin(listeners, supervisor.clone());
    Ok(supervisor.get_cell())
}

fn stop_node(cause: &str) -> ! {
    tracing::error!(
        "internal error, please report it: {cause}. The server stops because it can no longer save writes; \
         start it again to load what is on the disk"
    );
    core::abort_node()
}

impl SupervisorState {
    fn remove(&mut self, actor: &ActorCell) -> Option<Child> {
        let index = self.children.iter().position(|(id, _)| *id == actor.get_id())?;
        Some(self.children.swap_remove(index).1)
    }

    async fn start(&mut self, child: Child, supervisor: ActorCell) -> Result<(), ActorProcessingErr> {
        let node = self.node.clone();
        let (actor, _) = match &child {
            Child::Listener(listener) => {
                let arguments = (node, listener.clone(), self.cores.clone());
                let (actor, task) = Actor::spawn_linked(None, ListenerActor, arguments, supervisor).await?;
                (actor.get_cell(), task)
            }
            Child::Cron => {
                let (actor, task) = Actor::spawn_linked(None, Cron, node, supervisor).await?;
                (actor.get_cell(), task)
            }
        };
        self.children.push((actor.get_id(), child));
        Ok(())
    }
}

impl Actor for Supervisor {
    type Msg = SupervisorMessage;
    type State = SupervisorState;
    type Arguments = Children;

    async fn pre_start(
        &self,
        myself: ActorRef<SupervisorMessage>,
        children: Children,
    ) -> Result<SupervisorState, ActorProcessingErr> {
        let mut state = SupervisorState { node: children.node, cores: children.cores, children: Vec::new() };
        for listener in children.listeners {
            state.start(Child::Listener(listener), myself.get_cell()).await?;
        }
        state.start(Child::Cron, myself.get_cell()).await?;
        Ok(state)
    }

    async fn handle(
        &self,
        myself: ActorRef<SupervisorMessage>,
        SupervisorMessage::Listen(listener): SupervisorMessage,
        state: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        state.start(Child::Listener(listener), myself.get_cell()).await
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<SupervisorMessage>,
        event: SupervisionEvent,
        state: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorTerminated(actor, ..) = &event
            && state.remove(actor).is_none()
            && !state.node.store.shutdown.is_asked()
        {
            stop_node(&format!("{VITAL_CHILD} has ended"));
        }
        let SupervisionEvent::ActorFailed(actor, error) = event else { return Ok(()) };
        let Some(child) = state.remove(&actor) else {
            stop_node(&format!("{VITAL_CHILD} has failed: {error}"));
        };
        let name = if matches!(child, Child::Cron) { "the timer" } else { "a listener" };
        tracing::error!("internal error, please report it: {name} has failed and is started again: {error}");
        state.start(child, myself.get_cell()).await
    }
}
