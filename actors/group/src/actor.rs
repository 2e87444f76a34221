//! The group's actor: gives the controller its events, and performs its actions in order.
//!
//! Actions wait for the saves before them, while the actor goes on. Only the end of a reign waits for no save that is late. While a save
//! fails, the node only listens, and the others take it for lost. If the save does not end, the actor waits for it.

use super::boot_watch::BootWatch;
use super::bus::{Bus, Credentials, Recognition};
use super::data_status::DataWatch;
use super::dialers::Dialers;
use super::host::GroupHost;
use super::lease::Lease;
use super::state_file::StateFile;
use super::{agreed, former_primary, relay, settings};
use simurgh_cluster::group::sentinel::{self, AskedPort, SentinelEvent};
use simurgh_cluster::group::{
    Assignment, Duty, GroupAction, GroupController, GroupEvent, GroupSettings, GroupView, NodeHealth, Order,
    STATE_FILE, SavedState,
};
use simurgh_kernel::actor::{Actor, ChildTask};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::Listener;
use simurgh_kernel::sync::{Notify, broadcast, oneshot};
use simurgh_kernel::time::monotonic_ms;
use simurgh_kernel::{core, random, sim_hooks, time};
use simurgh_log::{Log, LogEvent};
use simurgh_node::Node;
use simurgh_node::registry::Clients;
use simurgh_store::configuration::Configuration;
use simurgh_store::control::group::{GroupHandle, GroupMessage, LoadedData, OrderOutcome};
use simurgh_store::control::idleness::Idleness;
use simurgh_store::control::pause::{Pause, WriteFence};
use simurgh_store::control::shutdown::Shutdown;
use simurgh_store::facts::GroupFact;
use simurgh_store::news::Topic;
use simurgh_store::persistence::manifest_file::AofFiles;
use simurgh_store::role::{Replication, RoleMessage};
use simurgh_store::services;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

pub(super) struct GroupArguments {
    pub node: Arc<Node>,
    pub settings: GroupSettings,
    pub saved: Option<SavedState>,
    pub listeners: Vec<Listener>,
    pub file: Arc<StateFile>,
    pub boots: Arc<BootWatch>,
    pub entered: Arc<Notify>,
    pub loaded: oneshot::Receiver<LoadedData>,
    pub first: Option<(Order, oneshot::Sender<OrderOutcome>)>,
}

/// The result of an event, while it waits for a save.
#[derive(Default)]
struct Step {
    actions: Vec<GroupAction>,
    view: Option<Arc<GroupView>>,
    is_vetted: bool,
    may_stop: bool,
    has_taken_leave: bool,
}

pub(super) struct GroupActor {
    group: Arc<GroupHandle>,
    configuration: Arc<Configuration>,
    log: Arc<Log>,
    files: Arc<AofFiles>,
    pause: Arc<Pause>,
    shutdown: Arc<Shutdown>,
    replication: Arc<Replication>,
    is_cluster: bool,
    idleness: Arc<Idleness>,
    clients: Arc<Clients>,
    data: DataWatch,
    host: Arc<dyn GroupHost>,
    credentials: Arc<Lock<Credentials>>,
    controller: GroupController,
    lease: Lease,
    dialers: Dialers,
    /// For the subscribers of the Sentinel port.
    events: broadcast::Sender<SentinelEvent>,
    /// The clients that wait, by ticket.
    waiting: BTreeMap<u64, oneshot::Sender<OrderOutcome>>,
    last_ticket: u64,
    file: Arc<StateFile>,
    boots: Arc<BootWatch>,
    /// Each with the number of the save that it waits for.
    held: VecDeque<(u64, Step)>,
    /// The node has led, and its next duty waits for a save.
    is_deposed: bool,
    /// The version of the configuration that the controller has.
    generation: u64,
    timer: ChildTask,
    /// The node was alone at its last tick, so the next one comes late if the node stays idle.
    may_sleep: bool,
    election: Option<tracing::Span>,
}

