//! Starts a node's part in a group: at its start, or by GROUP CREATE.

use super::actor::{GroupActor, GroupArguments};
use super::boot_watch::{self, BootWatch};
use super::state_file::StateFile;
use super::users_file::{self, OpenEdits, USERS_FILE};
use super::{agreed, contact_file, epoch_file, sentinel_port, settings, users};
use simurgh_cluster::group::{
    GroupEvent, GroupSettings, GroupView, HANDOVER_TIMEOUTS, NODES_FILE_BYTES_MAX, NodesFile, Order, STATE_FILE,
    SavedState,
};
use simurgh_cluster::role::RoleEvent;
use simurgh_kernel::core::Core;
use simurgh_kernel::net::Listener;
use simurgh_kernel::sync::{Notify, oneshot};
use simurgh_kernel::{random, time};
use simurgh_log::{LogEvent, StreamEvent};
use simurgh_node::Node;
use simurgh_node::listening::{BindError, bind_port};
use simurgh_protocol::config::{ConfigKey, GroupDurability};
use simurgh_replication::role;
use simurgh_store::control::group::{LoadedData, OrderOutcome};
use simurgh_store::persistence::boot_marks;
use simurgh_store::services;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// For how long a stop lets the last beacon travel.
const FAREWELL: Duration = Duration::from_millis(20);

/// Why a node cannot take part in a group.
#[derive(Debug, thiserror::Error)]
pub enum GroupError {
    #[error("{0}")]
    Setting(String),
    #[error("cannot read {STATE_FILE} in the data folder: {0}")]
    Unreadable(io::Error),
    #[error("{STATE_FILE} in the data folder {0}. Delete it and set group-peers, and the node joins its group again")]
    State(&'static str),
    #[error(
        "{STATE_FILE} in the data folder {0}. If another node has this node's keys, start it with an empty folder. Otherwise \
         delete the file, start it, send CLUSTER FORGET for its former id and CLUSTER MEET, and run `simurgh cluster recover`"
    )]
    StateInCluster(&'static str),
    #[error("{name} {fault}. Mend it, or move it away, and the node starts alone and without slots")]
    NodesFile { name: String, fault: String },
    #[error(
        "these users have changed in the configuration or the aclfile, but the group keeps them, so the change would have no effect: \
         {0}. Undo the change, start the node, and make the change with ACL SETUSER, ACL DELUSER or ACL LOAD. To go by the group's \
         rules instead, delete {USERS_FILE} in the data folder"
    )]
    EditedUsers(String),
    #[error(
        "database {highest} has keys, which no client could reach in cluster mode. Set cluster-databases to at least {}",
        .highest + 1
    )]
    UnreachableDatabase { highest: usize },
    #[error("{directive}: {error}")]
    Bind { directive: &'static str, error: BindError },
    #[error("cannot start the group's thread: {0}")]
    Thread(io::Error),
}

/// All that can fail in the start of a group's actor, done.
pub struct PreparedGroup {
    settings: GroupSettings,
    saved: Option<SavedState>,
    listeners: Vec<Listener>,
    core: Core,
    sentinel: Vec<Listener>,
    file_core: Core,
    edits: Option<OpenEdits>,
    boots: Arc<BootWatch>,
}

