//! A running node and its stop: requests end first, then the append-only file is closed, then the cores stop.

use simurgh_kernel::core::Core;
use simurgh_kernel::disk::DirectoryLock;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::planted;
use simurgh_store::persistence::log_writer::SharedAofWriter;
use simurgh_store::stream::log::AofStage;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A node that runs. Dropping it does not stop it.
pub struct Running {
    /// The node.
    pub node: Arc<Node>,
    pub(crate) cores: Arc<Vec<Core>>,
    pub(crate) listeners: Core,
    pub(crate) http_core: Option<Core>,
    pub(crate) log_core: Core,
    pub(crate) snapshot_core: Core,
    pub(crate) index_core: Core,
    pub(crate) engine_cores: Vec<Core>,
    pub(crate) writing: SharedAofWriter,
    pub(crate) lock: DirectoryLock,
}

impl Running {
    /// Waits for a request to stop, then stops the node. Returns false if `appendonly` is on and writes are missing from the disk.
    pub async fn until_shutdown(self) -> bool {
        self.until_asked_to_stop().await;
        self.stop().await
    }

    /// Waits for a request to stop.
    pub async fn until_asked_to_stop(&self) {
        while !self.node.store.shutdown.is_asked() {
            self.node.store.shutdown.changed.notified().await;
        }
    }

    /// Stops: no new connections, no more requests, everything in the log on the disk.
    pub(super) async fn stop(&self) -> bool {
        tracing::info!("stopping: no more requests");
        // Listeners refuse connections from now on. Their core stops last, because it runs the supervisor, whose end
        // would also end the log writer.
        for client in self.node.clients.all() {
            client.kill();
        }
        simurgh_group::announce_stop(&self.node).await;
        let patience = time::monotonic_ns() + 5_000_000_000;
        while !self.node.clients.is_empty() && time::monotonic_ns() < patience {
            time::sleep(Duration::from_millis(1)).await;
        }
        let is_forced = self.node.store.shutdown.forced.load(Ordering::Acquire);
        planted!(StopWithoutBase, let is_forced = true);
        if !is_forced {
            self.finish_late_base().await;
        }
        self.node.store.shutdown.connections_gone.store(true, Ordering::Release);
        self.node.store.log.writer.notify_one();
        self.node.store.persistence.log_closed.notified().await;
        let is_kept = self.report();
        planted!(StopWithoutBase, let is_kept = true);
        if let Some(trail) = &self.node.audit {
            trail.close().await;
        }
        self.node.group.stop_cores();
        simurgh_group::save_epochs(&self.node).await;
        self.http_core.iter().for_each(Core::stop);
        self.listeners.stop();
        for core in self.cores.iter() {
            core.stop();
        }
        self.log_core.stop();
        self.snapshot_core.stop();
        self.index_core.stop();
        self.engine_cores.iter().for_each(Core::stop);
        is_kept
    }

    /// Since the stop was prepared, a client may have switched `appendonly` on, or a full disk may have failed a sync.
    /// The base needs every shard, so it is given up if a script keeps some.
    async fn finish_late_base(&self) {
        let store = &self.node.store;
        let mut base = pin!(store.finish_base());
        while time::timeout(Duration::from_millis(10), &mut base).await.is_err() {
            if store.shutdown.has_suspended_script.load(Ordering::Acquire) {
                return tracing::warn!("The append-only file gets no new base, because a script is half done");
            }
        }
    }

    /// Logs what the next start will find. Returns false if that is less than `appendonly` promises.
    fn report(&self) -> bool {
        let (stage, live) = (self.node.store.log.stage(), self.node.configuration.current());
        let (folder, snapshot) = (&live.config.names.append_dir_name, &live.config.names.db_file_name);
        if stage.lacks_base() {
            tracing::error!(
                "stopped: the latest writes are missing from the append-only file in {folder}; the next start finds older data"
            );
        } else if stage == AofStage::On {
            tracing::info!("stopped: every acknowledged write is in the append-only file in {folder}");
        } else if self.node.store.engine.is_some() {
            tracing::info!("stopped: appendonly is off, so only the last checkpoint in {folder} is kept");
        } else {
            tracing::info!("stopped: appendonly is off, so only what was saved to {snapshot} is kept");
        }
        !stage.lacks_base()
    }
}
