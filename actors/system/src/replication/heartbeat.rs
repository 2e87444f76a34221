//! A primary's timers: PINGs for replicas, the lifetime of the backlog, and the steps of a failover.

use super::file_backlog::index_increment;
use crate::node::Node;
use crate::stream::peers::seconds_since;
use simurgh_kernel::time;
use std::sync::Arc;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(250);
/// How often a failover checks whether replicas have caught up.
const CATCH_UP_TICK: Duration = Duration::from_millis(5);

/// Runs as long as the node. Without a backlog it sleeps until it is woken.
pub(crate) async fn run_heartbeat(node: Arc<Node>) {
    let mut pinged_ns = time::monotonic_ns();
    loop {
        let woken = node.store.replication.heartbeat.notified();
        if node.store.replication.is_replica() {
            woken.await;
        } else if node.store.replication.peers().failover.is_some() {
            node.advance_failover().await;
            time::sleep(CATCH_UP_TICK).await;
        } else if node.store.stream.has_backlog() {
            index_increment(&node.store);
            beat(&node, &mut pinged_ns);
            let _ = time::timeout(TICK, woken).await;
        } else {
            woken.await;
            pinged_ns = time::monotonic_ns();
        }
    }
}

fn beat(node: &Node, pinged_ns: &mut u64) {
    let (live, peers) = (node.configuration.current(), node.store.replication.peers());
    let config = &live.config.replication;
    if peers.replicas.is_empty() {
        *pinged_ns = time::monotonic_ns();
        let seconds = config.backlog_seconds;
        if seconds > 0 && seconds_since(peers.alone_since_ns) >= seconds && node.store.stream.free_backlog() {
            tracing::info!("Replication backlog freed after {seconds} seconds without replicas");
        }
    } else if seconds_since(*pinged_ns) >= config.ping_seconds && !node.store.pause.is_fenced() {
        *pinged_ns = time::monotonic_ns();
        node.store.stream.append_transient(&node.store.log, None, &[b"PING"]);
    }
}
