//! `/livez` and `/readyz`. Neither waits for a shard or a core.

use super::response::HttpResponse;
use crate::node::Node;
use std::sync::atomic::Ordering::Acquire;

/// Always 200: a restart does not help against loading, a full disk or a slow command, and internal failures end the process.
pub(super) fn liveness() -> HttpResponse {
    HttpResponse::text(200, "ok")
}

pub(super) fn readiness(node: &Node) -> HttpResponse {
    let failed: Vec<_> = readiness_checks(node).into_iter().filter(|check| check.has_failed).collect();
    let lines: Vec<_> = failed.iter().map(|check| format!("{}: {}", check.name, check.failure)).collect();
    if lines.is_empty() { HttpResponse::text(200, "ok") } else { HttpResponse::text(503, lines.join("\n")) }
}

/// One condition for sending clients to this node.
pub(super) struct ReadinessCheck {
    pub name: &'static str,
    pub has_failed: bool,
    failure: &'static str,
}

pub(super) fn readiness_checks(node: &Node) -> [ReadinessCheck; 5] {
    let (store, config) = (&node.store, &node.configuration.current().config);
    let needs_snapshots = config.stop_writes_on_save_error && !config.save_points.is_empty();
    let awaits_base = !store.replication.is_replica() && store.awaits_base();
    let is_link_down = store.replication.peers().is_link_down();
    [
        ("loading", store.loading.is_loading.load(Acquire), "the data is being loaded"),
        ("aof", store.log.refuses() || awaits_base, "the append-only file takes no writes"),
        ("snapshot", needs_snapshots && store.persistence.save_failed(), "the last save failed, so writes are refused"),
        ("primary", is_link_down, "the link to the primary is down or still syncing"),
        ("stopping", store.shutdown.is_asked(), "the server is shutting down"),
    ]
    .map(|(name, has_failed, failure)| ReadinessCheck { name, has_failed, failure })
}
