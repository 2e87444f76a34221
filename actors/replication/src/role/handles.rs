//! What the role's actor may reach: enough to decide who writes and who waits, and neither the disk nor the sockets.

use super::state::RoleState;
use simurgh_log::Log;
use simurgh_node::Node;
use simurgh_node::registry::Clients;
use simurgh_script_registry::Scripting;
use simurgh_store::configuration::Configuration;
use simurgh_store::control::group::GroupHandle;
use simurgh_store::control::pause::Pause;
use simurgh_store::control::shutdown::Shutdown;
use simurgh_store::news::News;
use simurgh_store::persistence::manifest_file::AofFiles;
use simurgh_store::persistence::{DataHealth, Replacement};
use simurgh_store::role::{AckRequests, Replication};
use simurgh_store::shard::ShardMailbox;
use std::sync::Arc;

pub(crate) struct RoleHandles {
    pub(super) state: Arc<RoleState>,
    pub replication: Arc<Replication>,
    pub shards: Arc<ShardMailbox>,
    pub log: Arc<Log>,
    pub(super) pause: Arc<Pause>,
    pub clients: Arc<Clients>,
    /// A script must not hold up a decision of the group.
    pub scripting: Arc<Scripting>,
    pub group: Arc<GroupHandle>,
    pub configuration: Arc<Configuration>,
    pub(super) news: Arc<News>,
    pub(super) is_cluster: bool,
    pub(super) acks: Arc<AckRequests>,
    pub(super) replacement: Arc<Replacement>,
    pub(super) health: DataHealth,
    /// Only to note where the append-only file ends.
    pub(super) files: Arc<AofFiles>,
    pub(super) shutdown: Arc<Shutdown>,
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
            acks: store.acks().clone(),
            replacement: store.replacement().clone(),
            health: DataHealth::of(store),
            files: store.files().clone(),
            shutdown: store.shutdown().clone(),
        }
    }
}
