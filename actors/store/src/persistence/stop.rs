//! What SHUTDOWN and signals write before the node may stop: the append-only file's first base, and the final snapshot.

use super::snapshotter::deletion::{is_engine_gone, missing_increment};
use super::snapshotter::replay_cost::ReplayCost;
use super::snapshotter::{SnapshotHandles, SnapshotJob};
use super::{AofLocation, DataFolder};
use crate::control::pause::WriteFence;
use crate::news::Topic;
use crate::persistence::Store;
use crate::role::AttachedReplica;
use simurgh_cluster::group::{FailoverRules, HANDOVER_TIMEOUTS};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::signal::Signal;
use simurgh_kernel::time;
use simurgh_kernel::time::seconds_since;
use simurgh_log::AofStage;
use simurgh_protocol::config::ConfigKey;
use std::time::Duration;

/// A replica acknowledges each second.
const SILENT_SECONDS: u64 = 2;
/// The time that a disk which refuses writes gets to recover, before the last checkpoint is given up.
const REFUSAL_PATIENCE: Duration = Duration::from_secs(1);
/// Signals that stop a whole cluster reach its nodes within this time. Clients with a time-out of a second outlast it.
const SIGNAL_SPREAD: Duration = Duration::from_millis(750);

/// What a stop waits for before it writes its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopPace {
    /// Nothing.
    Now,
    /// The replicas, and in a group a successor.
    Orderly,
    /// The same, but the replicas may be about to get the signal too.
    Signalled,
}
/// A rewrite that only speeds up the next start gets this much more time than the replay that it saves.
const REWRITE_PATIENCE: Duration = Duration::from_secs(10);

impl Store {
    /// SHUTDOWN with the options in `shutdown-on-sigterm` or `shutdown-on-sigint`. Returns whether the node stops.
    pub async fn stop_on_signal(&self, signal: Signal, is_primary_with_slots: bool) -> bool {
        let live = self.configuration.current();
        let key = if signal == Signal::Interrupt { ConfigKey::ShutdownOnSigint } else { ConfigKey::ShutdownOnSigterm };
        let says = |flag| live.settings.has_flag(key, flag);
        if says("safe") && !says("force") && is_primary_with_slots {
            let name = key.row().name;
            tracing::warn!(
                "The stop is refused, because {name} has safe, and this node is a primary with slots. Make a failover first"
            );
            return false;
        }
        let saves = says("save") || (!says("nosave") && !live.config.save_points.is_empty());
        let pace = match () {
            () if says("failover") => StopPace::Orderly,
            () if says("now") => StopPace::Now,
            () => StopPace::Signalled,
        };
        let stops = self.prepare_stop(saves, says("force"), pace).await;
        if stops {
            self.shutdown.ask();
        }
        stops
    }

    /// Writes what a stop needs. Returns false if that failed and the node must go on serving.
    pub async fn prepare_stop(&self, saves: bool, forced: bool, pace: StopPace) -> bool {
        // A snapshot of a keyspace that is still loading would replace the data with nothing.
        if self.loading.is_loading() {
            return true;
        }
        let is_now = pace == StopPace::Now;
        if is_now {
            // Ends the wait of another stop.
            self.abort_drain();
        }
        let is_primary_of_group = !is_now && self.log.progress().led.is_some();
        // A handover ends the links of plain replicas, so they come first. The group does not wait for one that is silent.
        let is_awaited =
            |replica: &AttachedReplica| !replica.is_member && seconds_since(replica.heard_ns) < SILENT_SECONDS;
        let goes_on =
            !is_primary_of_group || (self.drain_to(is_awaited).await && self.fence_before_handover(pace).await);
        self.shutdown.departure.announce();
        if is_primary_of_group && goes_on {
            self.hand_over().await;
        }
        let is_left = |replica: &AttachedReplica| replica.is_member || !is_primary_of_group;
        let stops = goes_on && (is_now || self.drain_to(is_left).await) && self.write_last_files(saves, forced).await;
        if !stops {
            self.shutdown.departure.take_back();
        }
        // A stop that began after SHUTDOWN ABORT needs the fence.
        if !stops && self.shutdown.drain.running().is_none() {
            self.pause.lift_fence(WriteFence::Shutdown);
        }
        stops
    }

    /// A primary without a quorum takes no further write, so that its replicas can take over later. Returns false after
    /// SHUTDOWN ABORT.
    async fn fence_before_handover(&self, pace: StopPace) -> bool {
        let live = self.configuration.current();
        if !FailoverRules::of(&live.config).is_patient() || !self.log.progress().leads_others {
            return true;
        }
        let wait = self.shutdown.drain.join(live.config.replication.shutdown_seconds);
        self.pause.raise_fence(WriteFence::Shutdown);
        if pace == StopPace::Signalled {
            self.acks.request(self.log.head().offset);
            // A successor that stopped a moment later would have writes that this node lacks, and the group could not start without it.
            let _ = time::timeout(SIGNAL_SPREAD, self.news.until(Topic::Replicas, || wait.is_aborted())).await;
        }
        self.shutdown.drain.finish(&wait)
    }

