//! Chooses the connections that time their next batch, and exports the results.
//!
//! The choice arrives as a message, so other connections neither count requests nor test a flag.

mod collector;
mod otlp;

pub use collector::CollectorError;

use collector::Collector;
use simurgh_kernel::core::Core;
use simurgh_kernel::sync::mpsc;
use simurgh_kernel::{random, time};
use simurgh_node::Node;
use simurgh_node::registry::Clients;
use simurgh_node::registry::inbox::ConnectionMessage;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_store::services;
use simurgh_store::stats::traces::QUEUED_TRACES_MAX;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const ROUND: Duration = Duration::from_secs(1);

/// The collector that `otlp-endpoint` names, if any. Fails if [`start`] would.
pub(crate) fn collector_of(settings: &ConfigValues) -> Result<Option<Collector>, CollectorError> {
    let endpoint = settings.string(ConfigKey::OtlpEndpoint);
    if endpoint.is_empty() {
        return Ok(None);
    }
    if !cfg!(feature = "opentelemetry") {
        return Err(CollectorError::NotBuilt);
    }
    Collector::at(&endpoint).map(Some).ok_or(CollectorError::Endpoint)
}

/// Starts sampling on `core`, if `/metrics` or a collector takes the results.
pub(crate) fn start(node: &Arc<Node>, core: &Core) -> Result<(), CollectorError> {
    let settings = &node.configuration().current().settings;
    let collector = collector_of(settings)?;
    let exports = collector.is_some();
    if let Some(collector) = collector {
        let (queue, traces) = mpsc::channel(QUEUED_TRACES_MAX);
        let traces = Arc::new(simurgh_kernel::sync::Mutex::new(traces));
        let export = move |node| collector.clone().export(node, traces.clone());
        core.spawn(node.store().supervisor().restarting(services::TRACE_EXPORT, node.clone(), export));
        node.stats().traces.export.get_or_init(|| queue);
    }
    if exports || settings.number::<u16>(ConfigKey::HttpPort) != 0 {
        core.spawn(node.store().supervisor().restarting(services::SAMPLER, node.clone(), choose_connections));
    }
    Ok(())
}

/// Spreads each second's samples over the connections that were active in the second before.
async fn choose_connections(node: Arc<Node>) {
    let mut since_ms = time::wall_ms();
    loop {
        let samples: u32 = node.configuration().current().settings.number(ConfigKey::TraceSamplesPerSecond);
        let active = if samples == 0 { Vec::new() } else { active_clients(node.clients(), since_ms) };
        since_ms = time::wall_ms();
        if active.is_empty() {
            time::sleep(ROUND).await;
            continue;
        }
        for _ in 0..samples {
            if let Some(client) = node.clients().get(active[random::entropy_u64() as usize % active.len()]) {
                client.inbox.send(ConnectionMessage::Sample);
            }
            time::sleep(ROUND / samples).await;
        }
    }
}

fn active_clients(clients: &Clients, since_ms: i64) -> Vec<u64> {
    let clients = clients.all().into_iter().filter(|client| !client.is_link());
    let round = since_ms..=time::wall_ms() + 1000;
    clients.filter(|client| round.contains(&client.last_interaction_ms.load(Relaxed))).map(|client| client.id).collect()
}
