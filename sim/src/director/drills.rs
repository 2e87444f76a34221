//! Under faults almost any request may fail, so a feature that never works would break no promise. A *drill* uses a feature once
//! all faults have ended, and demands that it works.

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::marks::Mark;
use simurgh_protocol::mistakes::Mistake;
use simurgh_protocol::resp::decode::Value;

use crate::audit::{self, Way};
use crate::client::{SimClient, number, text, try_ask};
use crate::options::Scenario;
use crate::random::SeededRandom;
use crate::request;
use crate::steering::moments;
use crate::tally;
use crate::verdict::{Verdict, require};
use crate::world::{Finding, SimNode, SimWorld};

/// A pause, a restart or the time-out of a silent link may outlast the healing. They are over before the last attempt.
const ATTEMPTS: u32 = 3;
const RETRY: Duration = Duration::from_secs(6);
const PATIENCE_MS: u64 = 1000;
/// No workload uses this database.
const DATABASE: u64 = 4;

const QUESTIONS: &str = "ROLE;CLIENT LIST;GROUP STATUS;CLUSTER SHARDS;CLUSTER SLOTS;CLUSTER LINKS;CLUSTER OVERVIEW;\
                         CLUSTER GETSLOTMIGRATIONS;CLUSTER MIGRATION STATUS ALL;SENTINEL MASTERS;SENTINEL REPLICAS mymaster";

/// What makes the key `$`, a command that waits `#` seconds for it, and one that brings three items.
const WAITS: [[&str; 3]; 7] = [
    ["SET $ text;DEL $", "BLPOP $ #", "RPUSH $ item0 item1 item2"],
    ["PING", "BRPOP $:none $ #", "LPUSH $:new item0 item1 item2;RENAME $:new $"],
    ["PING", "BLMOVE $ $:to LEFT RIGHT #", "MULTI;RPUSH $ item0;RPUSH $ item1 item2;EXEC"],
    ["PING", "BLMPOP # 1 $ LEFT", "EVAL return(redis.call('RPUSH',KEYS[1],'item0','item1','item2')) 1 $"],
    ["RPUSH $ text;DEL $", "BZPOPMIN $ #", "ZADD $ 1 item0 2 item1 3 item2"],
    ["PING", "BZMPOP # 2 $:none $ MAX", "ZADD $ 3 item0 2 item1 1 item2"],
    ["PING", "XREAD BLOCK #000 STREAMS $ 0", "XADD $ * item0 item1 item2 x"],
];

/// A command, and the names of its status and its count in INFO.
const JOBS: [(&str, &str, &str); 2] =
    [("BGREWRITEAOF", "aof_last_bgrewrite", "aof_rewrites:"), ("BGSAVE", "rdb_last_bgsave", "rdb_saves:")];

/// Waits until `is_done`. Returns false if that takes longer than `patience_ms`.
pub async fn within(patience_ms: u64, is_done: impl Fn() -> bool) -> bool {
    for _ in (0..patience_ms / 10).take_while(|_| !is_done()) {
        time::sleep(Duration::from_millis(10)).await;
    }
    is_done()
}

/// Runs a drill, unless a planted mistake is meant for another judge.
pub async fn demand<F: Future<Output = Verdict>>(world: &SimWorld, drill: impl Fn(SeededRandom) -> F) {
    let scenario = world.options.scenario;
    let is_wanted = scenario.is_sound() || scenario == Scenario::Mutant(Mistake::ForgottenWaiter);
    Mark::inject_by(|_| false);
    for attempt in (1..=ATTEMPTS).take_while(|_| is_wanted && world.findings().is_empty()) {
        // Each attempt draws the same, so that another case cannot pass for the one that has failed.
        let Err(what) = drill(SeededRandom::of(world.options.seed, "drill")).await else {
            return tally::reach("a drill has passed");
        };
        world.trace.note("drill", &what);
        if attempt == ATTEMPTS {
            return world.find(Finding::Stuck, format!("although all faults have ended, {what}"));
        }
        time::sleep(RETRY).await;
    }
}

/// Fails too if a node logs a warning meanwhile.
pub async fn quietly(drill: impl Future<Output = Verdict>) -> Verdict {
    moments::take_warning();
    drill.await?;
    moments::take_warning().map_or(Ok(()), |place| Err(format!("a node logs the warning of {place}")))
}

/// The drills of every topology.
pub async fn run(world: SimWorld) {
    demand(&world, |random| quietly(serve_waiters(&world, random))).await;
    demand(&world, |_| quietly(replicate(&world))).await;
    demand(&world, |random| quietly(rewrite_files(&world, random))).await;
}

/// A client of the primary that has the slot of `{a}`.
async fn owner(world: &SimWorld) -> SimClient {
    let mut client = world.strict_client_in(DATABASE);
    for _ in 0..world.nodes.len() {
        if try_ask(&mut client, "SET {a}drill 0", PATIENCE_MS).await.is_some() {
            break;
        }
    }
    client
}

