//! The timer of a node with a storage engine: removes cold keys that are due, keeps the data within `engine-max-size`, counts it
//! for the limits of users, and sweeps the leftovers of sorted sets.
//!
//! It fetches the keys that must go, and then removes them as the other timer does, with their records and events.

use super::cold_eviction::keep_size;
use super::cold_removal::fetch_for_removal;
use simurgh_kernel::{blocking, time};
use simurgh_node::Node;
use simurgh_storage::cold::{DueKeys, LoadError};
use simurgh_store::control::idleness::HORIZON_MS;
use simurgh_store::news::Topic;
use simurgh_store::persistence::engine::{LeftoverSweeper, StorageEngine, StoredQuotas};
use simurgh_store::shard::{ShardMessage, expiry};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(100);
/// The pause after a failed read.
const REST: Duration = Duration::from_secs(1);

pub(super) async fn run(node: Arc<Node>) {
    let Some(engine) = node.store().engine() else { return };
    let (mut quotas, mut sweeper) = (StoredQuotas::new(engine), LeftoverSweeper::default());
    loop {
        node.store().idleness().pause(TICK).await;
        // DEBUG changes limits too, without CONFIG SET.
        engine.follow(&node.configuration().current().config);
        if !node.store().shutdown().is_asked() && !node.debug().cron_paused.load(Relaxed) {
            if let Err(error) = quotas.advance(node.store(), engine).await {
                tracing::warn!("Cold keys cannot be counted for the limits of users for now: {error}");
                time::sleep(REST).await;
            }
            sweeper.advance(node.store(), engine).await;
            let outcome = expire(&node, engine).await.and(keep_size(&node, engine).await);
            if engine.is_full() {
                // A checkpoint stops waiting for its commit once writes need it.
                node.store().news().announce(Topic::Log);
            }
            if let Err(error) = outcome {
                tracing::warn!("Cold keys cannot be expired or evicted for now: {error}");
                time::sleep(REST).await;
            }
            if quotas.is_counting() || sweeper.is_sweeping() || expires_soon(&node, engine) {
                node.store().idleness().note_work();
            }
        }
    }
}

fn expires_soon(node: &Node, engine: &StorageEngine) -> bool {
    let horizon_ms = time::wall_ms() + HORIZON_MS;
    may_expire(node, engine) && engine.tier.used_spaces().iter().any(|space| space.may_be_due_by(horizon_ms))
}

fn may_expire(node: &Node, engine: &StorageEngine) -> bool {
    let (store, live) = (node.store(), node.configuration().current());
    let is_serving = !store.loading().is_loading() && !store.shutdown().is_asked();
    is_serving
        && expiry::is_allowed(&store.shards().context)
        && !store.replication().is_replica()
        && !engine.is_behind(&live.config)
}

async fn expire(node: &Arc<Node>, engine: &StorageEngine) -> Result<(), LoadError> {
    for space in engine.tier.used_spaces() {
        let (id, now_ms) = (space.id, time::wall_ms());
        let mut pass = DueKeys::begin(space, now_ms);
        while let Some(mut due) = pass.take().filter(|_| may_expire(node, engine)) {
            let tier = engine.tier.clone();
            let (names, due) = blocking::run(move || (due.step(&tier, now_ms), due)).await;
            let names = names?;
            let goes_on = || may_expire(node, engine);
            if !fetch_for_removal(node, engine, id, &names, ShardMessage::ExpireFetched, goes_on).await? {
                return Ok(());
            }
            pass = (!names.is_empty()).then_some(due);
        }
    }
    Ok(())
}
