//! The group's actor: gives the controller its events, and performs its actions in order.
//!
//! It waits for each save. So a node whose disk fails falls silent, and the others take it for lost.

use super::bus::{Bus, Dialers};
use super::data_status::DataWatch;
use super::state_file::StateFile;
use super::{relay, settings, users};
use simurgh_cluster::group::sentinel::{self, AskedPort, SentinelEvent};
use simurgh_cluster::group::{
    GroupAction, GroupController, GroupEvent, GroupSettings, GroupView, NodeHealth, Order, STATE_FILE, SavedState,
};
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::net::Listener;
use simurgh_kernel::sync::{broadcast, oneshot};
use simurgh_kernel::{core, random, rehearsal, time};
use simurgh_node::Node;
use simurgh_node::observers::NO_CLIENT;
use simurgh_node::observers::pubsub::Publisher;
use simurgh_store::control::group::{GroupMessage, OrderOutcome};
use simurgh_store::facts::GroupFact;
use simurgh_store::stream::peers::monotonic_ms;
use simurgh_store::stream::role_messages::RoleMessage;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

pub(super) struct GroupActor;

pub(super) struct GroupArguments {
    pub node: Arc<Node>,
    pub settings: GroupSettings,
    pub saved: Option<SavedState>,
    pub listeners: Vec<Listener>,
    pub has_keys: bool,
    pub events: broadcast::Sender<SentinelEvent>,
    pub first: Option<(Order, oneshot::Sender<OrderOutcome>)>,
}

pub(super) struct GroupState {
    node: Arc<Node>,
    controller: GroupController,
    data: DataWatch,
    dialers: Dialers,
    /// For the subscribers of the Sentinel port.
    events: broadcast::Sender<SentinelEvent>,
    /// The clients that wait, by ticket.
    waiting: BTreeMap<u64, oneshot::Sender<OrderOutcome>>,
    last_ticket: u64,
    file: StateFile,
    /// The version of the configuration that the controller has.
    generation: u64,
}

impl Actor for GroupActor {
    type Msg = GroupMessage;
    type State = GroupState;
    type Arguments = GroupArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<GroupMessage>,
        GroupArguments { node, settings, saved, listeners, has_keys, events, first }: GroupArguments,
    ) -> Result<GroupState, ActorProcessingErr> {
        node.store.replication.role_actor.started().await;
        // On a node that has been serving, the head may not be on the disk yet.
        let loaded = node.store.stream.marked_head(&node.store.log).filter(|_| first.is_none());
        let mut data = DataWatch::new(has_keys, loaded.and_then(|head| head.place()));
        let (status, now_ms) = (data.status(&node), monotonic_ms() as u64);
        let controller = GroupController::new(settings, saved, status, random::entropy_u64(), now_ms);
        if let Some((order, answer)) = first {
            myself.cast(GroupMessage::Ordered(order, answer))?;
        }
        myself.cast(GroupMessage::Happened(GroupEvent::Ticked))?;
        node.group.connect(myself);
        let bus = Bus::new(node.clone(), controller.run());
        listeners.into_iter().for_each(|listener| core::spawn(bus.clone().accept(listener)));
        core::spawn(forward_changes(node.clone()));
        core::spawn(relay::send_messages(node.clone(), bus.clone()));
        let (dialers, file) = (Dialers::new(bus), StateFile::new(node.store.disk.clone()));
        Ok(GroupState {
            node,
            controller,
            data,
            dialers,
            events,
            waiting: BTreeMap::new(),
            last_ticket: 0,
            file,
            generation: u64::MAX,
        })
    }

    async fn handle(
        &self,
        _myself: ActorRef<GroupMessage>,
        message: GroupMessage,
        state: &mut GroupState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            GroupMessage::Happened(GroupEvent::Ticked) => state.tick().await,
            GroupMessage::Happened(event) => _ = state.step(event).await,
            GroupMessage::Received(envelope, verdict) => {
                _ = verdict.send(state.step(GroupEvent::Received(envelope)).await)
            }
            GroupMessage::Ordered(order, answer) => {
                // Before GROUP CREATE, any other step would find the node in no group, and close its clients.
                if !matches!(order, Order::Found { .. }) {
                    state.follow_configuration().await;
                }
                state.last_ticket += 1;
                state.waiting.insert(state.last_ticket, answer);
                let _ = state.step(GroupEvent::Ordered { ticket: state.last_ticket, order }).await;
            }
        }
        Ok(())
    }
}

async fn forward_changes(node: Arc<Node>) {
    loop {
        node.store.commitment.changed.notified().await;
        node.group.tell(GroupEvent::DataChanged);
    }
}

impl GroupState {
    async fn tick(&mut self) {
        // The log writer announces nothing when a new base makes its position count again.
        self.node.store.commitment.note_own_sync(&self.node.store.log, None);
        self.follow_configuration().await;
        let _ = self.step(GroupEvent::Ticked).await;
        self.file.continue_refresh();
        self.dialers.close_unused();
        let (node, pause) = (self.node.clone(), Duration::from_millis(self.controller.next_tick_ms()));
        core::spawn(async move {
            time::sleep(pause).await;
            node.group.tell(GroupEvent::Ticked);
        });
    }

