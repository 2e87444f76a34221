//! What the controller is told about the node's data.

use super::core_watch::CoreWatch;
use super::state_file::SaveProgress;
use simurgh_cluster::group::{
    DataStatus, FailoverRules, Hindrance, LinkReport, LogPlace, NodeLoad, SafetySettings, stall_ms,
};
use simurgh_kernel::sync::Notify;
use simurgh_kernel::time;
use simurgh_log::{AofStage, CopyState, Log, LogProgress, Promise};
use simurgh_node::Node;
use simurgh_protocol::config::{Config, MaxMemoryPolicy};
use simurgh_store::control::group::LoadedData;
use simurgh_store::persistence::Store;
use simurgh_store::role::{Replication, UpstreamStage};
use std::sync::Arc;

/// Measures for how long a write or a sync of the log has been due, and none has ended.
#[derive(Default)]
struct StallWatch {
    progress: u64,
    looked_ns: u64,
    waited_ns: u64,
}

impl StallWatch {
    /// A gap between two looks counts only up to `gap_ms_max`, because the whole process may have stood still.
    fn waited_ms(&mut self, progress: u64, is_due: bool, gap_ms_max: u64) -> u64 {
        let (is_waiting, now_ns) = (is_due && progress == self.progress, time::monotonic_ns());
        let gap_ns = now_ns.saturating_sub(self.looked_ns).min(gap_ms_max * 1_000_000);
        *self = Self { progress, looked_ns: now_ns, waited_ns: if is_waiting { self.waited_ns + gap_ns } else { 0 } };
        self.waited_ns / 1_000_000
    }
}

#[derive(Default)]
pub(super) struct DataWatch {
    is_loaded: bool,
    /// Notified when the synced log has entered another epoch.
    entered: Arc<Notify>,
    syncs: StallWatch,
    writes: StallWatch,
    /// The last known end of the records that the log has been given.
    appended: u64,
    cores: CoreWatch,
    had_keys: bool,
    /// The last end of the log that a restart is known to find.
    synced: Option<LogPlace>,
    /// The offset of the last change. `None` while the stream is busy with a change.
    last_write: Option<u64>,
    /// A later end, with the position of the file that it waits for.
    awaited: Option<(LogPlace, u64)>,
    /// The last figures, with the time and the count of commands at which they were taken.
    load: (NodeLoad, u64, u64),
}

impl DataWatch {
    pub fn new(entered: Arc<Notify>) -> Self {
        Self { entered, ..Self::default() }
    }

    pub fn begin(&mut self, loaded: LoadedData) {
        self.is_loaded = true;
        self.had_keys = loaded.has_keys;
        self.synced = loaded.end;
    }

    pub fn status(&mut self, node: &Node, saves: SaveProgress) -> DataStatus {
        if self.is_loaded {
            self.follow_syncs(node);
        }
        let (store, config) = (node.store(), &node.configuration().current().config);
        self.had_keys |= store.log().status().copy != CopyState::Unknown;
        let is_busy = !store.replication().is_replica()
            && node.cores().get().is_some_and(|cores| self.cores.is_busy(cores, stall_ms(config.group_timeout_ms)));
        let progress = store.log().progress();
        DataStatus {
            synced: self.synced,
            has_keys: self.had_keys,
            is_cache: !config.append_only,
            is_idle: self.last_write.is_some_and(|offset| is_idle(&progress, offset)),
            is_commit_awaited: progress.is_commit_awaited,
            link: link_of(node.store().replication()),
            committed: progress.committed,
            hindrance: self.hindrance(store, config),
            has_long_script: node.scripting().running.longest_ms() > config.group_timeout_ms,
            is_applying: is_busy || store.replication().is_applying(),
            is_saving: saves.is_saving(),
            save_ms: saves.write_ms(),
            priority: config.replication.priority,
            safety: SafetySettings {
                waits_for_quorum: config.waits_for_quorum,
                memory_bytes_max: config.max_memory_bytes,
                may_evict: config.max_memory_policy != MaxMemoryPolicy::NoEviction,
                replicas_min: config.replication.replicas_min,
            },
            load: self.load(node),
        }
    }

