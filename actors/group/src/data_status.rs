//! What the controller is told about the node's data.

use simurgh_cluster::group::{DataStatus, LinkReport, LogPlace, NodeLoad};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_store::stream::commitment::CopyState;
use simurgh_store::stream::log::AofStage;
use simurgh_store::stream::peers::UpstreamStage;

pub(super) struct DataWatch {
    had_keys: bool,
    /// The last end of the log that a restart is known to find.
    synced: Option<LogPlace>,
    /// A later end, with the position of the file that it waits for.
    awaited: Option<(LogPlace, u64)>,
    /// The last figures, with the time and the count of commands at which they were taken.
    load: (NodeLoad, u64, u64),
}

impl DataWatch {
    /// `loaded` is the end of the log that the start has found.
    pub fn new(had_keys: bool, loaded: Option<LogPlace>) -> Self {
        Self { had_keys, synced: loaded, awaited: None, load: Default::default() }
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
            load: self.load(node),
        }
    }

    /// The figures are about a second old.
    fn load(&mut self, node: &Node) -> NodeLoad {
        let ((_, taken_ns, earlier), now_ns) = (self.load, time::monotonic_ns());
        let elapsed_ms = now_ns.saturating_sub(taken_ns) / 1_000_000;
        if elapsed_ms >= 1000 {
            let (commands, memory_bytes) = (node.stats.total_commands_processed.get(), node.store.memory.used() as u64);
            let commands_per_second = commands.saturating_sub(earlier).saturating_mul(1000) / elapsed_ms;
            self.load =
                (NodeLoad { keys: node.last_visits.keys(), memory_bytes, commands_per_second }, now_ns, commands);
        }
        self.load.0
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
