//! Starts a node from an image whose data is in a storage engine. The image has no keys: the node loads the files, as at a start.

use super::mirror::RecordMirror;
use super::{NodeImage, RecordSink};
use crate::lifecycle::starting::StartingNode;
use crate::lifecycle::stop::Running;
use crate::lifecycle::{NodeOptions, StartError, open_configured_engine};
use simurgh_engines::Error;
use simurgh_kernel::disk::DirectoryLock;
use simurgh_kernel::time;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::persistence::engine::OpenedEngine;
use simurgh_store::persistence::load_at_start;
use simurgh_store::persistence::loading::RecoveryError;
use std::sync::Arc;
use std::time::Duration;

/// How often, and how far apart, an engine is tried that the other process has not released yet.
const TRIES: usize = 1000;
const PAUSE: Duration = Duration::from_millis(5);

async fn open_when_released(options: &NodeOptions) -> Result<Option<OpenedEngine>, RecoveryError> {
    for _ in 1..TRIES {
        match open_configured_engine(options).await {
            Err(RecoveryError::Engine { error: Error::Locked, .. }) => time::sleep(PAUSE).await,
            opened => return opened,
        }
    }
    open_configured_engine(options).await
}

impl NodeImage {
    /// Starts the node. Only its settings go to `sink`, because its changes are in the append-only file.
    pub(super) async fn reopen(
        &mut self,
        options: NodeOptions,
        lock: DirectoryLock,
        sink: Option<Arc<dyn RecordSink>>,
    ) -> Result<Running, StartError> {
        let engine = open_when_released(&options).await?;
        let mut starting = StartingNode::new(options, Some(&self.store), engine)?;
        let node = starting.node.clone();
        node.store().pause().raise_fence(WriteFence::Upgrade);
        let loaded = load_at_start(node.store(), &starting.config).await.map_err(StartError::from);
        node.store().snapshots().count_from(self.last_save_s, time::wall_ms() / 1000);
        let aof = match loaded.and_then(|aof| starting.listen(Vec::new()).map(|()| aof)) {
            Ok(started) => started,
            Err(error) => {
                // The next attempt must find the engine free.
                node.store().close_engine().await;
                return Err(error);
            }
        };
        std::mem::swap(&mut *node.store().scripting().cache(), &mut *self.store.scripting().cache());
        if let Some(mirror) = sink.map(RecordMirror::to) {
            node.store().configuration().set_mirror(Some(mirror));
        }
        Ok(starting.run(aof, lock))
    }
}
