//! Failovers, moving slots and lost replies in the middle of an import.

use super::{save, server_with};
use simurgh_protocol::HashSlot;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask_ok, assert_has, connect, info, read, send_pipeline, start_program, tool, wait_for_info};
use simurgh_tests::nodes::{LocalCluster, RunningTool};
use simurgh_tests::server::Server;
use simurgh_tests::signal::signal;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

/// With one thread, the client that pauses a node gets its turn before the import's next batches.
const SETTINGS: &str = "group-durability async\ngroup-timeout-ms 1500\nthreads 1";
const DATABASES: usize = 16;
const KEYS_EACH: usize = 50;

/// Each database takes the import a round trip of its own. Redis writes them in order, and the first has the stream `trigger`.
fn source() -> Server {
    let source = start_program("redis-7.0", &["--enable-debug-command", "yes"]);
    ask_ok(&mut connect(&source), "XADD trigger 1-1 a 1");
    let mut client = connect(&source);
    for database in 0..DATABASES {
        ask_ok(&mut client, &format!("SELECT {database}"));
        ask_ok(&mut client, &format!("DEBUG POPULATE {KEYS_EACH}"));
    }
    source
}

/// Starts an import, and lets `node` hold all writes once `trigger` has arrived there.
fn import_until_trigger(file: &str, target: &LocalCluster, node: u16) -> RunningTool {
    run_until_trigger(&["import", file, &target.address(node)], target, node)
}

fn run_until_trigger(words: &[&str], target: &LocalCluster, node: u16) -> RunningTool {
    let mut watcher = target.client(node);
    let pause = ["CLIENT", "PAUSE", "600000", "WRITE"];
    send_pipeline(&mut watcher, &[&["XREAD", "BLOCK", "0", "STREAMS", "trigger", "0"], &pause]);
    wait_for_info(&mut target.client(node), "blocked_clients", "1");
    let import = target.spawn(words);
    assert_eq!([read(&mut watcher), read(&mut watcher)], ["trigger 1-1 a 1", "OK"]);
    import
}

#[track_caller]
fn assert_complete(mut import: RunningTool) -> String {
    let (succeeded, output) = import.end();
    assert!(succeeded && !output.contains("already"), "{output}");
    assert_has(&output, &format!("Imported {} keys", DATABASES * KEYS_EACH + 1));
    output
}

/// Each key of each database with its value, in order.
fn strings_of(primaries: &mut [TestClient]) -> Vec<String> {
    let mut all = Vec::new();
    for client in primaries {
        for database in (0..DATABASES).map(|number| number.to_string()) {
            ask_ok(client, &["SELECT", &database]);
            for key in ask_ok(client, "KEYS key:*").split_whitespace() {
                all.push(format!("{database} {key} {}", ask_ok(client, &["GET", key])));
            }
        }
    }
    all.sort();
    all
}

#[test]
#[ignore = "needs the oracles"]
fn a_frozen_primary_of_an_async_group_loses_no_key() {
    let (source, group) = (source(), LocalCluster::start_group(3, SETTINGS));
    let primary = group.primary();
    let import = import_until_trigger(&save(&source), &group, primary);
    assert_has(&group.ask(primary, "INFO commandstats"), "cmdstat_client|durability");
    let process = info(&mut group.client(primary), "process_id");
    signal("STOP", &process);
    assert_has(&assert_complete(import), "broken connection");
    signal("KILL", &process);
    assert!(strings_of(&mut [group.client(group.primary())]) == strings_of(&mut [connect(&source)]));
}

#[test]
#[ignore = "needs the oracles"]
fn a_failover_in_a_cluster_loses_no_key() {
    let (source, cluster) = (source(), LocalCluster::start_with(3, 1, &format!("{SETTINGS}\ncluster-databases 16")));
    let primary = cluster.primary();
    let import = import_until_trigger(&save(&source), &cluster, primary);
    cluster.signal(primary, "KILL");
    assert_has(&assert_complete(import), "broken connection");
    assert!(strings_of(&mut [cluster.client(cluster.primary())]) == strings_of(&mut [connect(&source)]));
}

