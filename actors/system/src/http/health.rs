//! `/livez`, `/readyz`, `/readyz/writes`, `/primary` and `/replica`. None waits for a shard.

use super::HttpServer;
use super::response::HttpResponse;
use simurgh_cluster::group::FailoverRules;
use simurgh_group::readiness::{absence, own_hindrance};
use simurgh_kernel::time;
use simurgh_log::Promise;
use simurgh_node::Node;
use simurgh_protocol::config::ConfigKey;
use simurgh_store::control::pause::WriteFence;
use simurgh_store::news::Topic;
use std::sync::Weak;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

pub(super) const HEARTBEAT: Duration = Duration::from_secs(1);
/// How long `/primary` waits for the members.
const CONFIRMATION: Duration = Duration::from_millis(500);
/// The listeners' thread counts as stuck once its heartbeat is this old.
const STUCK_NS: u64 = 5_000_000_000;

/// The requests that a node has to serve to be ready.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Traffic {
    Reads,
    ReadsAndWrites,
}

/// One condition for sending clients to this node.
pub(super) struct ReadinessCheck {
    pub name: &'static str,
    pub has_failed: bool,
    failure: &'static str,
}

fn is_stuck(heartbeat: &Weak<AtomicU64>) -> bool {
    heartbeat.upgrade().is_none_or(|beat_ns| time::monotonic_ns().saturating_sub(beat_ns.load(Relaxed)) > STUCK_NS)
}

/// Always 200: a restart does not help against loading, a full disk or a slow command, and internal failures end the process.
pub(super) fn liveness() -> HttpResponse {
    HttpResponse::text(200, "ok")
}

pub(super) fn readiness(server: &HttpServer, traffic: Traffic) -> HttpResponse {
    let failed = readiness_checks(server, traffic).into_iter().filter(|check| check.has_failed);
    let lines: Vec<_> = failed.map(|check| format!("{}: {}", check.name, check.failure)).collect();
    if lines.is_empty() { HttpResponse::text(200, "ok") } else { HttpResponse::text(503, lines.join("\n")) }
}

/// 200 on a primary. In a group, the members or else the voters must first confirm that it still is one.
pub(super) async fn primary(server: &HttpServer) -> HttpResponse {
    let store = server.node.store();
    if store.log().progress().led.is_some() && !is_confirmed_by_voters(&server.node) {
        let round = store.log().ask_round();
        let confirmed = store.news().until(Topic::Log, || store.log().kept(Promise::Confirmed) >= round);
        if time::timeout(CONFIRMATION, confirmed).await.is_err() {
            return HttpResponse::text(503, "no majority of the group confirms this primary");
        }
    }
    if store.replication().is_replica() {
        return HttpResponse::text(503, "this server is not the primary");
    }
    readiness(server, Traffic::Reads)
}

/// A primary without a quorum serves on beside silent replicas, which answer no round.
fn is_confirmed_by_voters(node: &Node) -> bool {
    let pause = node.store().pause();
    pause.check_lease();
    FailoverRules::of(&node.configuration().current().config).is_patient()
        && !pause.has_fence(WriteFence::Unconfirmed)
        && node.group().view().is_some_and(|view| view.hears_majority())
}

/// 200 on a replica that serves reads.
pub(super) fn replica(server: &HttpServer) -> HttpResponse {
    if !server.node.store().replication().is_replica() || is_arbiter(&server.node) {
        return HttpResponse::text(503, "this server is not a replica");
    }
    readiness(server, Traffic::Reads)
}

fn is_arbiter(node: &Node) -> bool {
    node.store().log().status().is_in_group && node.configuration().current().settings.on(ConfigKey::GroupArbiter)
}

/// A failing disk stops only writes. It must not take a node out of service for readers.
pub(super) fn readiness_checks(server: &HttpServer, traffic: Traffic) -> Vec<ReadinessCheck> {
    let (store, config) = (server.node.store(), &server.node.configuration().current().config);
    let is_link_down = store.replication().peers().is_link_down() && !is_arbiter(&server.node);
    let mut checks = vec![
        ("loading", store.loading().is_loading(), "the data is being loaded"),
        ("primary", is_link_down, "the link to the primary is down or still syncing"),
        ("stopping", store.shutdown().is_asked(), "the server is shutting down"),
        ("listener", is_stuck(&server.listener_heartbeat), "the thread that accepts clients is stuck"),
    ];
    if let Some(view) = server.node.group().view() {
        let is_absent = absence(&server.node, &view).is_some();
        checks.push(("group", is_absent, "this node has not joined its group, or has not caught up"));
    }
    if traffic == Traffic::ReadsAndWrites {
        let awaits_base = !store.replication().is_replica() && store.awaits_base();
        let has_save_failed = store.is_stopped_by_failed_save(config);
        checks.push(("aof", store.log().status().refuses || awaits_base, "the append-only file takes no writes"));
        checks.push(("snapshot", has_save_failed, "the last save failed, so writes are refused"));
        if let Some(view) = server.node.group().view() {
            let hindrance = own_hindrance(&server.node, &view);
            checks.push(("commit", hindrance.is_some(), hindrance.map_or("", |hindrance| hindrance.describe())));
        }
    }
    checks.into_iter().map(|(name, has_failed, failure)| ReadinessCheck { name, has_failed, failure }).collect()
}
