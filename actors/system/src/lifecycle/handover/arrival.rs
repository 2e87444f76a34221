//! Starts a node from an image: in the new process, and after its failure in the old one.

use super::mirror::RecordMirror;
use super::{NodeImage, RecordSink};
use crate::connection::serve_client;
use crate::lifecycle::starting::StartingNode;
use crate::lifecycle::stop::Running;
use crate::lifecycle::{BoxFuture, NodeOptions, StartError};
use simurgh_kernel::disk::{DirectoryLock, LogFile};
use simurgh_kernel::net::{AcceptedSocket, Listener};
use simurgh_kernel::{random, time};
use simurgh_log::{AofStage, Promise, StreamEvent, StreamStart};
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::execution::detached;
use simurgh_node::listening::bind;
use simurgh_node::registry::detached::DetachedConnection;
use simurgh_storage::aof::manifest::temporary_name;
use simurgh_storage::aof::mark::StreamMark;
use simurgh_storage::aof::seal::Sealer;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::news::Topic;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::recovery::resume;
use simurgh_store::persistence::snapshotter::discard_sync_files;
use simurgh_store::persistence::{DataFolder, last_snapshot};
use simurgh_store::shard::{AllShards, ShardMessage};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A node that has its data and its files, and has not touched a connection yet.
pub struct PausedNode {
    running: Running,
    listeners: Vec<Listener>,
    connections: Vec<DetachedConnection>,
    last_client_id: u64,
}

impl NodeImage {
    /// Starts a node with this image. Its changes and settings also go to `sink`. After an error the image is unchanged.
    pub fn take_over(
        &mut self,
        options: NodeOptions,
        lock: DirectoryLock,
        sink: Option<Arc<dyn RecordSink>>,
    ) -> BoxFuture<'_, Result<PausedNode, StartError>> {
        Box::pin(async move {
            let listeners = bind(&options.settings.config())?;
            let running = if self.has_engine() {
                self.reopen(options, lock, sink).await?
            } else {
                self.start_from_memory(options, lock, sink).await?
            };
            let connections = std::mem::take(&mut self.connections);
            Ok(PausedNode { running, listeners, connections, last_client_id: self.last_client_id })
        })
    }

    async fn start_from_memory(
        &mut self,
        options: NodeOptions,
        lock: DirectoryLock,
        sink: Option<Arc<dyn RecordSink>>,
    ) -> Result<Running, StartError> {
        let config = options.settings.config();
        let mut starting = StartingNode::new(options, Some(&self.store), None)?;
        let store = starting.node.store().clone();
        store.pause().raise_fence(WriteFence::Upgrade);
        let (file, sealer) = self.open_aof(&store, sink.is_some()).await?;
        starting.listen(Vec::new())?;
        if config.append_only && file.is_none() {
            store.await_base();
        }
        self.fill(&store, sink).await;
        // A process that was killed may have left these.
        let _ = store.disk().unlink(&temporary_name(&config.names.db_file_name)).await;
        discard_sync_files(store.disk().as_ref()).await;
        last_snapshot::inherit(&DataFolder::of(&store)).await;
        let running = starting.run((file, sealer), lock);
        // Without a base the node answers reads, and refuses writes until a later attempt succeeds.
        store.finish_base().await;
        Ok(running)
    }

    /// A process on probation gives up if the file cannot be continued, because the old process may do better.
    async fn open_aof(&self, store: &Store, is_on_probation: bool) -> Result<(Option<LogFile>, Sealer), StartError> {
        if let Some(aof) = &self.aof {
            match resume::reopen(store, aof).await {
                Ok(file) => return Ok((Some(file), aof.sealer)),
                Err(error) if is_on_probation => return Err(error.into()),
                Err(error) => tracing::warn!("The append-only file cannot be continued and is written anew: {error}"),
            }
        }
        Ok((None, Sealer::new(self.stream.offset, random::entropy_u64())))
    }

    async fn fill(&mut self, store: &Store, sink: Option<Arc<dyn RecordSink>>) {
        let mut held = store.shards().suspend().await;
        held.send(ShardMessage::Load(std::mem::take(&mut self.shards)));
        store.scripting().take_from(self.store.scripting());
        store.indexes().install(self.store.indexes().index_set().catalog.clone());
        store.shards().context.local_expiries.take_from(&self.store.shards().context.local_expiries);
        store.memory().inherit_startup(self.store.memory());
        store.snapshots().count_from(self.last_save_s, time::wall_ms() / 1000);
        store.stats().changes.add(self.unsaved_changes);
        let (lineage, backlog) = (self.stream.identity.lineage, std::mem::take(&mut self.stream.backlog));
        let replicated = self.stream.identity.is_replicated.then_some((lineage.id, self.stream.database));
        let mark = StreamMark { offset: self.stream.offset, replicated };
        store.log().tell_stream(StreamEvent::Resumed(Box::new(StreamStart { lineage, mark, backlog })));
        store.log().tell_stream(StreamEvent::RoleContinued {
            tail: &self.stream,
            is_replica: store.replication().is_replica(),
        });
        if let Some(mirror) = sink.map(RecordMirror::to) {
            store.log().set_mirror(Some(mirror.clone()), 0);
            store.configuration().set_mirror(Some(mirror));
        }
    }
}

