//! Closes the clients that have been idle for longer than `timeout`.
//!
//! A client also looks idle while its request lies unread, because the process was stopped or its core was busy. So the timer only
//! names candidates. Their own core closes them, once it has read its sockets.

use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_node::registry::shared::ClientShared;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The time that a core gets for one round of reading.
const READING: Duration = Duration::from_millis(20);

/// The timer calls this once a second.
pub(super) fn close_idle(node: &Arc<Node>) {
    let timeout_ms = i64::from(node.configuration().current().config.timeout_seconds) * 1000;
    if timeout_ms == 0 {
        return;
    }
    let now_ms = time::wall_ms();
    let since_ms = now_ms - timeout_ms;
    let mut by_core: BTreeMap<usize, Vec<Arc<ClientShared>>> = BTreeMap::new();
    for client in node.clients().all() {
        if client.awaits_server.load(Relaxed) {
            client.last_interaction_ms.store(now_ms, Relaxed);
        }
        if is_idle(&client, since_ms) {
            by_core.entry(client.core()).or_default().push(client);
        }
    }
    for (index, candidates) in by_core {
        node.core(index).spawn(close_after_reading(node.clone(), candidates, since_ms));
    }
}

fn is_idle(client: &ClientShared, since_ms: i64) -> bool {
    // The source of a migration may wait long for its turn to make a snapshot.
    let is_between_nodes = client.is_link() || client.is_migration.load(Relaxed);
    let is_listening = client.is_monitor.load(Relaxed) || client.subscriptions.any();
    client.last_interaction_ms.load(Relaxed) < since_ms && !client.waits() && !is_between_nodes && !is_listening
}

/// Runs on the candidates' core. A core learns of a limited number of sockets at a time, so it reads on until a round finds no request.
async fn close_after_reading(node: Arc<Node>, mut candidates: Vec<Arc<ClientShared>>, since_ms: i64) {
    loop {
        // No socket is read while the disk or a snapshot lags.
        let was_congested = node.store().is_congested();
        time::sleep(READING).await;
        core::yield_now().await;
        if was_congested || node.store().is_congested() {
            return;
        }
        let before = candidates.len();
        candidates.retain(|client| is_idle(client, since_ms));
        if candidates.len() == before {
            return candidates.iter().for_each(|client| client.kill());
        }
    }
}