    /// The primary of a group finds a successor first, so that no client waits for its last snapshot.
    async fn hand_over(&self) {
        if !self.scripting.running.is_busy() && !self.log.status().refuses {
            let patience =
                Duration::from_millis(HANDOVER_TIMEOUTS * self.configuration.current().config.group_timeout_ms);
            self.shutdown.departure.until_allowed(&self.log.wakes_group, patience).await;
        }
        if self.log.progress().led.is_none() {
            // The writes that have waited are redirected.
            self.pause.lift_fence(WriteFence::Shutdown);
        }
    }

    /// Holds back writes, and waits up to `shutdown-timeout` until replicas have the whole stream. They can then continue after
    /// the restart. Returns false after SHUTDOWN ABORT. The caller lifts the fence if the node does not stop.
    async fn drain_to(&self, counts: impl Fn(&AttachedReplica) -> bool) -> bool {
        let seconds = self.configuration.current().config.replication.shutdown_seconds;
        if seconds == 0 || self.replication.is_replica() || !self.replication.peers().replicas.values().any(&counts) {
            return true;
        }
        let wait = self.shutdown.drain.join(seconds);
        self.pause.raise_fence(WriteFence::Shutdown);
        // Writes under way end first. A script that does not end must not prevent the stop.
        let _ = time::timeout(Duration::from_secs(1), self.shards.until_requests_end()).await;
        if self.has_lagging_replica(&counts) {
            tracing::info!("Waiting for replicas before shutting down");
            self.acks.request(self.log.head().offset);
        }
        let is_over = || wait.is_aborted() || !self.has_lagging_replica(&counts) || self.shutdown.is_asked();
        let patience = Duration::from_millis(wait.remaining_ms().unsigned_abs());
        let over = async {
            // A replica that falls silent stops counting, and nobody announces that.
            while time::timeout(Duration::from_millis(100), self.news.until(Topic::Replicas, is_over)).await.is_err() {}
        };
        if time::timeout(patience, over).await.is_err() {
            tracing::warn!("Stopping although a replica lacks the latest writes after shutdown-timeout seconds");
        }
        self.shutdown.drain.finish(&wait)
    }

    /// Ends the wait of a stop for its replicas. Returns false if there is none.
    pub fn abort_drain(&self) -> bool {
        let was_running = self.shutdown.drain.abort();
        self.news.announce(Topic::Replicas);
        was_running
    }

    fn has_lagging_replica(&self, counts: impl Fn(&AttachedReplica) -> bool) -> bool {
        let offset = self.log.head().offset;
        let peers = self.replication.peers();
        peers.online().any(|replica| counts(replica) && replica.acknowledges && replica.applied < offset)
    }

    async fn write_last_files(&self, saves: bool, forced: bool) -> bool {
        if forced {
            self.shutdown.force();
        }
        if is_engine_gone(&SnapshotHandles::of(self)).await {
            // Only this process can still read the data. The stop goes on whatever the outcome, as for a deleted log.
            let may_save = !forced && !self.replacement.has_data_only_in_files() && !self.scripting.running.is_busy();
            if may_save {
                self.save_before_stop().await;
            }
            return true;
        }
        if !forced && !self.complete_log(saves).await {
            return false;
        }
        let is_saved = match &self.engine {
            _ if !saves => true,
            Some(_) if self.may_have_open_end() && self.log.status().stage == AofStage::On => true,
            Some(_) => self.checkpoint_before_stop().await,
            None => self.save_before_stop().await,
        };
        is_saved || forced
    }

    /// Writes the base that the append-only file lacks or is better off with. Returns false if the data would be lost without it.
    async fn complete_log(&self, saves: bool) -> bool {
        if !self.base_before_stop().await {
            return false;
        }
        if let Some(path) = missing_increment(&DataFolder::of(self)).await {
            self.replace_deleted_log(&path).await;
        } else if saves || self.configuration.current().config.save_points.is_empty() {
            self.rewrite_before_stop().await;
        }
        true
    }

    /// The stop goes on whatever the outcome, because whoever has deleted the whole data folder wants no data.
    async fn replace_deleted_log(&self, path: &str) {
        tracing::error!("{path} has been deleted or moved. The append-only file is written anew before exiting");
        if self.replacement.has_data_only_in_files() || self.scripting.running.is_busy() {
            return;
        }
        let quiet = self.snapshots.quiesce().await;
        let ended = self.begin_snapshot(&mut quiet.suspend(&self.shards).await, SnapshotJob::Rewrite);
        if let Some(ended) = ended {
            let _ = ended.await;
        }
    }