impl GroupActor {
    /// Waits for the data, unless the node may vote without it.
    pub async fn start(
        GroupArguments { node, settings, saved, listeners, file, boots, entered, loaded, first }: GroupArguments,
    ) -> Self {
        let events = node.group().sentinel.lock().events.clone();
        let mut data = DataWatch::new(&node, entered);
        let mut loaded = Box::pin(until_loaded(node.clone(), loaded));
        let may_vote = saved.as_ref().is_some_and(SavedState::may_vote_while_loading);
        // Most starts are so quick that a run of its own for the load would gain nothing.
        match time::timeout(Duration::from_millis(settings.rules.timeout_ms / 4), &mut loaded).await {
            Ok(found) => data.begin(found),
            Err(_) if !may_vote => data.begin(loaded.await),
            Err(_) => {
                let actor = node.group().mailbox.clone();
                core::spawn(async move { actor.send(GroupMessage::Loaded(loaded.await)) });
            }
        }
        let status = data.status(file.progress());
        let now_ms = monotonic_ms() as u64;
        let controller = GroupController::new(settings, saved, status, random::entropy_u64(), now_ms);
        if let Some((order, answer)) = first {
            node.group().mailbox.send(GroupMessage::Ordered(order, answer));
        }
        node.group().mailbox.send(GroupMessage::Tick);
        let credentials =
            Arc::new(Lock::new(Credentials { run: controller.run(), recognition: Recognition::of(&controller) }));
        let bus = Bus::new(node.clone(), credentials.clone());
        start_tasks(&node, &bus, listeners);
        Self {
            timer: ChildTask::default(),
            may_sleep: false,
            election: None,
            lease: Lease::default(),
            group: node.group().clone(),
            configuration: node.configuration().clone(),
            log: node.store().log().clone(),
            files: node.store().files().clone(),
            pause: node.store().pause().clone(),
            shutdown: node.store().shutdown().clone(),
            replication: node.store().replication().clone(),
            is_cluster: node.store().layout().hasher.is_for_cluster(),
            idleness: node.store().idleness().clone(),
            clients: node.clients().clone(),
            data,
            credentials,
            controller,
            dialers: Dialers::new(bus.clone(), bus.patience()),
            host: bus,
            events,
            waiting: BTreeMap::new(),
            last_ticket: 0,
            file,
            boots,
            held: VecDeque::new(),
            is_deposed: false,
            generation: u64::MAX,
        }
    }
}

impl Actor for GroupActor {
    type Message = GroupMessage;

    async fn handle(&mut self, message: GroupMessage) {
        if self.may_sleep && !matches!(message, GroupMessage::Tick) {
            // What this message begins may need the next tick soon.
            self.idleness.note_work();
        }
        match message {
            GroupMessage::Tick => self.tick().await,
            GroupMessage::Happened(event) => _ = self.step(event).await,
            GroupMessage::Loaded(found) => {
                self.data.begin(found);
                let _ = self.step(GroupEvent::Loaded).await;
                self.credentials.lock().run = self.controller.run();
            }
            GroupMessage::Received(envelope, verdict) => {
                _ = verdict.send(self.step(GroupEvent::Received(envelope)).await)
            }
            GroupMessage::Ordered(order, answer) => {
                // Before GROUP CREATE, any other step would find the node in no group, and close its clients.
                if !matches!(order, Order::Found { .. }) {
                    self.follow_configuration().await;
                }
                self.last_ticket += 1;
                self.waiting.insert(self.last_ticket, answer);
                let _ = self.step(GroupEvent::Ordered { ticket: self.last_ticket, order }).await;
            }
        }
    }
}

fn start_tasks(node: &Arc<Node>, bus: &Arc<Bus>, listeners: Vec<Listener>) {
    let supervisor = node.store().supervisor();
    for listener in listeners.into_iter().map(Arc::new) {
        core::spawn(supervisor.restarting(services::BUS, bus.clone(), move |bus| bus.accept(listener.clone())));
    }
    core::spawn(supervisor.restarting(services::BUS, node.clone(), forward_changes));
    core::spawn(supervisor.restarting(services::MESSAGE_RELAY, bus.clone(), relay::send_messages));
}

/// Never returns if the load has failed, because the process ends then.
async fn until_loaded(node: Arc<Node>, loaded: oneshot::Receiver<LoadedData>) -> LoadedData {
    let Ok(found) = loaded.await else { return std::future::pending().await };
    node.store().news().until(Topic::State, || node.store().replication().has_actor()).await;
    found
}

async fn forward_changes(node: Arc<Node>) {
    loop {
        node.store().log().wakes_group.notified().await;
        node.group().tell(GroupEvent::DataChanged);
    }
}

impl GroupActor {
    async fn tick(&mut self) {
        self.log.tell(LogEvent::Ticked);
        self.follow_configuration().await;
        let _ = self.step(GroupEvent::Ticked).await;
        self.dialers.close_unused();
        let pause = Duration::from_millis(self.controller.next_tick_ms());
        self.may_sleep = self.is_alone();
        self.timer = if self.may_sleep {
            // Nobody can replace this node, and the next step renews the lease.
            self.pause.set_lease(None);
            self.tick_unless_idle(pause)
        } else {
            self.group.mailbox.send_after(pause, GroupMessage::Tick)
        };
    }

