//! FAILOVER: a primary and one of its replicas swap roles without losing a write.
//!
//! 1. Writes wait behind a fence, so the offset stands still.
//! 2. When a replica has acknowledged that offset, this node becomes its replica and sends `PSYNC id offset FAILOVER`.
//! 3. The answer lifts the fence. Waiting writes get READONLY, or run here if the replica refused.

use crate::control::pause::WriteFence;
use crate::node::Node;
use crate::shards::hold_all;
use crate::stream::peers::FailoverOrder;
use simurgh_kernel::rehearsal::ReplicationMistake;
use simurgh_kernel::time;

impl Node {
    /// Step 1. All shards are held.
    pub(crate) fn begin_failover(&self, order: FailoverOrder) {
        tracing::info!("FAILOVER requested: writes wait until a replica has caught up");
        self.store.replication.peers().failover = Some(order);
        self.store.pause.raise_fence(WriteFence::Failover);
        self.store.replication.heartbeat.notify_one();
    }

    /// Step 2, if a replica has caught up or the time is over.
    pub(super) async fn advance_failover(&self) {
        let _held = hold_all(&self.store.shards).await;
        let (head, peers) = (self.store.stream.head(), self.store.replication.peers());
        let Some(order) = peers.failover.clone() else { return };
        let caught_up = peers
            .online()
            .filter(|replica| replica.address.port != 0)
            .filter(|replica| order.target.as_ref().is_none_or(|target| target.is_same(&replica.address)))
            .find(|replica| replica.applied == head.offset || ReplicationMistake::StaleFailoverTarget.is_planted())
            .map(|replica| replica.address.clone());
        drop(peers);
        let is_late = order.deadline_ns.is_some_and(|deadline_ns| time::monotonic_ns() >= deadline_ns);
        match (caught_up, order.target) {
            (Some(target), _) => self.follow(target),
            (None, Some(target)) if is_late && order.is_forced => {
                tracing::warn!("FAILOVER is forced although {target} has not caught up: the last writes may be lost");
                self.follow(target);
            }
            (None, _) if is_late => self.abort_failover("no replica caught up before the timeout"),
            (None, _) => self.store.request_acks(head.last_write),
        }
    }

    /// Step 3. All shards are held.
    pub(super) fn end_failover(&self) {
        self.store.replication.peers().failover = None;
        if self.store.replication.is_replica() {
            self.end_waits();
        } else {
            self.retry_waits();
        }
        self.store.pause.lift_fence(WriteFence::Failover);
    }

    /// This node stays or becomes the primary again. All shards are held.
    pub(crate) fn abort_failover(&self, reason: &str) {
        tracing::warn!("FAILOVER aborted: {reason}. This server stays the primary");
        self.promote();
        self.end_failover();
    }
}
