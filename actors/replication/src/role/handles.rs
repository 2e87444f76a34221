//! What the role's actor may reach: enough to decide who writes and who waits, and neither the disk nor the sockets.

use super::state::RoleState;
use crate::LinkError;
use crate::history::check_epoch;
use crate::rewind::load_member;
use simurgh_kernel::time;
use simurgh_log::Log;
use simurgh_node::Node;
use simurgh_node::registry::Clients;
use simurgh_script_registry::Scripting;
use simurgh_store::configuration::Configuration;
use simurgh_store::control::group::GroupHandle;
use simurgh_store::control::pause::Pause;
use simurgh_store::news::News;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::reload::{Reload, reload};
use simurgh_store::role::Replication;
use simurgh_store::shard::{AllShards, ShardMailbox};
use std::sync::Arc;
use std::time::Duration;

const RELOAD_PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct RoleHandles {
    pub(super) state: Arc<RoleState>,
    pub(super) replication: Arc<Replication>,
    pub(super) shards: Arc<ShardMailbox>,
    pub(super) log: Arc<Log>,
    pub(super) pause: Arc<Pause>,
    pub(super) clients: Arc<Clients>,
    /// A script must not hold up a decision of the group.
    pub(super) scripting: Arc<Scripting>,
    pub(super) group: Arc<GroupHandle>,
    pub(super) configuration: Arc<Configuration>,
    pub(super) news: Arc<News>,
    pub(super) is_cluster: bool,
    pub(super) data: NodeData,
}

impl RoleHandles {
    pub fn of(node: &Node) -> Self {
        let store = node.store();
        Self {
            state: RoleState::shared(node),
            replication: store.replication().clone(),
            shards: store.shards().clone(),
            log: store.log().clone(),
            pause: store.pause().clone(),
            clients: node.clients().clone(),
            scripting: node.scripting().clone(),
            group: node.group().clone(),
            configuration: node.configuration().clone(),
            news: store.news().clone(),
            is_cluster: store.layout().hasher.is_for_cluster(),
            data: NodeData(store.clone()),
        }
    }
}

/// All that the actor may ask of the data and its files.
pub(super) struct NodeData(Arc<Store>);

impl NodeData {
    pub fn is_unloaded(&self) -> bool {
        self.0.is_unloaded()
    }

    /// Whether a link of `epoch` may still change anything.
    pub fn is_current(&self, epoch: u64) -> bool {
        check_epoch(&self.0, epoch).is_ok()
    }

    pub fn enter_epoch(&self, all: &AllShards<'_>, is_primary: bool) {
        self.0.enter_epoch(all, is_primary);
    }

    pub fn request_acks(&self, offset: u64) {
        self.0.request_acks(offset);
    }

    /// Notes where the append-only file ends now, for replicas that want to continue from there.
    pub fn index_end(&self) {
        self.0.files().index_end(self.0.log());
    }

    /// Loads the files of an unloaded member, or else stops the node. Fails if the node is stopping anyway.
    pub async fn load_again(&self, role: &RoleState) -> Result<(), LinkError> {
        let store = &self.0;
        match load_member(store, role, store.replication().epoch()).await {
            Err(error) if !store.shutdown().is_asked() => {
                store.fail(&format!("This member cannot load its files again: {error}")).await
            }
            outcome => outcome,
        }
    }

    /// Takes back the part of a batch that ran before one of its commands failed. The append-only file has none of it.
    pub async fn restore_copy(&self) {
        let store = &self.0;
        while !store.shutdown().is_asked()
            && !store.is_unloaded()
            && let Err(error) = reload(store, Reload::Log).await
        {
            tracing::warn!(
                "This member cannot load its files again, and takes no part in its group until it can: {error}"
            );
            time::sleep(RELOAD_PAUSE).await;
        }
    }
}