    /// Sends the actor a tick after `period`, or after a second if the node stays idle.
    fn tick_unless_idle(&self, period: Duration) -> ChildTask {
        let idleness = self.idleness.clone();
        let group = self.group.clone();
        ChildTask::spawn(async move {
            idleness.pause(period).await;
            group.mailbox.send_once(GroupMessage::Tick);
        })
    }

    /// Whether the node leads a cluster of one, and calls no other node. Its ticks then detect no failure and send no heartbeat.
    fn is_alone(&self) -> bool {
        self.controller.map().is_some_and(|map| map.nodes.len() == 1)
            && self.dialers.is_empty()
            && self.waiting.is_empty()
            && self.held.is_empty()
            && self.log.progress().led.is_some()
            && !self.pause.has_fence(WriteFence::Unconfirmed)
    }

    async fn follow_configuration(&mut self) {
        let generation = self.configuration.generation();
        if std::mem::replace(&mut self.generation, generation) != generation
            && let Ok(settings) = settings::read(&self.configuration.current().settings)
        {
            let _ = self.step(GroupEvent::Configured(Box::new(settings))).await;
        }
    }

    /// The error is the reason to end the connection that has brought the event.
    async fn step(&mut self, event: GroupEvent) -> Result<(), &'static str> {
        if !self.file.progress().fails_awaited() {
            self.lease.renew(&self.log, &self.pause, &self.controller);
        }
        self.outwait_failing_disk().await;
        let saves = self.file.progress();
        self.release(saves.written);
        let status = self.data.status(saves);
        let mut verdict = Ok(());
        let mut step = Step::default();
        for action in self.controller.on(event, status, monotonic_ms() as u64) {
            if let GroupAction::Disconnect(reason) = action {
                verdict = Err(reason);
            } else if matches!(action, GroupAction::SendAtOnce(..)) && saves.fails_awaited() {
                continue;
            } else if action.may_overtake() {
                if matches!(action, GroupAction::Save(_)) {
                    self.held.push_back((saves.asked, std::mem::take(&mut step)));
                }
                self.perform(Step { actions: vec![action], ..Step::default() });
            } else {
                self.fence_if_deposed(&action);
                step.actions.push(action);
            }
        }
        self.credentials.lock().recognition = Recognition::of(&self.controller);
        step.view = self.controller.has_news().then(|| Arc::new(self.controller.view()));
        step.is_vetted = self.controller.is_vetted();
        step.may_stop = self.controller.may_stop();
        step.has_taken_leave = self.controller.has_taken_leave();
        self.held.push_back((self.file.progress().asked, step));
        self.release(saves.written);
        if self.is_deposed && (saves.fails_awaited() || saves.waited_ms() > self.controller.rules().timeout_ms / 2) {
            self.abdicate_unsaved();
        }
        verdict
    }

    /// The new duty waits for a save, and lifts the fence. Until then nothing else would keep asynchronous writes from their replies.
    fn fence_if_deposed(&mut self, action: &GroupAction) {
        let GroupAction::Assign(assigned) = action else { return };
        let leads = self.log.progress().led.is_some();
        self.is_deposed = (leads || self.is_deposed) && !matches!(assigned.duty, Duty::Lead { .. });
        if self.is_deposed && leads && !self.log.status().durability.waits_for_members() {
            self.pause.raise_fence(WriteFence::Switchover);
        }
    }

    /// Gives up the primary's role, and sends its clients to the successor. That needs no durable state: a node never leads after a
    /// restart. Its next duty still waits for the save.
    fn abdicate_unsaved(&mut self) {
        let is_duty = |action: &mut GroupAction| matches!(action, GroupAction::Assign(_));
        let is_route = |action: &mut GroupAction| matches!(action, GroupAction::Route(_));
        let (mut duty, mut route, mut view) = (None, None, None);
        for (_, step) in &mut self.held {
            duty = step.actions.extract_if(.., is_duty).last().or(duty);
            route = step.actions.extract_if(.., is_route).last().or(route);
            view = step.view.take().or(view);
        }
        let Some((_, last)) = self.held.back_mut() else { return };
        if let Some(GroupAction::Assign(next)) = duty {
            if self.log.progress().led.is_some() {
                self.replication.tell(RoleMessage::DutyAssigned(Assignment { duty: Duty::Idle, ..next.clone() }));
            }
            last.actions.push(GroupAction::Assign(next));
        }
        if let Some(GroupAction::Route(slots)) = route {
            self.replication.tell(RoleMessage::SlotsAssigned(slots));
        }
        last.view.clone_from(&view);
        view.into_iter().for_each(|view| self.announce(view));
    }

    fn release(&mut self, written: u64) {
        while let Some((_, step)) = self.held.pop_front_if(|(save, _)| *save <= written) {
            self.perform(step);
        }
        self.is_deposed &= !self.held.is_empty();
    }

    fn perform(&mut self, Step { actions, view, is_vetted, may_stop, has_taken_leave }: Step) {
        if let Some(view) = &view {
            let begun = self.election.take();
            self.election =
                view.is_electing.then(|| begun.unwrap_or_else(|| tracing::debug_span!("election", epoch = view.epoch)));
        }
        let _election = self.election.clone().map(tracing::Span::entered);
        let mut answers = Vec::new();
        let mut for_role = Vec::new();
        for action in actions {
            match action {
                GroupAction::Save(bytes) => self.file.save(bytes),
                GroupAction::Refresh(bytes) => self.file.refresh(bytes),
                GroupAction::Connect(address) => _ = self.dialers.to(address),
                GroupAction::Send(address, frame) | GroupAction::SendAtOnce(address, frame) => {
                    _ = self.dialers.to(address).try_send(frame)
                }
                GroupAction::Assign(duty) => for_role.push(RoleMessage::DutyAssigned(duty)),
                GroupAction::Route(slots) => for_role.push(RoleMessage::SlotsAssigned(slots)),
                GroupAction::SetUsers(changes) => self.host.set_users(&changes),
                GroupAction::Answer { ticket, outcome } => {
                    answers.extend(self.waiting.remove(&ticket).zip(Some(outcome)))
                }
                GroupAction::Disconnect(_) => unreachable!("`step` answers the connection"),
                GroupAction::Inform(line) => tracing::info!("{line}"),
                GroupAction::Warn(line) => tracing::warn!("{line}"),
            }
        }
        if let Some(view) = view {
            self.publish(view, is_vetted);
        }
        let replication = &self.replication;
        for_role.into_iter().for_each(|message| replication.tell(message));
        // A client's next command sees the result of its order.
        for (client, outcome) in answers {
            if self.is_cluster {
                replication.tell(RoleMessage::Answer(client, outcome));
            } else {
                let _ = client.send(outcome);
            }
        }
        if may_stop {
            self.shutdown.departure.allow();
        }
        if has_taken_leave {
            self.shutdown.departure.note_leave_taken();
        }
    }

    /// Waits for a save that does not end. The actions behind it would pile up, and no other node hears this one, so it gives up its duty.
    async fn outwait_failing_disk(&mut self) {
        let saves = self.file.progress();
        if !saves.is_saving() || saves.waited_ms() < self.controller.save_patience_ms(saves.is_failing) {
            return;
        }
        tracing::warn!("This node waits for its disk to write {STATE_FILE}, and gives up its duty in the group");
        self.replication.tell(RoleMessage::DutyAssigned(self.controller.stand_aside()));
        if let Some(view) = self.group.view() {
            self.group.publish(Arc::new(view.cut_off_by(format!("This node cannot write {STATE_FILE}"))));
        }
        // The next event assigns a duty that is up to date.
        for (_, step) in &mut self.held {
            step.actions.retain(|action| !matches!(action, GroupAction::Assign(_)));
        }
        self.file.until_saved().await;
    }

    fn publish(&self, view: Arc<GroupView>, is_vetted: bool) {
        sim_hooks::report_fact(|| GroupFact::Stepped { view: view.clone(), is_vetted });
        self.files.kept.note_group(&view);
        agreed::follow_view(&self.configuration, &self.log, &view);
        self.boots.follow(&view, &self.configuration.current().settings);
        self.announce(view);
    }

    /// Shows the view to clients. Sentinel's events stay on this node. They never enter the change stream.
    fn announce(&self, view: Arc<GroupView>) {
        let Some(before) = self.group.publish(view.clone()).filter(|before| has_news(before, &view)) else {
            return;
        };
        log_changes(&before, &view);
        if !self.is_cluster {
            former_primary::dismiss_clients(&self.group, &self.clients, self.data.is_starting(), &before, &view);
        }
        self.host.publish_events(&before, &view);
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
