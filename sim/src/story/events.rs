//! Makes the events of a scene. Each waits for its own end, but not for long, because a fault may cut it short.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;

use super::aside::DATABASES;
use super::copies::{Positions, judge_snapshot};
use super::scene::Event;
use super::stage::{CLOCK_KEY, Stage};
use crate::client::{SimClient, text, try_ask};
use crate::engine::churn::drop_and_judge;
use crate::group::{SPOILED_COMMAND, name_of};
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::reference::{self, Account, Level};
use crate::steering::steps;
use crate::world::Finding;
use crate::world::node::host_and_port;

/// Enough for a full sync that waits a second for further replicas.
const TICKS_MAX: usize = 1200;

/// The nodes as a round has found them.
#[derive(Debug, Clone)]
pub struct Cast {
    pub primary: usize,
    pub replicas: Vec<usize>,
    /// In a cluster, the primary of the other group.
    pub target: Option<usize>,
}

impl Cast {
    pub fn of(stage: &Stage) -> Self {
        let primary = stage.primary();
        let other_primary = |number: usize| Some(stage.group.as_ref()?.owners_of(number.to_string().as_bytes())?.0);
        let target = (0..20).filter_map(other_primary).find(|node| *node != primary);
        Self { primary, replicas: stage.replicas(), target }
    }

    /// Mostly the primary.
    pub fn any(&self, random: &mut SeededRandom) -> usize {
        if self.replicas.is_empty() || !random.chance(3) { self.primary } else { *random.pick(&self.replicas) }
    }
}

async fn pause(ms: u64) {
    time::sleep(Duration::from_millis(ms)).await;
}

/// Waits until `is_done`, for `patience_ms` at most.
async fn until(patience_ms: u64, is_done: impl Fn() -> Option<bool>) {
    for _ in (0..patience_ms / 2).take_while(|_| is_done() == Some(false)) {
        pause(2).await;
    }
}

pub async fn make(stage: &Stage, event: Event, cast: &Cast, mut random: SeededRandom) {
    let (world, primary, node) = (&stage.world, cast.primary, cast.any(&mut random));
    match event {
        Event::Quiet => pause(20).await,
        Event::Rewrite => {
            begin_file(stage, node, "BGREWRITEAOF").await;
            until_written(node, "aof_last_bgrewrite_status:ok").await;
        }
        Event::Save => save(stage, node).await,
        Event::Checkpoint => {
            for _ in 0..random.between(1, 3) {
                cool(stage, node).await;
            }
        }
        Event::FullSync => force_full_sync(stage, cast, &mut random).await,
        Event::PartialSync => {
            let ms = random.between(1, 30);
            world.note_event(&world.nodes[node], &format!("loses its links for {ms} ms"), None);
            world.reset_links(node);
            world.cut_off(node, time::monotonic_ns() + ms * 1_000_000);
            pause(ms).await;
            until_linked(stage, cast).await;
        }
        Event::Undo => {
            pause(random.below(10)).await;
            world.note_event(&world.nodes[primary], "is cut off from the other nodes", None);
            // The round heals the cut when it has a new primary.
            world.cut_off(primary, time::monotonic_ns() + 6_000_000_000);
            pause(40).await;
        }
        Event::Migration => migrate(stage, cast, &mut random).await,
        Event::KeyByKey => _ = move_by_keys(stage, cast, &mut random).await,
        Event::Switchover => switch_over(stage, cast).await,
        Event::Eviction => evict(stage, primary, &mut random).await,
        Event::Shrinking => {
            for mode in [*random.pick(&["no", "eager"]), "eager"] {
                stage.order(node, &format!("CONFIG SET string-compression {mode}")).await;
                pause(random.below(20)).await;
            }
        }
        Event::Flush => flush(stage, primary, &mut random).await,
        Event::Pause => {
            let ms = random.between(1, 30);
            stage.order(node, &format!("CLIENT PAUSE {ms} WRITE")).await;
            pause(ms).await;
        }
    }
}

/// Writes without a pause until the event ends. A copy that skips or repeats any part of the stream then differs.
pub async fn tick(stage: Arc<Stage>) {
    let mut client = SimClient::of(stage.primary());
    for _ in (0..TICKS_MAX).take_while(|_| !steps::has_ended()) {
        if !matches!(try_ask(&mut client, "INCR {a}ticks", 100).await, Some(Value::Integer(_))) {
            client = SimClient::of(stage.primary());
            pause(2).await;
        }
    }
}

