//! A replica's side of a full sync. The snapshot is loaded beside the old data, and replaces it only when it is whole.
//!
//! `repl-diskless-load` can hide the old data meanwhile, or drop it first to save memory. A member of a group always drops it
//! first, and keeps it in its files. Any other replica sets data aside that the new history may lack.

use super::LinkError;
use super::foreign_primary::ForeignPrimary;
use super::history::check_epoch;
use super::payload::{Payload, discard_payload, lacks_room_for_second_copy};
use super::primary_link::PrimaryLink;
use super::rewind::unload_member;
use crate::role::change::{close_clients, retry_waits};
use crate::role::handles::RoleHandles;
use crate::role::news::PrimaryNews;
use crate::role::provenance::Provenance;
use crate::role::state::RoleState;
use simurgh_cluster::replication::{PayloadFrame, PeerError};
use simurgh_kernel::{core, time};
use simurgh_log::{Ancestry, LogEvent, Promise, StreamEvent, fresh_id};
use simurgh_node::Node;
use simurgh_protocol::config::DisklessLoad;
use simurgh_storage::Shard;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::persistence::loading::{LoadedData, Loader};
use simurgh_store::persistence::old_data::{OldData, SharedOldData};
use simurgh_store::persistence::snapshotter::SnapshotJob;
use simurgh_store::persistence::unload::until_freed;
use simurgh_store::role::UpstreamStage;
use simurgh_store::shard::ShardMessage;
use std::sync::Arc;
use std::time::Duration;

/// Tables are reserved for as many announced keys as would fit into this many bytes. Beyond that they grow as keys arrive.
const TRUSTED_BYTES: u64 = 32 << 20;

/// Makes clients get LOADING until it is dropped.
struct LoadingGuard<'a>(&'a SharedOldData);

impl<'a> LoadingGuard<'a> {
    fn new(old_data: &'a SharedOldData, mode: DisklessLoad, is_same_history: bool) -> Self {
        old_data.set(match mode {
            DisklessLoad::Serve => OldData::Served,
            DisklessLoad::Swap if is_same_history => OldData::Restricted,
            DisklessLoad::Swap | DisklessLoad::Hide | DisklessLoad::Flush => OldData::Hidden,
        });
        Self(old_data)
    }
}

impl Drop for LoadingGuard<'_> {
    fn drop(&mut self) {
        self.0.set(OldData::Served);
    }
}

