//! A group of three in an asynchronous cluster goes on with any one of its nodes.

use crate::group::nodes::{GroupNode, form_cluster};
use simurgh_tests::kit::{ask, assert_has, connect, connect_raw, http_get, send, text, wait_for_reply, wait_until};
use simurgh_tests::server::free_address;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// A primary with the key `k`, its two replicas, and two nodes that only vote.
fn cluster(node_timeout_ms: u64) -> [GroupNode; 5] {
    cluster_with(node_timeout_ms, "")
}

/// The same with further options for the primary.
fn cluster_with(node_timeout_ms: u64, of_primary: &str) -> [GroupNode; 5] {
    cluster_with_timeouts(&format!("--cluster-node-timeout {node_timeout_ms}"), of_primary)
}

fn cluster_with_timeouts(timeouts: &str, of_primary: &str) -> [GroupNode; 5] {
    let options = format!("--cluster-enabled yes --group-durability async {timeouts} --repl-diskless-sync-delay 0");
    let start = |name| match name {
        "a" => GroupNode::start_on_failing_disk(name, &format!("{options} {of_primary}")),
        _ => GroupNode::start(name, &options),
    };
    let nodes = ["a", "b", "c", "d", "e"].map(start);
    form_cluster(&nodes, 3);
    let mut client = connect(&nodes[0].server);
    for request in ["CLIENT DURABILITY quorum", "SET k 1"] {
        assert_eq!(ask(&mut client, request), "OK");
    }
    nodes
}

/// Sends requests that hold the node up, and waits until they do.
fn stall(node: &GroupNode, requests: &str) -> TcpStream {
    let mut sleeper = connect_raw(node.server.address);
    sleeper.write_all(requests.as_bytes()).expect("a request fits into the socket");
    wait_until("the primary to stall", || {
        let mut probe = connect_raw(node.server.address);
        probe.set_read_timeout(Some(Duration::from_millis(300))).expect("a timeout can be set");
        probe.write_all(b"GET k\r\n").is_ok() && probe.read(&mut [0; 16]).is_err()
    });
    sleeper
}

/// A write that goes on until someone subscribes to `wake`. Nothing else can end it.
const LONG_WRITE: &str = "redis.call('INCR', KEYS[1]) while redis.call('PUBSUB', 'NUMSUB', 'wake')[2] == 0 do end";

fn force_against_a_primary_that_wakes_with_more_writes(times: usize) {
    // An election does not wait for a primary that seems silent, as it may for a second on a busy machine.
    let timeouts = "--cluster-node-timeout 600000 --group-timeout-ms 4000";
    // Without a threshold the script never counts as slow, which would start a failover by itself.
    let [a, b, _c, _d, _e] = cluster_with_timeouts(timeouts, "--busy-reply-threshold 0");
    let elections = || a.server.log().matches("The group elects a primary").count();
    let earlier_elections = elections();
    let mut writer = connect(&a.server);
    send(&mut writer, ["EVAL", LONG_WRITE, "1", "k"]);
    wait_for_reply(&mut connect(&a.server), "SCRIPT KILL", "UNKILLABLE");
    for _ in 0..times {
        assert_eq!(b.ask("CLUSTER FAILOVER FORCE"), "OK");
    }
    wait_until("the primary to know of the election", || elections() > earlier_elections);
    // A deposed primary closes its clients, so one subscriber may not be enough.
    let mut subscribers = Vec::new();
    wait_until("the primary to wake", || {
        let mut subscriber = connect_raw(a.server.address);
        let _ = subscriber.write_all(b"SUBSCRIBE wake\r\n");
        let _ = subscriber.read(&mut [0; 64]);
        subscribers.push(subscriber);
        connect(&a.server).ask(&["SCRIPT", "KILL"]).is_ok_and(|reply| text(&reply).starts_with("NOTBUSY"))
    });
    wait_until("the node that has asked to serve", || ask(&mut connect(&b.server), "SET {k}other 1") == "OK");
    assert_eq!(b.ask("GET k"), "2");
}

#[test]
fn a_forced_failover_takes_the_role_from_a_primary_that_wakes_with_more_writes() {
    force_against_a_primary_that_wakes_with_more_writes(1);
}

#[test]
fn a_forced_failover_takes_the_role_if_it_is_repeated_during_its_election() {
    force_against_a_primary_that_wakes_with_more_writes(2);
}

#[test]
fn a_forced_failover_replaces_a_primary_that_is_heard_but_stalls() {
    let [a, b, _c, _d, _e] = cluster_with(5000, "--enable-debug-command yes");
    let _sleeper = stall(&a, "DEBUG SLEEP 600\r\n");
    assert_eq!(b.ask("CLUSTER FAILOVER FORCE"), "OK");
    wait_until("the new primary to serve", || ask(&mut connect(&b.server), "INCR k") == "2");
}

