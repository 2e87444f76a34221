//! How the link to a primary changes the history of this node's stream: whose bytes it has, and under which id.
//!
//! A commit, a cut and PSYNC each take the stream's id and offset to describe the data that they hold. So these changes happen between
//! two requests. The role changes only at such a moment too, so a link whose epoch is over changes nothing.

use super::LinkError;
use simurgh_cluster::group::GroupId;
use simurgh_log::{Ancestry, LogEvent, StreamEvent, StreamHead};
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::control::shutdown::Shutdown;
use simurgh_store::persistence::Store;
use simurgh_store::role::Replication;

/// Fails if a link of `epoch` may no longer change anything. The answer lasts for as long as the shards stay suspended.
pub(super) fn check_epoch(store: &Store, epoch: u64) -> Result<(), LinkError> {
    if is_current(store.replication(), store.shutdown(), epoch) { Ok(()) } else { Err(LinkError::Killed) }
}

/// Whether a link of `epoch` may still change anything.
pub(super) fn is_current(replication: &Replication, shutdown: &Shutdown, epoch: u64) -> bool {
    replication.epoch() == epoch && !shutdown.is_asked()
}

async fn change<R>(store: &Store, epoch: u64, step: impl FnOnce() -> R) -> Result<R, LinkError> {
    store.shards().between_requests(|| check_epoch(store, epoch).map(|()| step())).await
}

/// Keeps this node's own changes out of the stream. Returns what a primary may continue.
///
/// REPLICAOF cannot do this itself, because the writes of its own transaction still belong in the stream.
pub(super) async fn begin_relay(store: &Store, epoch: u64) -> Result<Option<StreamHead>, LinkError> {
    let log = store.log();
    let step = || {
        log.tell_stream(StreamEvent::RelayBegun);
        (log.has_backlog() && !log.status().needs_full_sync).then(|| log.head())
    };
    change(store, epoch, step).await
}

/// The primary continues the stream under `id`.
pub(super) async fn continue_as(
    store: &Store,
    epoch: u64,
    id: ReplicationId,
    ancestry: &Ancestry,
) -> Result<(), LinkError> {
    let step = || {
        store.log().tell_stream(StreamEvent::ContinuedAs(id));
        store.log().tell_stream(StreamEvent::AncestryLearned(ancestry));
    };
    change(store, epoch, step).await
}

/// The primary of a group continues the stream through the epochs of `ancestry`, up to `id`.
pub(super) async fn continue_in_group(
    store: &Store,
    epoch: u64,
    group: GroupId,
    id: ReplicationId,
    ancestry: &Ancestry,
) -> Result<(), LinkError> {
    let step = || {
        store.log().tell_stream(StreamEvent::EpochsExpected { group, ids: ancestry.ids().chain([id]).collect() });
        store.log().tell(LogEvent::EndConfirmed);
    };
    change(store, epoch, step).await
}

/// Gives the stream an id that no primary knows, so that the next link makes a full sync.
pub(super) async fn forget(store: &Store, epoch: u64) -> Result<(), LinkError> {
    change(store, epoch, || store.log().tell_stream(StreamEvent::HistoryForgotten)).await
}