impl PausedNode {
    /// Serves the connections and accepts new ones. All are rebuilt first, so that no subscriber misses a message.
    pub fn resume(self) -> BoxFuture<'static, Running> {
        Box::pin(async move {
            let node = self.running.node.clone();
            let mut held = node.store().shards().suspend().await;
            let rebuild = |(index, connection)| reattach(&node, connection, index % node.process().cores, &mut held);
            let clients: Vec<_> = self.connections.into_iter().enumerate().filter_map(rebuild).collect();
            drop(held);
            node.clients().skip_ids(self.last_client_id);
            node.store().pause().lift_fence(WriteFence::Upgrade);
            for (client, socket) in clients {
                self.running.cores[client.shared.core()].spawn(async move {
                    match socket.open() {
                        Ok(stream) => serve_client(client, stream),
                        Err(_) => client.node.forget_client(&client.shared),
                    }
                });
            }
            node.listening().add(self.listeners);
            self.running.start_replication();
            self.running
        })
    }
}

fn reattach(
    node: &Arc<Node>,
    connection: DetachedConnection,
    core: usize,
    shards: &mut AllShards<'_>,
) -> Option<(Box<Client>, AcceptedSocket)> {
    let (socket, address) = AcceptedSocket::reattach(connection.socket).ok()?;
    node.clients().skip_ids(connection.id.saturating_sub(1));
    let shared = node.clients().add(address, core, connection.connected_ms, usize::MAX)?;
    shared.last_interaction_ms.store(time::wall_ms(), Relaxed);
    let mut client = Box::new(Client::new(node.clone(), shared, simurgh_admin::dispatch));
    if detached::reattach(&mut client, connection.session, shards).is_none() {
        node.forget_client(&client.shared);
        return None;
    }
    Some((client, socket))
}

impl Running {
    /// Ends the records that [`NodeImage::take_over`] began.
    pub fn end_mirror(&self) {
        self.node.store().log().set_mirror(None, 0);
        self.node.configuration().set_mirror(None);
    }

    /// Ready when every core runs tasks, every shard can be held, and the append-only file has taken its records.
    pub async fn until_healthy(&self) {
        let store = self.node.store();
        self.pass_all_cores().await;
        store.shards().until_requests_end().await;
        let end = store.log().stream().end;
        let is_behind =
            |stage| stage == AofStage::Failed || (stage == AofStage::On && store.log().kept(Promise::InForce) < end);
        store
            .news()
            .until(Topic::Log, || !store.log().status().refuses && !is_behind(store.log().status().stage))
            .await;
    }
}