#[test]
fn a_forced_failover_that_is_repeated_without_end_still_replaces_a_primary_that_stalls() {
    let [a, b, _c, _d, _e] = cluster_with(5000, "--enable-debug-command yes");
    let _sleeper = stall(&a, "DEBUG SLEEP 600\r\n");
    wait_until("the new primary to serve", || {
        b.ask("CLUSTER FAILOVER FORCE");
        std::thread::sleep(Duration::from_secs(1));
        ask(&mut connect(&b.server), "INCR k") == "2"
    });
}

#[test]
fn forced_failovers_of_two_replicas_in_turn_still_replace_a_primary_that_stalls() {
    let [a, b, c, _d, _e] = cluster_with(5000, "--enable-debug-command yes");
    let _sleeper = stall(&a, "DEBUG SLEEP 600\r\n");
    wait_until("a new primary to serve", || {
        [&b, &c].into_iter().any(|node| {
            node.ask("CLUSTER FAILOVER FORCE");
            std::thread::sleep(Duration::from_secs(1));
            ask(&mut connect(&node.server), "GET k") == "1"
        })
    });
}

#[test]
fn a_barred_replica_that_has_joined_a_forced_failover_serves_if_the_first_one_dies() {
    let [a, mut b, c, _d, _e] = cluster_with(5000, "--enable-debug-command yes");
    assert_eq!(c.ask("CONFIG SET cluster-replica-no-failover yes"), "OK");
    let _sleeper = stall(&a, "DEBUG SLEEP 600\r\n");
    assert_eq!(b.ask("CLUSTER FAILOVER FORCE"), "OK");
    wait_until("the other replica to know of the election", || c.server.log().contains("The group elects a primary"));
    assert_eq!(c.ask("CLUSTER FAILOVER FORCE"), "OK");
    b.server.kill();
    wait_until("the last replica to serve", || ask(&mut connect(&c.server), "INCR k") == "2");
}

#[test]
fn a_forced_failover_during_a_long_full_sync_takes_the_role_after_it() {
    let [a, b, c, d, _e] = cluster(30_000);
    let mut client = connect(&a.server);
    for number in 0..8 {
        assert_eq!(ask(&mut client, &format!("SET {{k}}{number} 1")), "OK");
    }
    for node in [&a, &b, &c] {
        assert_eq!(node.ask("CONFIG SET rdb-key-save-delay 1000000"), "OK");
    }
    assert_eq!(d.ask(&format!("CLUSTER REPLICATE {}", a.ask("CLUSTER MYID"))), "OK");
    wait_until("the new replica to take the order", || d.ask("CLUSTER FAILOVER FORCE") == "OK");
    wait_until("the node that has asked to serve", || ask(&mut connect(&d.server), "INCR k") == "2");
}

#[test]
fn the_last_replica_takes_over() {
    let [mut a, mut b, c, _d, _e] = cluster(3000);
    a.server.kill();
    b.server.kill();
    wait_until("c serves", || c.ask("GET k") == "1");
}

#[test]
fn a_primary_restarts_without_its_replicas() {
    let [mut a, mut b, mut c, _d, _e] = cluster(60_000);
    b.server.kill();
    c.server.kill();
    a.wait_for("group_state", "degraded");
    assert_eq!(a.ask("INCR k"), "2");
    a.server.kill();
    a.server.launch().unwrap();
    a.wait_for("group_members", "1");
    wait_until("a serves", || a.ask("GET k") == "2");
}

/// Cluster clients repeat a request after LOADING, but not after READONLY or MASTERDOWN.
#[test]
fn a_node_that_loads_says_so_whatever_its_role() {
    let [mut a, _b, _c, _d, _e] = cluster(600_000);
    for number in 0..100 {
        assert_eq!(a.ask(&format!("SET k {number}")), "OK");
    }
    a.server.kill();
    a.server.options.extend(["--key-load-delay", "1000000"].map(str::to_owned));
    a.server.spawn().unwrap();
    wait_until("a listens", || std::net::TcpStream::connect(a.server.address).is_ok());
    for request in ["SET k 2", "GET k", "EVAL return 1 k"] {
        assert_has(&a.ask(request), "LOADING");
    }
}

#[test]
fn a_primary_that_stops_hands_over_although_another_replica_is_dead() {
    let [mut a, mut b, c, _d, _e] = cluster(600_000);
    b.server.kill();
    a.wait_for("group_state", "degraded");
    // The dead node may have led Raft.
    assert_eq!(a.ask("ACL SETUSER probe"), "OK");
    assert_eq!(a.ask("INCR k"), "2");
    a.server.terminate().unwrap();
    wait_until("c serves", || c.ask("GET k") == "2");
}