    /// Spares the next start a slow replay. The log has all data, so the stop goes on whatever the outcome.
    async fn rewrite_before_stop(&self) {
        let cost = ReplayCost::of(&DataFolder::of(self), &self.layout);
        let is_possible =
            !self.may_have_open_end() && !self.log.status().refuses && !self.replacement.has_data_only_in_files();
        if !cost.is_high_at_stop() || !is_possible || self.scripting.running.is_busy() {
            return;
        }
        let quiet = self.snapshots.quiesce().await;
        tracing::info!(
            "Rewriting the append-only file before exiting, so that the next start need not build vector sets"
        );
        let rewrite = async {
            let ended = self.begin_snapshot(&mut quiet.suspend(&self.shards).await, SnapshotJob::Rewrite);
            ended?.await.ok()
        };
        if time::timeout(cost.replay + REWRITE_PATIENCE, rewrite).await.is_err() {
            self.snapshots.cancel(SnapshotJob::Rewrite);
        }
    }

    /// Whether the group may not keep the end of this node's log. A checkpoint of that end would cost a full sync.
    fn may_have_open_end(&self) -> bool {
        let is_committed = self.log.progress().committed.is_some_and(|end| end.offset >= self.log.head().offset);
        self.log.status().may_be_cut || (self.log.progress().led.is_some() && self.log.has_backlog() && !is_committed)
    }

    /// With a storage engine: holds back writes and makes a checkpoint. If that fails and nothing else keeps the writes, they go on
    /// and the result is false.
    async fn checkpoint_before_stop(&self) -> bool {
        let _quiet = self.snapshots.quiesce().await;
        self.pause.raise_fence(WriteFence::FinalSnapshot);
        // A checkpoint first waits for the log's last records, for as long as the disk refuses them.
        let is_held_up = || self.log.status().refuses && !self.log.status().is_stalled;
        let held_up_for_long = async {
            loop {
                self.news.until(Topic::State, is_held_up).await;
                time::sleep(REFUSAL_PATIENCE).await;
                if is_held_up() {
                    return;
                }
            }
        };
        let outcome = unless(held_up_for_long, self.checkpoint()).await;
        let is_kept = match outcome {
            // A full sync that has ended meanwhile cancels the checkpoint, and begins another log.
            Some(false) if self.log.status().stage.lacks_base() && !self.log.status().is_stalled => {
                self.finish_base().await
            }
            Some(is_stored) => is_stored || self.log.status().stage == AofStage::On,
            None => false,
        };
        if !is_kept && !self.shutdown.is_asked() {
            self.pause.lift_fence(WriteFence::FinalSnapshot);
            tracing::error!(
                "The final checkpoint failed. Fix the error above, or use SHUTDOWN NOSAVE to exit without it"
            );
        }
        is_kept
    }

    async fn base_before_stop(&self) -> bool {
        // After a sync on a full disk the old files hold all but the last writes, so the stop is not refused.
        if !self.log.status().stage.lacks_base() || self.log.status().is_stalled {
            return true;
        }
        let _quiet = self.snapshots.quiesce().await;
        let folder = AofLocation::of(self).folder;
        tracing::info!("Finishing the first base of the append-only file in {folder} before exiting");
        // A member has acknowledged nothing beyond its old files.
        let is_finished = self.finish_base().await || (self.log.status().is_in_group && self.awaits_base());
        if !is_finished {
            tracing::error!(
                "Not exiting: the append-only file in {folder} has no base, so the data would be lost. Fix the error above, \
                 or use SHUTDOWN FORCE"
            );
        }
        is_finished
    }

    fn fence_writes(&self) {
        self.pause.raise_fence(WriteFence::FinalSnapshot);
    }

    /// Holds back writes and saves a snapshot. If that fails, writes go on and it returns false.
    pub async fn save_before_stop(&self) -> bool {
        let quiet = self.snapshots.quiesce().await;
        let name = self.configuration.current().config.names.db_file_name.clone();
        tracing::info!("Saving the final snapshot to {name} before exiting");
        self.fence_writes();
        let ended = self.begin_snapshot(&mut quiet.suspend(&self.shards).await, SnapshotJob::Save);
        // Data that is unloaded is in the files already.
        let Some(ended) = ended else { return true };
        let is_saved = matches!(ended.await, Ok(Ok(())));
        if !is_saved {
            // Another stop may have saved its snapshot before this one failed.
            if !self.shutdown.is_asked() {
                self.pause.lift_fence(WriteFence::FinalSnapshot);
            }
            tracing::error!(
                "The final snapshot could not be saved to {name}. Fix the error above, or use SHUTDOWN NOSAVE to exit without it"
            );
        }
        is_saved
    }
}
