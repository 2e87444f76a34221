//! The judges at the end of a swarm, when nothing goes wrong and no client works: all nodes reach one offset with the same
//! data and keep their promises, and a reload and a restart give that data again.

use std::collections::BTreeSet;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::fleet::{Fleet, MemberState};
use crate::audit::{Contents, Way, files_of, has_passing_index, read_patiently};
use crate::client::text;
use crate::tally;
use crate::world::Finding;
use crate::world::promises::Survives;

/// Takes back the directives that could keep a replica from its primary, or change data by themselves.
const CALM: &str = "CONFIG SET maxmemory 0 maxmemory-clients 0 replica-serve-stale-data yes replica-max-lag-ms 0 \
                    rdb-key-save-delay 0 key-load-delay 0";

/// How often the nodes are looked at, 20 ms apart, before they count as stuck.
const ROUNDS: u32 = 3000;

/// Runs the judges. Each stops at the first finding, so `None` only ends the sequence.
pub async fn judge(fleet: &Fleet) -> Option<()> {
    // The requests of a client that gave up may still wait, behind a pause or for a key.
    for node in 0..fleet.members.len() {
        Fleet::count_commands(node).await;
        fleet.insist(node, "CLIENT KILL TYPE normal").await?;
    }
    time::sleep(Duration::from_millis(300)).await;
    settle(fleet).await?;
    compare_nodes(fleet).await?;
    let primary = fleet.world.primary().index;
    fleet.state().is_over = true;
    for node in (0..fleet.members.len()).filter(|node| *node != primary) {
        restart(fleet, node).await?;
    }
    reload(fleet, primary).await?;
    restart(fleet, primary).await
}

/// Waits until every node has served for a while, at the primary's offset. A writable replica's own TEMPORARY index never ends.
async fn settle(fleet: &Fleet) -> Option<()> {
    let world = &fleet.world;
    let (mut statuses, mut calmed_in) = (Vec::new(), None);
    for _ in 0..ROUNDS {
        let lives = world.crashes().len();
        if calmed_in.replace(lives) != Some(lives) {
            for node in 0..fleet.members.len() {
                fleet.insist(node, CALM).await?;
                let words = ["CONFIG", "SET", "client-output-buffer-limit", "normal 0 0 0 replica 0 0 0"];
                let mut client = Fleet::client(node);
                if client.open().await.unwrap_or(false) {
                    let _ = client.call(&words.map(str::as_bytes)).await;
                }
            }
        }
        time::sleep(Duration::from_millis(20)).await;
        let servers: Vec<_> = world.nodes.iter().filter_map(|node| node.server()).collect();
        statuses = servers.iter().map(|server| server.status()).collect();
        let is_level = statuses.iter().all(|status| {
            (&status.id, status.offset) == (&statuses[0].id, statuses[0].offset)
                && status.is_replica == status.is_link_up
        });
        let is_stopping = statuses.iter().any(|status| status.is_stopping)
            || fleet.state().members.iter().any(MemberState::may_be_stopping);
        let mut awaited = servers.iter().filter(|it| !world.options.swarm.may_diverge() || !it.status().is_replica);
        let is_still = !is_stopping && !awaited.any(|server| has_passing_index(server));
        if statuses.len() == world.nodes.len() && is_level && is_still && world.crashes().len() == lives {
            return Some(());
        }
    }
    world.find(Finding::Stuck, format!("the nodes do not reach one offset: {statuses:?}"));
    None
}

/// Lets the node check its shards, and compare its indexes with fresh builds.
async fn audit(fleet: &Fleet, node: usize) -> Option<()> {
    match Fleet::try_ask(node, "DEBUG AUDIT").await {
        Some(reply) if fails_audit(&reply) => {
            fleet.world.find(Finding::Broken, format!("node {node} answers DEBUG AUDIT with {reply:?}"));
            None
        }
        Some(Value::Simple(_)) => Some(()),
        _ => fleet.insist(node, "DEBUG AUDIT").await.map(drop),
    }
}

/// Whether the reply is that of a failed `DEBUG AUDIT`.
pub fn fails_audit(reply: &Value) -> bool {
    matches!(reply, Value::Error(_)) && text(reply).contains("fails its audit")
}