/// Four clients wait, and one of them leaves. The others get the items in their order. A later wait ends after its time.
async fn serve_waiters(world: &SimWorld, mut random: SeededRandom) -> Verdict {
    let key = format!("{{a}}drill:{}", time::monotonic_ns());
    let [decoy, wait, feed] = random.pick(&WAITS).map(|template| template.replace('$', &key));
    let endless = wait.replace("#000", "0").replace('#', "0");
    let (mut feeder, mut waiters) = (owner(world).await, Vec::new());
    for _ in 0..4 {
        let mut waiter = owner(world).await;
        waiter.send_all(&[request::parse(&endless)]).await.map_err(|error| error.to_string())?;
        time::sleep(Duration::from_millis(30)).await;
        waiters.push(waiter);
    }
    waiters.remove(random.index(4)).disconnect();
    time::sleep(Duration::from_millis(50)).await;
    try_ask(&mut feeder, &format!("{decoy};{feed}"), PATIENCE_MS).await;
    for (place, waiter) in waiters.iter_mut().enumerate() {
        let reply = format!("{:?}", time::timeout(Duration::from_millis(PATIENCE_MS), waiter.receive()).await);
        require(reply.contains(&format!("item{place}")), || format!("waiter {place} of {wait} gets {reply}"))?;
    }
    let began_ns = time::monotonic_ns();
    let wait = wait.replace("#000", "200").replace('#', "0.2").replace(&key, "{a}drill:never");
    let reply = try_ask(&mut feeder, &wait, 400).await;
    let ms = (time::monotonic_ns() - began_ns) / 1_000_000;
    // The node's clock may drift.
    require(reply == Some(Value::Null) && ms >= 190, || format!("{wait} gives {reply:?} after {ms} ms"))
}

/// WAIT and WAITAOF count all that they can, and every replica shows the write to its own clients.
async fn replicate(world: &SimWorld) -> Verdict {
    let (mut client, value) = (owner(world).await, time::monotonic_ns().to_string());
    let primary = world.nodes[client.node()].server().ok_or("the primary is down")?.status();
    let copies = world.nodes.iter().filter(|node| node.server().is_some_and(|it| it.status().id == primary.id));
    let info = try_ask(&mut client, &format!("SET {{a}}drill {value};INFO replication"), PATIENCE_MS).await;
    // Only in a group is each copy a direct replica.
    let direct = if world.options.has_groups() { copies.clone().count() } else { copies.clone().count().min(2) } - 1;
    let replicas = info.map_or(0, |info| text(&info).matches("state=online").count()).max(direct);
    let counted = try_ask(&mut client, &format!("WAIT {replicas} 0"), PATIENCE_MS).await;
    require(counted.as_ref().and_then(number) == Some(replicas as i64), || {
        format!("WAIT {replicas} gives {counted:?}")
    })?;
    if primary.has_aof {
        let reply = format!("{:?}", try_ask(&mut client, "WAITAOF 1 0 0", 3 * PATIENCE_MS).await);
        require(reply.starts_with("Some([1,"), || format!("WAITAOF gives {reply}"))?;
    }
    time::sleep(Duration::from_millis(300)).await;
    // A reply with a missing or a further element would take the place of the next one.
    let questions = format!("{QUESTIONS};READONLY;GET {{a}}drill");
    for node in copies {
        let shown = try_ask(&mut SimClient::of(node.index).in_database(DATABASE), &questions, 300).await;
        require(shown.as_ref().map(text) == Some(value.clone()), || format!("node {} shows {shown:?}", node.index))?;
    }
    Ok(())
}

/// A rewrite and a snapshot end well, leave no temporary file, and load to the node's data.
async fn rewrite_files(world: &SimWorld, mut random: SeededRandom) -> Verdict {
    let primary = owner(world).await.node();
    let has_data = |node: &&SimNode| node.server().is_some_and(|it| it.status().is_link_up) || node.index == primary;
    let node = *random.pick(&world.nodes.iter().filter(has_data).collect::<Vec<_>>());
    let mut client = SimClient::of(node.index);
    audit::judge_files(world, node).await;
    for (command, job, count) in JOBS {
        let before = try_ask(&mut client, "INFO persistence", PATIENCE_MS).await.as_ref().map(text).unwrap_or_default();
        let before = before.lines().find(|line| line.starts_with(count)).ok_or("INFO does not count the job")?;
        let is_done = |info: &str| {
            let is_busy = info.contains("_in_progress:1") || info.contains("_scheduled:1");
            !is_busy && info.contains(&format!("{job}_status:ok")) && info.lines().all(|line| line != before)
        };
        let (reply, mut info) = (try_ask(&mut client, command, PATIENCE_MS).await, String::new());
        for _ in 0..500 {
            time::sleep(Duration::from_millis(20)).await;
            info = try_ask(&mut client, "INFO persistence", PATIENCE_MS).await.as_ref().map(text).unwrap_or_default();
            if is_done(&info) {
                break;
            }
        }
        require(is_done(&info) && matches!(reply, Some(Value::Simple(_))), || format!("{command}: {reply:?}, {info}"))?;
    }
    audit::judge_files(world, node).await;
    let (files, server) = (audit::files_of(&node.platter), node.server().ok_or("a node is down")?);
    let leftover = files.iter().find(|(path, _)| path.contains("temp-") && !path.contains(".aside-"));
    require(leftover.is_none(), || format!("{:?} stays", leftover.map(|(path, _)| path)))?;
    let (settings, is_passing) = (server.configuration().current().settings.clone(), audit::has_passing_index(&server));
    drop(server);
    let both = audit::read_patiently(node).await.zip(audit::load(world, &files, &settings, false).await);
    let (held, loaded) = both.ok_or("a node or its snapshot cannot be read")?;
    let now_ms = Some(world.server_clock().latest_ms.max(time::wall_ms()) + 1);
    let difference = held.difference_from_copy(&loaded, Way::Snapshot, now_ms);
    require(difference.is_none() || is_passing, || {
        format!("node {} and its snapshot differ: {difference:?}", node.index)
    })
}