impl PreparedGroup {
    /// `None` if the node has no `group-peers`, no `cluster-enabled` and no state file. Otherwise the node takes no writes from here on.
    pub async fn at_start(node: &Node) -> Result<Option<Self>, GroupError> {
        let declared = node.configuration().current().settings.users.clone();
        // GROUP CREATE needs them too.
        *node.group().declared_users.lock() = Some(declared.clone());
        let is_met = settings::is_formed_by_meetings(&node.configuration().current().settings);
        let unusable = if is_met { GroupError::StateInCluster } else { GroupError::State };
        let saved = match node.store().disk().read(STATE_FILE).await {
            Ok(bytes) => Some(SavedState::decode(&bytes).map_err(unusable)?),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => None,
            Err(error) => return Err(GroupError::Unreadable(error)),
        };
        if saved.is_none() && !settings::asks_for_group(&node.configuration().current().settings) {
            return Ok(None);
        }
        let (mut edits, mut boots) = (None, BootWatch::default());
        if let Some(saved) = &saved {
            boots = BootWatch::new(
                boot_marks::find_stale(node.store().disk().as_ref()).await.map_err(GroupError::Unreadable)?,
            );
            node.store().log().note_grant();
            node.store().files().kept.expect_members();
            users::put_in_force(node, saved.users());
            edits = OpenEdits::find(node, declared, saved.users()).await;
            if let Some(edits) = edits.take_if(|_| !saved.may_vote_while_loading()) {
                edits.judge(node)?;
            }
            agreed::follow_saved_state(node.configuration(), node.store().log(), saved);
            if saved.is_in_group() {
                node.store().loading().expect_member_files();
            }
        }
        let is_new = !saved.as_ref().is_some_and(SavedState::has_been_in_group);
        let mut prepared = Self { saved, edits, boots: Arc::new(boots), ..Self::new(node)? };
        prepared.settings.may_lack_unsynced = prepared.boots.has_stale_marks() && !prepared.settings.is_arbiter;
        if is_new && prepared.settings.is_sharded {
            prepared.settings.nodes_file = read_nodes_file(node).await?;
        }
        if prepared.saved.is_some() {
            begin_durability(node, &prepared.boots).await;
        }
        let held = node.store().shards().suspend().await;
        role::handle_now(node, &held, RoleEvent::GroupWaits);
        Ok(Some(prepared))
    }

    /// Binds the ports and starts the threads. From then on the node counts as part of a group.
    pub fn new(node: &Node) -> Result<Self, GroupError> {
        let live = node.configuration().current();
        let mut settings = settings::read(&live.settings)?;
        random::fill(&mut settings.secret_seed.0);
        let listeners = bind_port(&live.config, settings::bus_port(&live.settings)?)
            .map_err(|error| GroupError::Bind { directive: "group-port", error })?;
        let sentinel = sentinel_port::sockets::bind(node, &live.config, settings.sentinel_port)?;
        let start = |name| Core::start(name, 0).map_err(GroupError::Thread);
        let core = start("group")?;
        let file_core = start("group-file")?;
        node.group().publish(Arc::new(GroupView { service: settings.service.clone(), ..GroupView::empty() }));
        node.store().log().tell(LogEvent::GroupEntered);
        node.store().log().tell_stream(StreamEvent::GroupEntered);
        Ok(Self { settings, saved: None, listeners, core, sentinel, file_core, edits: None, boots: Arc::default() })
    }

    /// Starts the actor before the data is loaded, and lets the node `listen`. If its files have edits of users that the group may
    /// have made too, it must first hear that from the group: until then, a password that has been withdrawn could log in.
    pub async fn start<E: From<GroupError>>(
        mut self,
        node: &Arc<Node>,
        listen: impl FnOnce() -> Result<(), E>,
    ) -> Result<LoadingGroup, E> {
        let Some(edits) = self.edits.take() else {
            listen()?;
            return Ok(self.spawn(node, None));
        };
        let sentinel = std::mem::take(&mut self.sentinel);
        let group = self.spawn(node, None);
        edits.await_group(node).await;
        edits.judge(node)?;
        listen()?;
        sentinel_port::sockets::serve(node, sentinel);
        Ok(group)
    }

    /// Starts the actor on a node that has been serving. The order is its first event.
    pub fn start_with(self, node: &Arc<Node>, order: Order, answer: oneshot::Sender<OrderOutcome>) {
        // The end of the log may not be on the disk yet.
        let _ = self.spawn(node, Some((order, answer))).loading.send(LoadedData { has_keys: true, end: None });
    }