/// Returns whether the node has begun to write a file.
async fn begin_file(stage: &Stage, node: usize, command: &str) -> bool {
    stage.order(node, command).await.is_some_and(|reply| text(&reply).contains("started"))
}

/// Returns whether the file was written.
async fn until_written(node: usize, success: &str) -> Option<()> {
    let mut client = SimClient::of(node);
    for _ in 0..50 {
        pause(8).await;
        let info = text(&try_ask(&mut client, "INFO persistence", 100).await?);
        if !info.contains("in_progress:1") && !info.contains("scheduled:1") {
            return info.contains(success).then_some(());
        }
    }
    None
}

async fn save(stage: &Stage, node: usize) {
    let positions = |of: fn(&Account) -> usize| {
        let mut positions = Positions::new();
        reference::each(&stage.world, |number, account| {
            positions.extend(account.is_held_by(node).then(|| (number, of(account))));
            Ok(())
        });
        positions
    };
    // The status of the last snapshot stays `ok` after these.
    let breaks = || stage.world.crashes().len() + *stage.cancels.lock();
    let (floors, breaks_before) = (positions(|account| account.promised(Level::Acknowledged)), breaks());
    let has_begun = begin_file(stage, node, "BGSAVE").await;
    let ceilings = positions(Account::position);
    if until_written(node, "rdb_last_bgsave_status:ok").await.is_some() && has_begun && breaks() == breaks_before {
        judge_snapshot(&stage.world, node, &floors, &ceilings).await;
    }
}

/// Makes a checkpoint and drops the keys from memory, if the node has an engine.
pub async fn cool(stage: &Stage, node: usize) -> Option<()> {
    let place = &stage.world.nodes[node];
    place.server().filter(|server| server.store().tier().is_some())?.store().want_checkpoint();
    stage.world.note_event(place, "makes a checkpoint", None);
    pause(20).await;
    drop_and_judge(&*place.server()?, false).map_err(|what| stage.world.find(Finding::Broken, what)).ok()
}

async fn until_linked(stage: &Stage, cast: &Cast) {
    let is_linked = |node: &usize| Some(stage.world.nodes[*node].server()?.status().is_link_up);
    pause(4).await;
    until(1500, || cast.replicas.iter().map(is_linked).try_fold(true, |all, one| Some(all && one?))).await;
}

async fn force_full_sync(stage: &Stage, cast: &Cast, random: &mut SeededRandom) {
    let Some(&replica) = cast.replicas.first() else { return };
    if stage.group.is_some() {
        stage.order(cast.primary, &format!("DEBUG REPLICATE {SPOILED_COMMAND}")).await;
    } else if random.chance(3) {
        stage.order(cast.primary, "DEBUG CHANGE-REPL-ID;CLIENT KILL TYPE replica").await;
    } else {
        // The replica is a primary for a moment, and has a key that the sync must take away.
        if random.chance(2) {
            stage.crash(replica, Crash::Kill, 0);
        }
        stage.run_as(replica, None).await;
        let write = format!("SELECT {};SET stray 1", random.below(6));
        stage.order(replica, &write).await;
        stage.order(cast.primary, &write.replace("stray", "other")).await;
        stage.order(replica, &format!("REPLICAOF {}", host_and_port(Some(cast.primary)))).await;
    }
    until_linked(stage, cast).await;
}