    async fn follow_configuration(&mut self) {
        let generation = self.node.configuration.generation();
        if std::mem::replace(&mut self.generation, generation) != generation
            && let Ok(settings) = settings::read(&self.node.configuration.current().settings)
        {
            let _ = self.step(GroupEvent::Configured(Box::new(settings))).await;
        }
    }

    /// The error is the reason to end the connection that has brought the event.
    async fn step(&mut self, event: GroupEvent) -> Result<(), &'static str> {
        let (status, mut verdict, mut answers) = (self.data.status(&self.node), Ok(()), Vec::new());
        let (mut has_duty, mut for_role) = (true, Vec::new());
        for action in self.controller.on(event, status, monotonic_ms() as u64) {
            match action {
                GroupAction::Save(bytes) => has_duty = self.save(bytes).await,
                GroupAction::Refresh(bytes) => self.file.refresh(bytes),
                GroupAction::Connect(address) => _ = self.dialers.to(address),
                GroupAction::Send(address, frame) => _ = self.dialers.to(address).try_send(frame),
                // The next event assigns one that is up to date.
                GroupAction::Assign(_) if !has_duty => {}
                GroupAction::Assign(duty) => for_role.push(RoleMessage::DutyAssigned(duty)),
                GroupAction::Route(slots) => for_role.push(RoleMessage::SlotsAssigned(slots)),
                GroupAction::SetUsers(changes) => users::put_in_force(&self.node, &changes),
                GroupAction::Answer { ticket, outcome } => {
                    answers.extend(self.waiting.remove(&ticket).zip(Some(outcome)))
                }
                GroupAction::Disconnect(reason) => verdict = Err(reason),
                GroupAction::Inform(line) => tracing::info!("{line}"),
                GroupAction::Warn(line) => tracing::warn!("{line}"),
            }
        }
        if self.controller.has_news() {
            self.publish(Arc::new(self.controller.view()));
        }
        let role_actor = &self.node.store.replication.role_actor;
        for_role.into_iter().for_each(|message| role_actor.tell(message));
        // A client's next command sees the result of its order.
        for (client, outcome) in answers {
            if self.node.store.layout.hasher.is_for_cluster() {
                role_actor.tell(RoleMessage::Answer(client, outcome));
            } else {
                let _ = client.send(outcome);
            }
        }
        verdict
    }

    /// Returns false if the save took so long that the node has given up its duty meanwhile.
    async fn save(&mut self, bytes: Vec<u8>) -> bool {
        let mut saved = pin!(self.file.save(bytes));
        if time::timeout(Duration::from_millis(self.controller.patience_ms()), &mut saved).await.is_ok() {
            return true;
        }
        tracing::warn!("This node waits for its disk to write {STATE_FILE}, and gives up its duty in the group");
        self.node.store.replication.role_actor.tell(RoleMessage::DutyAssigned(self.controller.stand_aside()));
        if let Some(view) = self.node.group.view() {
            self.node.group.publish(Arc::new(view.cut_off_by(format!("This node cannot write {STATE_FILE}"))));
        }
        saved.await;
        false
    }

    /// Sentinel's events stay on this node. They never enter the change stream.
    fn publish(&self, view: Arc<GroupView>) {
        rehearsal::testify(|| GroupFact::Stepped { view: view.clone(), is_vetted: self.controller.is_vetted() });
        let Some(before) = self.node.group.publish(view.clone()).filter(|before| has_news(before, &view)) else {
            return;
        };
        log_changes(&before, &view);
        let sender = Publisher { client: NO_CLIENT, embargo: None };
        crate::sentinel_port::route::tell_client_ports(&self.node, &before, &view, &sender);
        for event in sentinel::events(&before, &view, AskedPort::Sentinel) {
            // An error means that nobody listens.
            let _ = self.events.send(event);
        }
    }
}

fn has_news(before: &GroupView, now: &GroupView) -> bool {
    (before.epoch, before.is_electing, before.nodes.len()) != (now.epoch, now.is_electing, now.nodes.len())
        || before.version != now.version
        || before.nodes.iter().zip(&now.nodes).any(|(old, new)| (old.health, &old.entry) != (new.health, &new.entry))
}

fn log_changes(before: &GroupView, now: &GroupView) {
    for node in now.nodes.iter().filter(|node| node.id != now.own_id) {
        let (name, was_down) = (&node.entry.name, before.node(node.id).map(|old| old.health == NodeHealth::Down));
        match (was_down, node.health == NodeHealth::Down) {
            (Some(false), true) => tracing::warn!("The node {name} of the group is silent or has stopped"),
            (Some(true), false) => tracing::info!("The node {name} of the group answers"),
            _ => {}
        }
    }
    if now.version > before.version {
        tracing::info!(
            "The group speaks version {} of its protocol, so no node can go back to a release without it",
            now.version
        );
    }
    if now.is_electing && !before.is_electing {
        tracing::info!("The group elects a primary for epoch {}", now.epoch);
    }
}