    fn spawn(self, node: &Arc<Node>, first: Option<(Order, oneshot::Sender<OrderOutcome>)>) -> LoadingGroup {
        let Self { settings, saved, listeners, core, sentinel, file_core, boots, .. } = self;
        let file = Arc::new(StateFile::default());
        let supervisor = node.store().supervisor();
        let writing = file.clone().keep_writing(node.store().disk().clone(), node.group().clone());
        file_core.spawn(supervisor.task(services::STATE_FILE, writing));
        let entered = Arc::new(Notify::new());
        let watched = (node.clone(), entered.clone());
        file_core.spawn(supervisor.restarting(services::EPOCH_FILE, watched, epoch_file::keep_writing));
        let marked = (node.clone(), boots.clone());
        file_core.spawn(supervisor.restarting(services::BOOT_MARKS, marked, boot_watch::keep_marking));
        file_core.spawn(supervisor.restarting(services::CONTACT_FILE, node.clone(), contact_file::keep_writing));
        file_core.spawn(supervisor.restarting(services::USERS_FILE, node.clone(), users_file::keep_writing));
        node.group().keep_core(file_core);
        let (loading, loaded) = oneshot::channel();
        sentinel_port::sockets::serve(node, sentinel);
        let unmarked = saved.is_none().then(|| boots.clone());
        let arguments =
            GroupArguments { node: node.clone(), settings, saved, listeners, file, boots, entered, loaded, first };
        core.spawn(supervisor.actor(services::GROUP, &node.group().mailbox, GroupActor::start(arguments)));
        node.group().keep_core(core);
        LoadingGroup { loading, unmarked }
    }
}

/// The mark comes first, because a node without it would promise a quorum in place of `replicated`.
async fn begin_durability(node: &Node, boots: &BootWatch) {
    boots.mark(node).await;
    let live = node.configuration().current();
    node.store().log().tell(LogEvent::durability_of(&live.config));
    if live.config.group_durability == GroupDurability::Quorum {
        tracing::info!("group-durability quorum: every write is synced, whatever appendfsync says");
    }
}

/// What Redis or Valkey has left in `cluster-config-file`.
async fn read_nodes_file(node: &Node) -> Result<Option<NodesFile>, GroupError> {
    let name = String::from_utf8_lossy(&node.configuration().current().settings.text(ConfigKey::ClusterConfigFile))
        .into_owned();
    let parsed = match node.store().disk().read_range(&name, 0, NODES_FILE_BYTES_MAX + 1).await {
        Ok(bytes) => NodesFile::parse(&bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound || name.is_empty() => Ok(None),
        Err(error) => Err(format!("cannot be read: {error}")),
    };
    let file = parsed.map_err(|fault| GroupError::NodesFile { name: name.clone(), fault })?;
    if let Some(file) = &file {
        tracing::info!("By {name}, this node is {}. It forms that cluster with the others", file.describe());
    }
    Ok(file)
}

/// A group whose actor waits for the node's data.
pub struct LoadingGroup {
    loading: oneshot::Sender<LoadedData>,
    /// A node without a state file marks its boot only after the load, so that a refused start changes no file.
    unmarked: Option<Arc<BootWatch>>,
}

impl LoadingGroup {
    /// The data is loaded. Takes back the id that a start draws, before a rewrite can store it.
    pub async fn note_loaded(self, node: &Node) -> Result<(), GroupError> {
        let survey = {
            let mut held = node.store().shards().suspend().await;
            node.store().log().tell_stream(StreamEvent::RelayBegun);
            held.survey()
        };
        if let Some(cluster) = &node.configuration().current().config.cluster
            && let Some(highest) = survey.highest_database.filter(|highest| *highest >= cluster.databases as usize)
        {
            return Err(GroupError::UnreachableDatabase { highest });
        }
        if let Some(boots) = &self.unmarked {
            begin_durability(node, boots).await;
        }
        epoch_file::recall(node).await;
        let has_keys = survey.keys > 0 || node.scripting().libraries().all().next().is_some();
        let end = node.store().log().stream().marked_head.and_then(|head| head.place());
        node.store().log().tell(LogEvent::EndDoubted { has_log: end.is_some() });
        let _ = self.loading.send(LoadedData { has_keys, end });
        Ok(())
    }
}

/// Tells the group that this node stops, so that nobody waits for its timeout.
pub async fn announce_stop(node: &Node) {
    if node.store().log().status().is_in_group {
        node.group().tell(GroupEvent::Stopping);
        let patience_ms = HANDOVER_TIMEOUTS * node.configuration().current().config.group_timeout_ms;
        node.store().shutdown().departure.until_leave_is_taken(Duration::from_millis(patience_ms)).await;
        time::sleep(FAREWELL).await;
    }
}