impl PrimaryLink<'_> {
    #[tracing::instrument(level = "debug", name = "sync", skip_all, fields(offset = offset))]
    pub(super) async fn receive_snapshot(&mut self, id: ReplicationId, offset: u64) -> Result<(), LinkError> {
        let (node, store) = (self.node, self.node.store());
        self.set_stage(UpstreamStage::Sync { read: 0, total: 0 });
        let frame = PayloadFrame::parse(&self.read_line().await?)?;
        // After a mark, the stream waits for an acknowledgement.
        self.sends_acks |= matches!(frame, PayloadFrame::Mark(_));
        let mode = node.configuration().current().config.replication.diskless_load;
        // A member unloads its data instead, and can take it back.
        if mode == DisklessLoad::Flush || self.member.is_some() || !lacks_room_for_second_copy(store) {
            return self.take_snapshot(Payload::Link(frame), mode, id, offset).await;
        }
        tracing::info!(
            "Storing the primary's snapshot first, because the container cannot hold two copies of the data"
        );
        let taken = match self.store_payload(Payload::Link(frame)).await {
            Ok(payload) => self.take_snapshot(payload, DisklessLoad::Flush, id, offset).await,
            Err(error) => Err(error),
        };
        discard_payload(store).await;
        taken
    }

    /// Loads the snapshot of the stream `id` at `offset`, and replaces the data with it.
    async fn take_snapshot(
        &mut self,
        payload: Payload,
        mode: DisklessLoad,
        id: ReplicationId,
        offset: u64,
    ) -> Result<(), LinkError> {
        let node = self.node;
        let store = node.store();
        let loading = LoadingGuard::new(store.old_data(), mode, store.log().head().lineage.id == id);
        if mode == DisklessLoad::Flush {
            self.keep_last_copy(id).await?;
            tracing::info!("Flushing the old data before the load");
            let empty = Loader::start(store, Shard::all(store.layout())).await?.finish().await?;
            replace_data(node, self.epoch, empty, None).await?;
        }
        if matches!(payload, Payload::File { .. }) {
            until_freed(store).await;
        }
        if self.member.is_some() && store.shards().suspend().await.survey().keys > 0 {
            unload_member(node, self.epoch).await?;
        }
        tracing::info!("Loading the primary's snapshot");
        let loaded = self.load(payload).await?;
        let is_ours = loaded.origin.is_replicated.then_some(true);
        self.tell(PrimaryNews::Identified(is_ours));
        if loaded.origin.has_module_values && self.member.is_none() {
            // A stored series may leave this one setting to its server.
            ForeignPrimary { node, epoch: self.epoch }.judge_settings("ts-duplicate-policy").await?;
        }
        self.keep_last_copy(id).await?;
        self.awaits_save = store.has_unrenewed_snapshot().await;
        let origin = DataOrigin { id, offset, ancestry: &self.ancestry, is_own: false };
        replace_data(node, self.epoch, loaded, Some(origin)).await?;
        if self.awaits_save {
            store.snapshots().schedule(SnapshotJob::Save);
        }
        drop(loading);
        tracing::info!("Full resync finished with success");
        Ok(())
    }

    /// Sets the data aside if the stream `id` may lack it. If that fails, the sync does, and the data stays, unless it is a cache.
    async fn keep_last_copy(&mut self, id: ReplicationId) -> Result<(), LinkError> {
        let store = self.node.store();
        let provenance = RoleState::of(self.node).primary().map(|facts| facts.provenance);
        let own = store.log().head();
        let may_be_lost = provenance.is_some_and(|provenance| provenance.may_be_lost_to(&own, id, &self.ancestry));
        if !may_be_lost || store.log().status().is_in_group {
            return Ok(());
        }
        let mut writing = Box::pin(store.set_data_aside());
        // A link that breaks meanwhile must not end the copy, or each attempt might begin it anew.
        let written = match self.with_signs_of_life(&mut writing).await {
            Ok(written) => written,
            Err(_) => writing.await,
        };
        let live = store.configuration().current();
        let is_cache = !live.config.append_only && live.config.save_points.is_empty() && store.engine().is_none();
        match written {
            Ok(None) => {}
            Ok(Some(name)) => tracing::warn!(
                "The primary has another history, and may lack this replica's data. That data is kept as {name}. To \
                 bring it back, load that file into the primary with `simurgh import`. Otherwise delete it"
            ),
            Err(error) if is_cache => tracing::warn!(
                "The primary may lack this replica's data, which cannot be set aside: {error}. The data is dropped, \
                 because this replica has no persistence"
            ),
            Err(error) => {
                return Err(LinkError::Refused(format!(
                    "the primary may lack this replica's data, which cannot be set aside: {error}. Make room, or drop \
                     the data with REPLICAOF NO ONE and then REPLICAOF host port"
                )));
            }
        }
        self.tell(PrimaryNews::Provenance(Provenance::Stream(id)));
        Ok(())
    }

    async fn load(&mut self, mut payload: Payload) -> Result<LoadedData, LinkError> {
        let (store, name) = (self.node.store(), "the primary's snapshot".into());
        let total = payload.total();
        let mut read = 0;
        store.loading().begin(total);
        let mut loader = Loader::start(store, Shard::all(store.layout())).await?;
        let mut reader = loader.begin_rdb().await?;
        while let Some(piece) = self.next_piece(&mut payload).await? {
            read += piece.len() as u64;
            store.loading().note_read(read);
            if !piece.is_empty() {
                self.with_signs_of_life(loader.feed_rdb(&mut reader, &piece, &name, TRUSTED_BYTES)).await??;
                self.set_stage(UpstreamStage::Sync { read, total });
                core::yield_now().await;
            }
            if reader.is_ended() && reader.offset() < read {
                return Err(PeerError::Malformed("bytes follow the end of the snapshot").into());
            }
        }
        if !reader.is_ended() {
            self.with_signs_of_life(loader.feed_rdb(&mut reader, &[], &name, TRUSTED_BYTES)).await??;
        }
        Ok(self.with_signs_of_life(loader.finish()).await??)
    }

    /// Sends a newline each second until `work` ends. One piece of a snapshot may take minutes, if it ends a collection beyond memory.
    async fn with_signs_of_life<T>(&mut self, work: impl Future<Output = T>) -> Result<T, LinkError> {
        let mut work = std::pin::pin!(work);
        loop {
            match time::timeout(Duration::from_secs(1), work.as_mut()).await {
                Ok(outcome) => return Ok(outcome),
                Err(_) => self.send(b"\n").await?,
            }
        }
    }
}

/// Where new data stands in the stream.
#[derive(Clone, Copy)]
pub(super) struct DataOrigin<'a> {
    pub id: ReplicationId,
    pub offset: u64,
    pub ancestry: &'a Ancestry,
    /// The data comes from this node's files.
    pub is_own: bool,
}

/// A flush has no `origin`, so that no primary continues from it.
pub(super) async fn replace_data(
    node: &Arc<Node>,
    epoch: u64,
    loaded: LoadedData,
    origin: Option<DataOrigin<'_>>,
) -> Result<(), LinkError> {
    let store = node.store();
    let (id, offset) = origin.map_or_else(|| (fresh_id(), 0), |origin| (origin.id, origin.offset));
    let mut held = store.shards().suspend().await;
    check_epoch(node.store(), epoch)?;
    if store.log().status().is_in_group {
        // Replies that wait have seen writes that the group has not kept.
        if store.log().head().file_position > store.log().kept(Promise::Quorum) {
            close_clients(&RoleHandles::of(node));
        }
        store.log().tell(LogEvent::CopyReplaced);
    }
    store.forget_data(&held, origin.is_none());
    RoleState::of(node).hear_primary(epoch, PrimaryNews::DataReplaced);
    if origin.is_none_or(|origin| !origin.is_own) {
        store.outdate_snapshot(&loaded);
    }
    store.adopt_snapshot(&mut held, loaded, id, offset);
    if let Some(origin) = origin {
        store.log().tell_stream(StreamEvent::AncestryLearned(origin.ancestry));
    }
    held.send(ShardMessage::InvalidateCaches);
    retry_waits(node.clients());
    Ok(())
}