#[test]
#[ignore = "needs the oracles"]
fn keys_follow_slots_that_move() {
    let (source, cluster) = (source(), LocalCluster::start_with(2, 2, "cluster-databases 16\nthreads 1"));
    let slot = |key: &str| HashSlot::of_key(key.as_bytes()).index();
    let held = if slot("trigger") < 8192 { 1 } else { 2 };
    let (other, held_id) = (3 - held, cluster.ask(held, "CLUSTER MYID"));
    let other_id = cluster.ask(other, "CLUSTER MYID");
    let slots = (0..KEYS_EACH).map(|number| slot(&format!("key:{number}")));
    let mut slots = slots.filter(|&slot| (slot < 8192) == (held == 1));
    let (half_moved, moving) = (slots.next().unwrap(), slots.next().unwrap());
    // The owner answers ASK for the new keys of these slots.
    for slot in [half_moved, moving] {
        cluster.ask(other, &format!("CLUSTER SETSLOT {slot} IMPORTING {held_id}"));
        cluster.ask(held, &format!("CLUSTER SETSLOT {slot} MIGRATING {other_id}"));
    }
    let file = save(&source);
    let import = import_until_trigger(&file, &cluster, held);
    let hand_over =
        |slot: usize| [other, held].map(|node| cluster.ask(node, &format!("CLUSTER SETSLOT {slot} NODE {other_id}")));
    // From now on it answers MOVED for one of them.
    hand_over(moving);
    cluster.ask(held, "CLIENT UNPAUSE");
    assert_complete(import);
    assert_has(&cluster.ask(held, "INFO errorstats"), "errorstat_ASK");
    hand_over(half_moved);
    assert!(strings_of(&mut [cluster.client(1), cluster.client(2)]) == strings_of(&mut [connect(&source)]));
}

/// A proxy that ends the connection in place of the first reply after a request with `marker`.
fn lose_one_reply(server: SocketAddr, marker: &'static [u8]) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, has_lost) = (listener.local_addr().unwrap(), Arc::new(AtomicBool::new(false)));
    std::thread::spawn(move || {
        for client in listener.incoming().map(Result::unwrap) {
            let (upstream, is_marked) = (TcpStream::connect(server).unwrap(), Arc::new(AtomicBool::new(false)));
            let (marks, has_lost) = (is_marked.clone(), has_lost.clone());
            forward(&client, &upstream, move |bytes| {
                marks.fetch_or(bytes.windows(marker.len()).any(|window| window == marker), SeqCst);
                true
            });
            forward(&upstream, &client, move |_| !is_marked.load(SeqCst) || has_lost.swap(true, SeqCst));
        }
    });
    address
}

fn forward(from: &TcpStream, to: &TcpStream, passes: impl Fn(&[u8]) -> bool + Send + 'static) {
    let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
    std::thread::spawn(move || {
        let mut piece = vec![0; 1 << 16];
        while let Ok(count @ 1..) = from.read(&mut piece)
            && passes(&piece[..count])
            && to.write_all(&piece[..count]).is_ok()
        {}
        let _ = to.shutdown(Shutdown::Both);
    });
}

#[test]
fn a_write_whose_reply_was_lost_is_told_from_a_key_that_existed() {
    let source = server_with(&[], &["MSET own marked theirs new lasting 1", "SADD set a b c", "HSET hash a 1"]);
    let target = server_with(&[], &["SET theirs old", "SET lasting 1 PXAT 9000000000123"]);
    let output = tool(&["import", &save(&source), &lose_one_reply(target.address, b"marked").to_string()]);
    for part in ["and kept: 2 keys", "\"theirs\"", "\"lasting\"", "counted as imported: 3 keys", "Imported 3 keys"] {
        assert_has(&output, part);
    }
    assert_eq!(ask_ok(&mut connect(&target), "MGET own theirs"), "marked old");
}

#[test]
#[ignore = "needs the oracles"]
fn a_failover_during_a_restore_loses_no_key() {
    let source = source();
    let cluster = LocalCluster::start_with(3, 1, &format!("{SETTINGS}\ncluster-databases 16"));
    let primary = cluster.primary();
    let address = cluster.address(primary);
    let folder = cluster.path("backup");
    tool(&["import", &save(&source), &address]);
    tool(&["cluster", "backup", &address, &folder]);
    cluster.ask(primary, "FLUSHALL");
    let mut restore = run_until_trigger(&["cluster", "restore", &folder, &address], &cluster, primary);
    cluster.signal(primary, "KILL");
    let (succeeded, output) = restore.end();
    assert!(succeeded, "{output}");
    assert_has(&output, &format!("Restored {} keys", DATABASES * KEYS_EACH + 1));
    assert!(strings_of(&mut [cluster.client(cluster.primary())]) == strings_of(&mut [connect(&source)]));
}
