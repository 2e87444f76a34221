//! Measures a replica's lag for `replica-max-lag-ms`.
//!
//! The stream carries no times, and a silent link may be idle or broken. So a second connection asks the primary for its offset.
//! Once the replica has reached that offset, it has every write from before the question. Only this node's clock is used.

use super::LinkError;
use super::outgoing::{request, sign_in};
use crate::role::news::PrimaryNews;
use crate::role::state::RoleState;
use simurgh_cluster::replication::PeerError;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::time;
use simurgh_kernel::time::monotonic_ms;
use simurgh_node::Node;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::number::parse_i64;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::news::Topic;
use std::collections::VecDeque;
use std::time::Duration;

/// The measured lag exceeds the real one by up to two intervals between questions.
const QUESTIONS_PER_BOUND: i64 = 8;
/// The pause after a failure.
const REST: Duration = Duration::from_millis(250);
const SAMPLES_MAX: usize = 4096;
const INFO_LINES_MAX: usize = 20_000;

/// Where the primary's stream stood at some time after `at_ms`.
struct OffsetSample {
    at_ms: i64,
    id: ReplicationId,
    offset: u64,
}

fn interval(node: &Node) -> Option<Duration> {
    let bound_ms = node.configuration().current().config.replication.read_lag_ms_max;
    (bound_ms > 0).then(|| Duration::from_millis((bound_ms / QUESTIONS_PER_BOUND).clamp(1, 1000) as u64))
}

/// Runs until it is dropped.
pub(super) async fn measure_lag(node: &Node, epoch: u64, primary: &HostPort) {
    let mut logged = String::new();
    loop {
        node.store().news().until(Topic::State, || interval(node).is_some()).await;
        if let Err(error) = Box::pin(probe(node, epoch, primary)).await
            && error.to_string() != logged
        {
            logged = error.to_string();
            tracing::warn!(
                "The lag behind {primary} cannot be measured: {logged}. replica-max-lag-ms refuses reads until it can"
            );
        }
        time::sleep(REST).await;
    }
}

async fn probe(node: &Node, epoch: u64, primary: &HostPort) -> Result<(), LinkError> {
    let (mut socket, mut samples) = (sign_in(node, primary).await?, VecDeque::<OffsetSample>::new());
    while let Some(interval) = interval(node) {
        let sample = ask_offset(node, &mut socket).await?;
        samples.truncate(if samples.back().is_some_and(|last| last.id == sample.id) { SAMPLES_MAX } else { 0 });
        samples.push_back(sample);
        let head = node.store().log().head();
        while let Some(reached) = samples.pop_front_if(|sample| head.has_reached(&sample.id, sample.offset)) {
            RoleState::of(node).hear_primary(epoch, PrimaryNews::CurrentAt(reached.at_ms));
        }
        time::sleep(interval).await;
    }
    Ok(())
}

async fn ask_offset(node: &Node, socket: &mut NetStream) -> Result<OffsetSample, LinkError> {
    let asked_ms = monotonic_ms();
    let (first, mut exchange) = request(node, socket, &["INFO", "replication"]).await?;
    if first.starts_with(b"-") {
        return Err(PeerError::refused("INFO", &first).into());
    }
    let (mut id, mut offset, mut lag_ms) = (None, None, None);
    for _ in 0..INFO_LINES_MAX {
        let line = exchange.line().await?;
        let field = |name: &str| line.strip_prefix(name.as_bytes());
        let count = |name| field(name).and_then(parse_i64).filter(|&count| count >= 0);
        id = id.or(field("master_replid:").and_then(ReplicationId::parse));
        offset = offset.or(count("master_repl_offset:"));
        // In a chain the lags add up.
        lag_ms = lag_ms.or(field("role:master").map(|_| 0)).or(count("replica_lag_ms:"));
        if let ([], Some(id), Some(offset)) = (&line[..], id, offset) {
            let why = "it is a replica whose own lag is unknown. Check its link, and set replica-max-lag-ms there too";
            let lag_ms = lag_ms.ok_or_else(|| LinkError::Refused(why.to_owned()))?;
            return Ok(OffsetSample { at_ms: asked_ms - lag_ms, id, offset: offset as u64 });
        }
    }
    Err(PeerError::Malformed("the reply to INFO is too long").into())
}
