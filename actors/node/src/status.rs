//! A node's role and its place in the stream, for the simulator's judges. They read it between any two steps of the node.

use crate::node::Node;
use simurgh_log::AofStage;
use simurgh_store::role::UpstreamStage;

/// A node's state of replication.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    /// The replication id.
    pub id: String,
    /// The offset in the stream of that id.
    pub offset: u64,
    /// Whether the offset counts every change. It does from the first replica on.
    pub has_backlog: bool,
    /// Whether the node follows a primary.
    pub is_replica: bool,
    /// Whether its link to that primary is up.
    pub is_link_up: bool,
    /// Whether it has received a part of its primary's snapshot.
    pub is_syncing: bool,
    /// Whether a FAILOVER is under way.
    pub is_failing_over: bool,
    /// Whether reads get LOADING.
    pub is_loading: bool,
    /// Whether a stop has begun.
    pub is_stopping: bool,
    /// The append-only file is on, and has its base.
    pub has_aof: bool,
}

impl Node {
    /// The state of replication. The offset matches the data while the caller holds all shards.
    pub fn status(&self) -> NodeStatus {
        let store = &self.store;
        let (head, has_backlog) = (store.log().head(), store.log().stream().backlog_offsets.is_some());
        let peers = store.replication().peers();
        NodeStatus {
            id: head.lineage.id.to_string(),
            offset: head.offset,
            has_backlog,
            is_replica: peers.upstream.is_some(),
            is_link_up: peers.upstream.as_ref().is_some_and(|upstream| upstream.stage == UpstreamStage::Connected),
            is_syncing: peers
                .upstream
                .as_ref()
                .is_some_and(|link| matches!(link.stage, UpstreamStage::Sync { read: 1.., .. })),
            is_failing_over: peers.role().is_failing_over(),
            is_loading: store.shows_as_loading(),
            is_stopping: store.shutdown().is_asked(),
            has_aof: store.log().status().stage == AofStage::On,
        }
    }
}
