//! Flushes a database at the source of a migration. The target does not get that command, so the migration must fail.

use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::MigrationState;
use simurgh_kernel::{core, time};
use simurgh_protocol::sometimes;

use super::tags::SimCluster;
use crate::client::{SimClient, text, try_ask};
use crate::group::GroupSteps;

/// No client uses this database, so no other judge misses a key.
const DATABASE: u64 = 11;
/// For how many milliseconds the source is watched for a migration.
const LOOKS: usize = 500;
/// The target's answers are held back for this long, so that the flush comes before the fence.
const DELAY_MS: u64 = 100;

/// The number of a migration that has cut its snapshot at this node, and has yet to raise its fence.
fn sending(cluster: &SimCluster, source: usize) -> Option<u64> {
    let server = cluster.nodes.world.nodes[source].server()?;
    let routes = server.slots().routes()?;
    let mut numbers = routes.assignment.map.migrations.keys().rev();
    let (number, progress) = numbers.find_map(|number| Some((*number, server.slots().export(*number)?)))?;
    (progress.keys_total > 0 && matches!(progress.step, "snapshotting" | "replicating")).then_some(number)
}

pub async fn strike(cluster: &Arc<SimCluster>, faults: &GroupSteps, source: usize, target: usize) {
    let mut client = SimClient::of(source).in_database(DATABASE).greeting("CLIENT DURABILITY async");
    for _ in 0..LOOKS {
        if let Some(number) = sending(cluster, source) {
            faults.cut(target, source, DELAY_MS);
            let is_flushed = try_ask(&mut client, "FLUSHDB", 1000).await.is_some_and(|reply| text(&reply) == "OK");
            if is_flushed && sending(cluster, source) == Some(number) {
                sometimes!(FlushAtSource);
                core::spawn(expect_failure(cluster.clone(), number));
            }
            return;
        }
        time::sleep(Duration::from_millis(1)).await;
    }
}

async fn expect_failure(cluster: Arc<SimCluster>, number: u64) {
    let state = || Some(cluster.state().map.as_ref()?.migrations.get(&number)?.state.clone());
    while state() == Some(MigrationState::Running) {
        time::sleep(Duration::from_millis(100)).await;
    }
    if state() == Some(MigrationState::Succeeded) {
        cluster.nodes.find(format!("M3: migration {number} succeeds although its source was flushed"));
    }
}
