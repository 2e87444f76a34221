//! What the controller is told about the node's data.

use crate::node::Node;
use crate::stream::commitment::CopyState;
use crate::stream::log::AofStage;
use crate::stream::peers::UpstreamStage;
use simurgh_cluster::group::{DataStatus, LinkReport, LogPlace};
use simurgh_kernel::time;

pub(super) struct DataWatch {
    had_keys: bool,
    /// The last end of the log that a restart is known to find.
    synced: Option<LogPlace>,
    /// A later end, with the position of the file that it waits for.
    awaited: Option<(LogPlace, u64)>,
}

impl DataWatch {
    /// `loaded` is the end of the log that the start has found.
    pub fn new(had_keys: bool, loaded: Option<LogPlace>) -> Self {
        Self { had_keys, synced: loaded, awaited: None }
    }

    pub fn status(&mut self, node: &Node) -> DataStatus {
        self.follow_syncs(node);
        let (store, live) = (&node.store, node.configuration.current());
        self.had_keys |= store.commitment.copy() != CopyState::Unknown;
        DataStatus {
            synced: self.synced,
            has_keys: self.had_keys,
            link: link_of(node),
            committed: store.commitment.committed(),
            is_disk_failing: store.log.refuses(),
            priority: live.config.replication.priority,
            needs_replica: live.config.replication.replicas_min > 0,
        }
    }

    fn follow_syncs(&mut self, node: &Node) {
        let store = &node.store;
        let head = store.stream.marked_head(&store.log).and_then(|head| Some((head.place()?, head.file_position)));
        // The position is read first: it also moves while there is no file, but a base that is installed later covers it.
        let (position, has_file) = (store.log.synced(), store.log.stage() == AofStage::On);
        let is_synced = |(_, awaited): &(LogPlace, u64)| has_file && *awaited <= position;
        if let Some((place, _)) = head.filter(is_synced).or(self.awaited.filter(is_synced)) {
            // A member that has given up its copy has a random id.
            let is_lost = self.synced.is_some_and(|known| known.group != place.group) && store.replication.is_replica();
            let is_followed = store.replication.peers().member.is_some_and(|claim| claim.group == place.group);
            self.synced = if is_lost && !is_followed { self.synced } else { Some(place) };
            self.awaited = None;
        }
        self.awaited = self.awaited.or(head);
    }
}

fn link_of(node: &Node) -> Option<LinkReport> {
    let peers = node.store.replication.peers();
    let (claim, upstream) = peers.member.zip(peers.upstream.as_ref())?;
    let ms_since = |then_ns| time::monotonic_ns().saturating_sub(then_ns) / 1_000_000;
    Some(LinkReport {
        epoch: claim.epoch,
        silent_ms: ms_since(upstream.fed_ns),
        stalled_ms: ms_since(upstream.in_step_ns),
        is_up: upstream.stage == UpstreamStage::Connected,
    })
}