async fn migrate(stage: &Stage, cast: &Cast, random: &mut SeededRandom) {
    let Some((group, target)) = stage.group.as_ref().zip(cast.target) else { return };
    let slot = HashSlot::of_key(CLOCK_KEY.as_bytes());
    let (node, order) = if random.chance(2) {
        (cast.primary, format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {}", group.id_of(target)))
    } else {
        (target, format!("CLUSTER MIGRATION IMPORT {slot} {slot}"))
    };
    if stage.order(node, &order).await.is_some_and(|reply| !matches!(reply, Value::Error(_))) {
        until(600, || Some(stage.primary() == target)).await;
    }
}

/// Moves the slot as redis-cli does, in batches that part the keys of a story.
async fn move_by_keys(stage: &Stage, cast: &Cast, random: &mut SeededRandom) -> Option<()> {
    let (cluster, source, target) = (stage.cluster.as_ref()?, cast.primary, cast.target?);
    let slot = HashSlot::of_key(CLOCK_KEY.as_bytes());
    cluster.state().moved_by_keys = slot.into();
    reference::each(&stage.world, |_, account| {
        account.expect_dumps();
        Ok(())
    });
    let set_slot = async |node: usize, state: &str, other: usize| {
        let order = format!("CLUSTER SETSLOT {slot} {state} {}", cluster.nodes.id_of(other));
        let mut reply = None;
        // The node may not have heard of the other group's last election yet.
        for _ in 0..100 {
            reply = cluster.nodes.order(node, &order).await.map(|reply| text(&reply));
            match reply.as_deref() {
                Some("OK") => return Some(()),
                // A migration that an earlier round has ordered may begin only now.
                Some(error) if error.contains("being migrated") || error.contains("already the owner") => return None,
                _ => pause(50).await,
            }
        }
        stage.world.find(Finding::Stuck, format!("node {node} answers {order} with {reply:?}"));
        None
    };
    set_slot(target, "IMPORTING", source).await?;
    set_slot(source, "MIGRATING", target).await?;
    // An asynchronous source that lost its deletions in a later round would keep those keys.
    let mut client = stage.world.with_quorum(SimClient::of(source));
    for database in 0..DATABASES {
        let listing = format!("SELECT {database};CLUSTER GETKEYSINSLOT {slot} {}", random.between(5, 20));
        while let Value::Array(keys) = try_ask(&mut client, &listing, 20_000).await?
            && !keys.is_empty()
        {
            let options = format!("MIGRATE {}  {database} 20000 KEYS", host_and_port(Some(target)));
            let words = options.split(' ').map(str::to_owned).chain(keys.iter().map(text)).map(String::into_bytes);
            let replies = client.try_pipeline(&[words.collect()], Duration::from_secs(20)).await;
            if !matches!(replies.as_deref(), Some([Value::Simple(_)])) {
                stage.world.find(Finding::Broken, format!("node {source} answers MIGRATE with {replies:?}"));
                return None;
            }
        }
    }
    set_slot(target, "NODE", target).await?;
    set_slot(source, "NODE", target).await
}

async fn switch_over(stage: &Stage, cast: &Cast) {
    let Some(&heir) = cast.replicas.first() else { return };
    let has_taken_over = || Some(!stage.world.nodes[heir].server()?.status().is_replica);
    if stage.group.is_some() {
        stage.order(heir, &format!("GROUP SWITCHOVER {}", name_of(heir))).await;
        return until(600, has_taken_over).await;
    }
    stage.order(cast.primary, &format!("FAILOVER TO {}", host_and_port(Some(heir)))).await;
    until(600, has_taken_over).await;
    if has_taken_over() == Some(true) && stage.primary() == cast.primary {
        stage.hand_over(heir);
    }
}

async fn evict(stage: &Stage, node: usize, random: &mut SeededRandom) {
    let Some(used) = stage.world.nodes[node].server().map(|server| server.store().memory().used()) else { return };
    let policy =
        random.pick(&["allkeys-lru", "allkeys-random", "allkeys-lfu", "volatile-lru", "volatile-ttl", "noeviction"]);
    let bytes = (used * random.between(50, 100) as usize / 100).max(1);
    stage.order(node, &format!("CONFIG SET maxmemory-policy {policy} maxmemory {bytes}")).await;
    pause(random.between(5, 30)).await;
    // A node that has ended starts without the limit.
    for _ in 0..10 {
        if stage.order(node, "CONFIG SET maxmemory 0").await.is_some() {
            break;
        }
    }
}

async fn flush(stage: &Stage, node: usize, random: &mut SeededRandom) {
    pause(random.below(15)).await;
    let database = random.below(3);
    let order = match random.below(6) {
        0 => format!("FLUSHALL {}", random.pick(&["SYNC", "ASYNC"])),
        1 | 2 => format!("SWAPDB {database} {}", random.below(3)),
        _ => format!("SELECT {database};FLUSHDB {}", random.pick(&["SYNC", "ASYNC"])),
    };
    stage.world.note_event(&stage.world.nodes[node], &format!("gets {order}"), None);
    // FLUSHALL calls a snapshot off.
    *stage.cancels.lock() += 1;
    let reply = try_ask(&mut stage.world.with_quorum(SimClient::of(node)), &order, 600).await;
    *stage.cancels.lock() += 1;
    if matches!(reply, Some(Value::Simple(_))) {
        reference::each(&stage.world, |_, account| {
            account.acknowledge_flush();
            Ok(())
        });
    }
}
