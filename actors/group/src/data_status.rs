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
use simurgh_protocol::config::{Config, GroupDurability, MaxMemoryPolicy};
use simurgh_script_registry::Scripting;
use simurgh_store::configuration::Configuration;
use simurgh_store::control::group::LoadedData;
use simurgh_store::control::shutdown::Shutdown;
use simurgh_store::persistence::DataHealth;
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

pub(super) struct DataWatch {
    data: DataHealth,
    log: Arc<Log>,
    replication: Arc<Replication>,
    configuration: Arc<Configuration>,
    /// For the scripts that run.
    scripting: Arc<Scripting>,
    shutdown: Arc<Shutdown>,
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
    pub fn new(node: &Node, entered: Arc<Notify>) -> Self {
        let store = node.store();
        Self {
            data: DataHealth::of(store),
            log: store.log().clone(),
            replication: store.replication().clone(),
            configuration: node.configuration().clone(),
            scripting: node.scripting().clone(),
            shutdown: store.shutdown().clone(),
            is_loaded: false,
            entered,
            syncs: StallWatch::default(),
            writes: StallWatch::default(),
            appended: 0,
            cores: CoreWatch::new(node.cores().shared()),
            had_keys: false,
            synced: None,
            last_write: None,
            awaited: None,
            load: Default::default(),
        }
    }

    /// Whether the node's start has not ended yet.
    pub fn is_starting(&self) -> bool {
        self.data.is_loading()
    }

    pub fn begin(&mut self, loaded: LoadedData) {
        self.is_loaded = true;
        self.had_keys = loaded.has_keys;
        self.synced = loaded.end;
    }

    pub fn status(&mut self, saves: SaveProgress) -> DataStatus {
        if self.is_loaded {
            self.follow_syncs();
        }
        let config = &self.configuration.current().config;
        self.had_keys |= self.log.status().copy != CopyState::Unknown;
        let is_busy = !self.replication.is_replica() && self.cores.is_busy(stall_ms(config.group_timeout_ms));
        // A core that waits for its own write falls silent on its links too, and no member is to blame.
        let is_writing = self.writes.waited_ns / 1_000_000 > config.group_timeout_ms / 2;
        let is_busy = is_busy
            || (is_writing && config.group_durability == GroupDurability::Replicated && !self.replication.is_replica());
        let progress = self.log.progress();
        DataStatus {
            synced: self.synced,
            has_keys: self.had_keys,
            is_cache: !config.append_only,
            is_idle: self.last_write.is_some_and(|offset| is_idle(&self.log, &progress, offset, config)),
            is_commit_awaited: progress.is_commit_awaited,
            has_open_grant: self.log.has_open_grant(),
            link: link_of(&self.replication),
            committed: progress.committed,
            hindrance: self.hindrance(config),
            has_long_script: self.scripting.running.longest_ms() > config.group_timeout_ms,
            is_applying: is_busy || self.replication.is_applying(),
            is_saving: saves.is_saving(),
            save_ms: saves.write_ms(),
            priority: config.replication.priority,
            safety: SafetySettings {
                durability: config.group_durability,
                memory_bytes_max: config.max_memory_bytes,
                may_evict: config.max_memory_policy != MaxMemoryPolicy::NoEviction,
                replicas_min: config.replication.replicas_min,
            },
            load: self.load(),
        }
    }

    fn hindrance(&mut self, config: &Config) -> Option<Hindrance> {
        let stall_ms = stall_ms(config.group_timeout_ms);
        let waited_ms = self.disk_waited_ms(stall_ms / 4);
        let scripts = &self.scripting.running;
        let hindrances = [
            (!self.is_loaded || self.data.is_unloaded(), Hindrance::Loading),
            (self.data.does_log_fail(), Hindrance::LogFails),
            (waited_ms > FailoverRules::of(config).sync_ms(), Hindrance::LogHangs),
            (scripts.is_busy() && scripts.longest_ms() > stall_ms, Hindrance::Script),
            (self.shutdown.departure.is_announced(), Hindrance::Stopping),
            (self.data.do_snapshots_fail(config), Hindrance::SnapshotFails),
        ];
        hindrances.into_iter().find_map(|(applies, hindrance)| applies.then_some(hindrance))
    }

    /// With `appendfsync no`, a write may hang although nobody has asked for a sync.
    fn disk_waited_ms(&mut self, gap_ms_max: u64) -> u64 {
        let log = &self.log;
        let is_on = log.status().stage == AofStage::On;
        let written = log.kept(Promise::InForce);
        let LogProgress { syncs, wanted, .. } = log.progress();
        let for_sync = self.syncs.waited_ms(syncs, is_on && log.kept(Promise::Synced) < wanted, gap_ms_max);
        // Writes also wait for the syncs of a new increment, which are progress.
        for_sync.max(self.writes.waited_ms(written + syncs, is_on && written < self.appended, gap_ms_max))
    }

    /// The figures are about a second old.
    fn load(&mut self) -> NodeLoad {
        let ((_, taken_ns, earlier), now_ns) = (self.load, time::monotonic_ns());
        let elapsed_ms = now_ns.saturating_sub(taken_ns) / 1_000_000;
        if elapsed_ms >= 1000 {
            let commands = self.data.commands();
            let memory_bytes = self.data.memory_bytes();
            let commands_per_second = commands.saturating_sub(earlier).saturating_mul(1000) / elapsed_ms;
            let keys = self.data.keys();
            self.load = (NodeLoad { keys, memory_bytes, commands_per_second }, now_ns, commands);
        }
        self.load.0
    }

    fn follow_syncs(&mut self) {
        let head = self.log.marked_head_unless_busy();
        self.last_write = head.map(|head| head.last_write);
        self.appended = head.map_or(self.appended, |head| head.file_position);
        let head = head.and_then(|head| Some((head.place()?, head.file_position)));
        // The position is read first: it also moves while there is no file, but a base that is installed later covers it.
        let (position, has_file) = (self.log.kept(Promise::Synced), self.log.status().stage.is_as_promised());
        let is_synced = |(_, awaited): &(LogPlace, u64)| has_file && *awaited <= position;
        if let Some((place, _)) = head.filter(is_synced).or(self.awaited.filter(is_synced)) {
            if self.synced.map(|known| known.end.epoch) != Some(place.end.epoch) {
                self.entered.notify_one();
            }
            // A member that has given up its copy has a random id.
            let is_lost = self.synced.is_some_and(|known| known.group != place.group) && self.replication.is_replica();
            let is_followed = self.replication.peers().member.is_some_and(|claim| claim.group == place.group);
            self.synced = if is_lost && !is_followed { self.synced } else { Some(place) };
            self.awaited = None;
        }
        self.awaited = self.awaited.or(head);
    }
}

/// On the primary: whether no read waits for a round, and no change up to `last_write` for the members.
fn is_idle(log: &Log, progress: &LogProgress, last_write: u64, config: &Config) -> bool {
    let Some(start) = progress.led else { return true };
    // `is_commit_awaited` always holds until the epoch's first commit. Only a reply that waits for the members counts then.
    let is_awaited = || match progress.committed {
        Some(_) => progress.is_commit_awaited,
        None => log.is_record_awaited_of_members(),
    };
    let awaits_members = config.group_durability.waits_for_members() && is_awaited();
    last_write <= progress.replicated.map_or(start.offset, |end| end.offset)
        && !progress.has_open_round
        && !awaits_members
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
