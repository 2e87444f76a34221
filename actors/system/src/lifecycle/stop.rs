//! A running node and its stop: requests end first, then the append-only file is closed, then the cores stop.

use simurgh_kernel::core::Core;
use simurgh_kernel::disk::DirectoryLock;
use simurgh_kernel::interruption::unless;
use simurgh_kernel::time;
use simurgh_log::{AofStage, ClosedAof};
use simurgh_node::Node;
use simurgh_store::log_host;
use simurgh_store::news::Topic;
use std::sync::Arc;
use std::time::Duration;

/// A node that runs. Dropping it does not stop it.
pub struct Running {
    /// The node.
    pub node: Arc<Node>,
    pub(crate) cores: Arc<Vec<Core>>,
    pub(crate) listeners: Core,
    pub(crate) http_core: Option<Core>,
    /// The threads of the log writer, the snapshotter, the indexer and a storage engine.
    pub(crate) background: Vec<Core>,
    pub(crate) lock: DirectoryLock,
}

/// What a stop has left on the disk.
pub(super) struct Stopped {
    /// It is all that `appendonly` promises.
    is_kept: bool,
    pub aof: Option<ClosedAof>,
}

impl Running {
    /// Waits for a request to stop, then stops the node. Returns false if `appendonly` is on and writes are missing from the disk.
    pub async fn until_shutdown(self) -> bool {
        self.until_asked_to_stop().await;
        self.stop().await.is_kept
    }

    /// Waits for a request to stop.
    pub async fn until_asked_to_stop(&self) {
        self.node.store().news().until(Topic::State, || self.node.store().shutdown().is_asked()).await;
    }

    /// Stops: no new connections, no more requests, everything in the log on the disk.
    pub(super) async fn stop(&self) -> Stopped {
        tracing::info!("stopping: no more requests");
        // Listeners refuse connections from now on. Their core stops last, because it runs the supervisor, whose end
        // would also end the log writer.
        for client in self.node.clients().all() {
            client.kill();
        }
        simurgh_group::announce_stop(&self.node).await;
        let _ = time::timeout(Duration::from_secs(5), self.node.clients().until_empty()).await;
        let is_forced = self.node.store().shutdown().is_forced();
        if !is_forced {
            self.finish_late_base().await;
        }
        let aof = log_host::close_writer(self.node.store()).await;
        if !is_forced {
            simurgh_queries::save_hints_at_stop(self.node.store()).await;
        }
        let is_kept = self.report();
        if let Some(trail) = self.node.audit() {
            trail.close().await;
        }
        self.node.group().stop_cores();
        simurgh_group::save_epochs(&self.node).await;
        self.http_core.iter().for_each(Core::stop);
        self.listeners.stop();
        self.cores.iter().for_each(Core::stop);
        self.background.iter().for_each(Core::stop);
        Stopped { is_kept, aof: aof.filter(|_| self.node.store().log().stream().queued_bytes == 0) }
    }

    /// Since the stop was prepared, a client may have switched `appendonly` on, or a full disk may have failed a sync.
    /// The base needs every shard, so it is given up if a script keeps some.
    async fn finish_late_base(&self) {
        let store = self.node.store();
        let suspended = store.shutdown().until_script_suspended();
        if store.log().status().stage.lacks_base() && unless(suspended, store.finish_base()).await.is_none() {
            tracing::warn!("The append-only file gets no new base, because a script is half done");
        }
    }

    /// Logs what the next start will find. Returns false if that is less than `appendonly` promises.
    fn report(&self) -> bool {
        let (stage, live) = (self.node.store().log().status().stage, self.node.configuration().current());
        let (folder, snapshot) = (&live.config.names.append_dir_name, &live.config.names.db_file_name);
        if self.node.store().log().status().is_orphaned {
            tracing::error!(
                "stopped: the storage engine in {folder} is gone, so only what was saved to {snapshot} is kept"
            );
            return false;
        }
        if stage.lacks_base() {
            tracing::error!(
                "stopped: the latest writes are missing from the append-only file in {folder}; the next start finds older data"
            );
        } else if stage == AofStage::On {
            tracing::info!("stopped: every acknowledged write is in the append-only file in {folder}");
        } else if self.node.store().engine().is_some() {
            tracing::info!("stopped: appendonly is off, so only the last checkpoint in {folder} is kept");
        } else {
            tracing::info!("stopped: appendonly is off, so only what was saved to {snapshot} is kept");
        }
        !stage.lacks_base()
    }
}