async fn compare_nodes(fleet: &Fleet) -> Option<()> {
    let (world, primary) = (&fleet.world, fleet.world.primary().index);
    let expected = read(fleet, primary).await?;
    let expected_libraries = libraries(fleet, primary).await?;
    for node in 0..fleet.members.len() {
        audit(fleet, node).await?;
        let contents = read(fleet, node).await?;
        let promises = world.promises().binding(node, Survives::Nothing);
        fleet.judge_marks("in the end", &contents, &promises);
        if fleet.plan().may_diverge() {
            continue;
        }
        require_same(fleet, &expected, &contents, Way::Replica, &format!("the primary {primary} and node {node}"))?;
        if libraries(fleet, node).await? != expected_libraries {
            world.find(Finding::Broken, format!("the primary {primary} and node {node} have other functions"));
        }
    }
    world.findings().is_empty().then_some(())
}

/// The names and the code of a node's function libraries.
async fn libraries(fleet: &Fleet, node: usize) -> Option<BTreeSet<Vec<String>>> {
    let reply = fleet.insist(node, "FUNCTION LIST WITHCODE").await?;
    let Value::Array(libraries) = reply else { panic!("FUNCTION LIST answers {reply:?}") };
    let texts = |library: &Value| match library {
        Value::Array(fields) => fields.iter().map(text).collect(),
        _ => Vec::new(),
    };
    Some(libraries.iter().map(texts).collect())
}

async fn reload(fleet: &Fleet, node: usize) -> Option<()> {
    // Values that are encoded anew may be a little larger, and the policy would then evict keys.
    if fleet.world.nodes[node].server().is_some_and(|it| it.configuration().current().config.engine_max_bytes > 0) {
        fleet.insist(node, "CONFIG SET engine-max-size 0").await?;
    }
    let before = read(fleet, node).await?;
    fleet.insist(node, "DEBUG RELOAD").await?;
    audit(fleet, node).await?;
    require_same(fleet, &before, &read(fleet, node).await?, Way::Snapshot, &format!("node {node} and its reload"))
}

/// Stops the node with a snapshot, and loads that and its append-only file.
async fn restart(fleet: &Fleet, node: usize) -> Option<()> {
    let place = &fleet.world.nodes[node];
    let is_append_only = text(&fleet.insist(node, "INFO persistence").await?).contains("aof_enabled:1");
    let before = read(fleet, node).await?;
    for _ in 0..ROUNDS {
        if place.is_serving() {
            Fleet::try_ask(node, "SHUTDOWN SAVE NOW").await;
            time::sleep(Duration::from_millis(20)).await;
        }
    }
    if place.is_serving() {
        fleet.world.find(Finding::Stuck, format!("node {node} does not stop"));
        return None;
    }
    tally::used("shutdown");
    let files = files_of(&place.platter);
    require_same(
        fleet,
        &before,
        &fleet.load(node, &files, false).await?,
        Way::Snapshot,
        &format!("node {node} and its snapshot"),
    )?;
    // A replica's own changes are not in its file.
    if is_append_only && !fleet.plan().may_diverge() {
        require_same(
            fleet,
            &before,
            &fleet.load(node, &files, true).await?,
            Way::Log,
            &format!("node {node} and its log"),
        )?;
    }
    Some(())
}

async fn read(fleet: &Fleet, node: usize) -> Option<Contents> {
    let contents = read_patiently(&fleet.world.nodes[node]).await;
    if contents.is_none() {
        fleet.world.find(Finding::Stuck, format!("the data of node {node} cannot be read"));
    }
    contents
}

/// The two were read at different times, so what has expired by now is left out.
fn require_same(fleet: &Fleet, one: &Contents, other: &Contents, way: Way, which: &str) -> Option<()> {
    let now_ms = Some(fleet.world.server_clock().ahead_ms + 1);
    let Some(difference) = one.difference_from_copy(other, way, now_ms) else { return Some(()) };
    fleet.world.find(Finding::Broken, format!("{which} differ: {difference}"));
    None
}
