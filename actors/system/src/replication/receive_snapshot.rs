//! A replica's side of a full sync. The snapshot is loaded beside the old data, and replaces it only when it is whole.

use super::LinkError;
use super::primary_link::PrimaryLink;
use crate::persistence::loading::{LoadedData, Loader};
use crate::registry::inbox::ConnectionMessage;
use crate::shards::hold_all;
use crate::stream::peers::{UpstreamStage, seconds_since};
use simurgh_cluster::replication::{PayloadFrame, PeerError};
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::rehearsal::ReplicationMistake;
use simurgh_storage::aof::lineage::ReplicationId;
use simurgh_storage::{Shard, Touched};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Tables are reserved for as many announced keys as would fit into this many bytes. Beyond that they grow as keys arrive.
const TRUSTED_BYTES: u64 = 32 << 20;

impl PrimaryLink<'_> {
    pub(super) async fn receive_snapshot(&mut self, id: ReplicationId, offset: u64) -> Result<(), LinkError> {
        let (node, store) = (self.node, &self.node.store);
        self.set_stage(UpstreamStage::Sync { read: 0, total: 0 });
        if ReplicationMistake::EarlySwap.is_planted() {
            let empty = Loader::start(store, Shard::all(&store.layout)).await?.finish().await?;
            store.adopt_snapshot(&mut hold_all(&store.shards).await, empty, id, offset);
        }
        let frame = PayloadFrame::parse(&self.read_line().await?)?;
        tracing::info!("Loading the primary's snapshot beside the old data");
        let loaded = self.load(frame).await?;
        let mut held = hold_all(&store.shards).await;
        node.check_epoch(self.epoch)?;
        let _guard = AbortOnUnwind::new();
        store.adopt_snapshot(&mut held, loaded, id, offset);
        store.replication.note_current(self.epoch, None);
        store.replication.local_expiries().clear();
        node.change_in_background(&node.configuration.current(), &mut held, 0, |_, effects| {
            effects.touched.extend(effects.watching.then_some(Touched::All));
        });
        for client in node.clients.all().iter().filter(|client| client.is_blocked.load(Relaxed)) {
            client.inbox.send(ConnectionMessage::Retry);
        }
        tracing::info!("Full resync finished with success");
        Ok(())
    }

    async fn load(&mut self, mut frame: PayloadFrame) -> Result<LoadedData, LinkError> {
        let (store, name) = (&self.node.store, "the primary's snapshot".into());
        let (mut read, total) = (0, if let PayloadFrame::Length(length) = frame { length } else { 0 });
        store.loading.keys_loaded.store(0, Relaxed);
        let mut loader = Loader::start(store, Shard::all(&store.layout)).await?;
        let mut reader = loader.begin_rdb().await?;
        while !frame.is_complete() {
            let piece = frame.take(&mut self.input);
            read += piece.len() as u64;
            if !piece.is_empty() {
                loader.feed_rdb(&mut reader, &piece, &name, TRUSTED_BYTES).await?;
                self.set_stage(UpstreamStage::Sync { read, total });
                core::yield_now().await;
            } else if !frame.is_complete() {
                self.receive(Duration::from_secs(1)).await?;
            }
            if reader.is_ended() && reader.offset() < read {
                return Err(PeerError::Malformed("bytes follow the end of the snapshot").into());
            }
            if seconds_since(self.sent_ns) >= 1 {
                self.send(b"\n").await?;
            }
        }
        if !reader.is_ended() {
            loader.feed_rdb(&mut reader, &[], &name, TRUSTED_BYTES).await?;
        }
        Ok(loader.finish().await?)
    }
}
