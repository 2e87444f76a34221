//! The hash tags whose keys are judged, and the state that the director and the judges share.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use simurgh_cluster::group::{ClusterMap, GroupId, NodeId};
use simurgh_kernel::sync::Notify;
use simurgh_protocol::{HashSlot, SlotSet};

use crate::group::{Journal, SimGroup};

/// The first also holds the lists of the workload `append`.
pub const TAGS: [&str; 3] = ["append", "a", "b"];

pub fn slot_of(tag: usize) -> HashSlot {
    HashSlot::of_key(TAGS[tag].as_bytes())
}

pub fn key_of(tag: usize, name: &str) -> String {
    format!("{{{}}}{name}", TAGS[tag])
}

/// The name of the client that waits for the tag's queue.
pub fn waiter_of(tag: usize) -> String {
    format!("waiter-{}", TAGS[tag])
}

#[derive(Default)]
pub struct ClusterState {
    /// The newest map that any node has applied.
    pub map: Option<Arc<ClusterMap>>,
    pub journals: [Journal; TAGS.len()],
    /// How often the blocked client of each tag was served.
    pub pops: [u64; TAGS.len()],
    /// Two groups serve a slot while it moves key by key.
    pub moved_by_keys: SlotSet,
}

pub struct SimCluster {
    pub nodes: Arc<SimGroup>,
    /// Wakes the director when a source stops serving slots.
    pub fenced: Notify,
    /// Wakes the director when the first node learns that a migration has succeeded.
    pub finished: Notify,
    state: Mutex<ClusterState>,
}

impl SimCluster {
    pub fn new(nodes: Arc<SimGroup>) -> Arc<Self> {
        Arc::new(Self { nodes, fenced: Notify::new(), finished: Notify::new(), state: Mutex::default() })
    }

    pub fn state(&self) -> MutexGuard<'_, ClusterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The index of the node that has this id now.
    pub fn index_of(&self, id: NodeId) -> Option<usize> {
        self.nodes.state().nodes.iter().position(|node| node.view.as_ref().is_some_and(|view| view.own_id == id))
    }

    /// The index of a group's primary, if it runs.
    pub fn primary_of(&self, map: &ClusterMap, group: GroupId) -> Option<usize> {
        self.index_of(map.groups.get(&group)?.current_reign()?.primary)
    }
}