#[test]
fn a_primary_that_stops_acknowledges_no_write_that_its_replicas_lack() {
    let [a, b, c, _d, _e] = cluster(600_000);
    let mut client = connect(&a.server);
    assert_eq!(ask(&mut client, "CONFIG SET shutdown-timeout 5"), "OK");
    [&b, &c].into_iter().for_each(|replica| replica.signal("STOP"));
    a.signal("TERM");
    wait_until("the stop has begun", || ask(&mut client, "INFO group").contains("stopping"));
    let reply = client.ask(&["INCR", "k"]).map(|reply| format!("{reply:?}"));
    assert!(reply.as_ref().ok().is_none_or(|reply| reply.contains("Error")), "{reply:?}");
}

#[test]
fn a_primary_waits_for_the_signals_of_its_replicas_before_it_hands_over() {
    let [a, b, c, _d, _e] = cluster(600_000);
    let signalled = std::time::Instant::now();
    a.signal("TERM");
    wait_until("a replica serves", || [&b, &c].iter().any(|replica| replica.ask("GET k") == "1"));
    assert!(signalled.elapsed().as_millis() >= 750);
}

#[test]
fn a_replica_that_was_paused_keeps_the_writes_that_have_reached_its_machine() {
    let [mut a, mut b, c, _d, _e] = cluster(5000);
    b.server.kill();
    a.wait_for("group_state", "degraded");
    c.signal("STOP");
    assert_eq!(a.ask("INCR k"), "2");
    // Longer than a member bears with a silent link.
    std::thread::sleep(std::time::Duration::from_millis(4200));
    a.server.kill();
    c.signal("CONT");
    c.wait_for("group_role", "primary");
    wait_until("c serves the write", || c.ask("GET k") == "2");
}

#[test]
fn a_replica_whose_link_is_up_can_take_over() {
    let [mut a, mut b, mut c, _d, _e] = cluster(2000);
    b.server.kill();
    c.server.kill();
    let mut client = connect(&a.server);
    for request in ["CLIENT DURABILITY quorum", "SET k 2"] {
        assert_eq!(ask(&mut client, request), "OK");
    }
    c.server.launch().unwrap();
    wait_until("the link is up", || c.ask("INFO replication").contains("master_link_status:up"));
    a.server.kill();
    wait_until("c serves", || c.ask("GET k") == "2");
}

#[test]
fn the_return_of_a_replica_to_a_slow_primary_costs_no_replica_its_place() {
    let [a, b, mut c, _d, _e] = cluster(600_000);
    c.server.kill();
    a.wait_for("group_state", "degraded");
    a.server.fail("sync -1").unwrap();
    let mut client = connect(&a.server);
    assert_eq!(ask(&mut client, "INCR k"), "2");
    let epoch = a.field("group_epoch");
    c.server.launch().unwrap();
    wait_until("both replicas have synced the write", || ask(&mut client, "WAITAOF 0 2 100") == "0 2");
    // WAITAOF itself adds to the stream, which the replicas sync within about a second.
    std::thread::sleep(std::time::Duration::from_secs(2));
    [&b, &c].into_iter().for_each(|replica| replica.signal("STOP"));
    // Longer than a group bears with a silent member while somebody waits for a commit.
    std::thread::sleep(std::time::Duration::from_secs(5));
    assert_eq!(a.field("group_epoch"), epoch);
}

#[test]
fn a_probe_of_the_primary_costs_no_silent_replica_its_place() {
    let http = free_address().unwrap();
    let [a, b, _c, _d, _e] = cluster_with(600_000, &format!("--http-port {}", http.port()));
    let epoch = a.field("group_epoch");
    b.signal("STOP");
    a.wait_for("group_state", "degraded");
    // The paused node may have led Raft.
    assert_eq!(a.ask("ACL SETUSER probe"), "OK");
    for _ in 0..8 {
        assert_has(&http_get(http, "/primary"), "200 OK");
        std::thread::sleep(std::time::Duration::from_millis(500));
    }
    assert_eq!(a.field("group_epoch"), epoch);
}

#[test]
fn a_deposed_primary_that_cannot_save_its_state_redirects_at_once() {
    let [a, b, _c, _d, _e] = cluster(600_000);
    // No file can take the name of a folder.
    wait_until("the name is free", || std::fs::create_dir(a.server.folder().join("cluster/state.new")).is_ok());
    assert_eq!(b.ask("CLUSTER FAILOVER TAKEOVER"), "OK");
    wait_until("the replica takes writes", || b.ask("SET k 2") == "OK");
    let moved = format!("MOVED 7629 127.0.0.1:{}", b.server.address.port());
    wait_until("the former primary redirects", || a.try_ask("GET k") == moved);
    assert_eq!(a.ask("SET k 3"), moved);
}