    fn hindrance(&mut self, store: &Store, config: &Config) -> Option<Hindrance> {
        let stall_ms = stall_ms(config.group_timeout_ms);
        let scripts = &store.scripting().running;
        let lacks_checkpoint = store.engine().is_some_and(|engine| engine.refusal(config).is_some());
        let hindrances = [
            (!self.is_loaded || store.is_unloaded(), Hindrance::Loading),
            (store.log().status().refuses || store.fails_to_write_base(), Hindrance::LogFails),
            (self.disk_waited_ms(store.log(), stall_ms / 4) > FailoverRules::of(config).sync_ms(), Hindrance::LogHangs),
            (scripts.is_busy() && scripts.longest_ms() > stall_ms, Hindrance::Script),
            (store.shutdown().departure.is_announced(), Hindrance::Stopping),
            (store.is_stopped_by_failed_save(config) || lacks_checkpoint, Hindrance::SnapshotFails),
        ];
        hindrances.into_iter().find_map(|(applies, hindrance)| applies.then_some(hindrance))
    }

    /// With `appendfsync no`, a write may hang although nobody has asked for a sync.
    fn disk_waited_ms(&mut self, log: &Log, gap_ms_max: u64) -> u64 {
        let is_on = log.status().stage == AofStage::On;
        let written = log.kept(Promise::InForce);
        let LogProgress { syncs, wanted, .. } = log.progress();
        let for_sync = self.syncs.waited_ms(syncs, is_on && log.kept(Promise::Synced) < wanted, gap_ms_max);
        // Writes also wait for the syncs of a new increment, which are progress.
        for_sync.max(self.writes.waited_ms(written + syncs, is_on && written < self.appended, gap_ms_max))
    }

    /// The figures are about a second old.
    fn load(&mut self, node: &Node) -> NodeLoad {
        let ((_, taken_ns, earlier), now_ns) = (self.load, time::monotonic_ns());
        let elapsed_ms = now_ns.saturating_sub(taken_ns) / 1_000_000;
        if elapsed_ms >= 1000 {
            let commands = node.stats().total_commands_processed.get();
            let measured = node.store().memory().allocated_bytes().map(|allocated| node.used_memory(allocated));
            let memory_bytes = measured.unwrap_or_else(|| node.store().memory().used()) as u64;
            let commands_per_second = commands.saturating_sub(earlier).saturating_mul(1000) / elapsed_ms;
            let keys = node.store().shards().context.last_visits.keys();
            self.load = (NodeLoad { keys, memory_bytes, commands_per_second }, now_ns, commands);
        }
        self.load.0
    }

    fn follow_syncs(&mut self, node: &Node) {
        let store = node.store();
        let head = store.log().marked_head_unless_busy();
        self.last_write = head.map(|head| head.last_write);
        self.appended = head.map_or(self.appended, |head| head.file_position);
        let head = head.and_then(|head| Some((head.place()?, head.file_position)));
        // The position is read first: it also moves while there is no file, but a base that is installed later covers it.
        let (position, has_file) = (store.log().kept(Promise::Synced), store.log().status().stage.is_as_promised());
        let is_synced = |(_, awaited): &(LogPlace, u64)| has_file && *awaited <= position;
        if let Some((place, _)) = head.filter(is_synced).or(self.awaited.filter(is_synced)) {
            if self.synced.map(|known| known.end.epoch) != Some(place.end.epoch) {
                self.entered.notify_one();
            }
            // A member that has given up its copy has a random id.
            let is_lost =
                self.synced.is_some_and(|known| known.group != place.group) && store.replication().is_replica();
            let is_followed = store.replication().peers().member.is_some_and(|claim| claim.group == place.group);
            self.synced = if is_lost && !is_followed { self.synced } else { Some(place) };
            self.awaited = None;
        }
        self.awaited = self.awaited.or(head);
    }
}

/// On the primary: whether no read waits for a round, and no change up to `last_write` for its commit.
fn is_idle(progress: &LogProgress, last_write: u64) -> bool {
    let Some(start) = progress.led else { return true };
    last_write <= progress.committed.map_or(start.offset, |end| end.offset) && !progress.has_open_round
}

fn link_of(replication: &Replication) -> Option<LinkReport> {
    let peers = replication.peers();
    let (claim, upstream) = peers.member.zip(peers.upstream.as_ref())?;
    let ms_since = |then_ns| time::monotonic_ns().saturating_sub(then_ns) / 1_000_000;
    Some(LinkReport {
        epoch: claim.epoch,
        silent_ms: ms_since(upstream.fed_ns),
        stalled_ms: ms_since(upstream.in_step_ns),
        is_up: upstream.stage == UpstreamStage::Connected,
    })
}
