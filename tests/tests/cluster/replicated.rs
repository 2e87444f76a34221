//! A pair in a cluster with no options, so with `group-durability replicated`.

use crate::group::nodes::{GroupNode, form_cluster, wait_until_whole};
use simurgh_tests::kit::{ask, assert_has, connect, connect_raw, read, send, wait_for_info, wait_until};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::time::Duration;

const OPTIONS: &str = "--cluster-enabled yes --repl-diskless-sync-delay 0";
/// Longer than a lease, and than the time after which a silent node counts as failed.
const SILENCE: Duration = Duration::from_millis(2500);

/// A primary with the key `k`, its replica, and three nodes that only vote.
fn cluster() -> [GroupNode; 5] {
    let start = |name| match name {
        "b" => GroupNode::start_on_failing_disk(name, OPTIONS),
        _ => GroupNode::start(name, OPTIONS),
    };
    let nodes = ["a", "b", "c", "d", "e"].map(start);
    form_cluster(&nodes, 2);
    assert_eq!(nodes[0].ask("SET k 1"), "OK");
    nodes
}

fn boot_marks(node: &GroupNode) -> Vec<PathBuf> {
    let paths = node.server.folder().join("cluster").read_dir().unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.file_name().unwrap().to_string_lossy().starts_with("boot-")).collect()
}

/// Kills the node, and leaves its folder as a restart of its machine would find it.
fn cut_power(node: &mut GroupNode) {
    node.server.kill();
    let [mark] = &boot_marks(node)[..] else { panic!("a node that runs has one mark") };
    std::fs::rename(mark, mark.with_file_name("boot-earlier")).unwrap();
}

fn sent(node: &GroupNode, requests: &str) -> TcpStream {
    let mut socket = connect_raw(node.server.address);
    socket.write_all(requests.as_bytes()).unwrap();
    socket
}

/// What arrives within `patience`.
fn received(socket: &mut TcpStream, patience: Duration) -> String {
    socket.set_read_timeout(Some(patience)).unwrap();
    let mut bytes = [0; 256];
    let length = socket.read(&mut bytes).unwrap_or(0);
    String::from_utf8_lossy(&bytes[..length]).into_owned()
}

#[test]
fn it_is_the_default_of_a_node_with_an_append_only_file() {
    let node = GroupNode::start("a", OPTIONS);
    assert_eq!(node.field("group_durability"), "replicated");
    assert_eq!(node.ask("CONFIG GET cluster-node-timeout"), "cluster-node-timeout 1000");
    assert_eq!(node.ask("CLUSTER ADDSLOTSRANGE 0 16383"), "OK");
    for (switch, durability) in [("no", "async"), ("yes", "replicated")] {
        assert_eq!(node.ask(&format!("CONFIG SET appendonly {switch}")), "OK");
        node.wait_for("group_durability", durability);
        assert_eq!(node.ask("SET k 1"), "OK");
    }
    assert_eq!(node.ask("CONFIG SET group-durability replicated"), "OK");
    assert_has(&node.ask("CONFIG SET appendonly no"), "needs appendonly yes");
}

#[test]
fn a_primary_that_hears_nobody_acknowledges_no_write_and_soon_no_read() {
    let [a, others @ ..] = &cluster();
    others.iter().for_each(|node| node.signal("STOP"));
    assert!(!received(&mut sent(a, "SET other 2\r\n"), Duration::from_secs(1)).contains("OK"));
    assert!(!received(&mut sent(a, "GET k\r\n"), Duration::from_secs(1)).starts_with('$'));
}

#[test]
fn only_a_client_that_asks_for_a_quorum_waits_for_a_sync() {
    let [a, b, _c, _d, _e] = cluster();
    b.server.fail("sync -1").unwrap();
    assert_eq!([a.ask("INCR k"), a.field("group_members")], ["2", "2"]);
    let mut client = connect(&a.server);
    assert_eq!(ask(&mut client, "CLIENT DURABILITY quorum"), "OK");
    assert_eq!([ask(&mut client, "INCR k"), a.field("group_members")], ["3", "1"]);
}

#[test]
fn a_pair_goes_on_with_either_node_and_says_so() {
    for dead in [0, 1] {
        let mut nodes = cluster();
        nodes[dead].server.kill();
        let left = &nodes[1 - dead];
        wait_until("the other node serves", || left.try_ask("GET k") == "1" && left.field("group_acks") == "1");
        assert_eq!(left.ask("INCR k"), "2");
        left.wait_for("group_state", "degraded");
    }
}

#[test]
fn a_lone_write_is_answered_although_the_members_fail_one_after_the_other() {
    let mut nodes = ["a", "b", "c", "d", "e"].map(|name| GroupNode::start(name, OPTIONS));
    form_cluster(&nodes, 3);
    nodes[1].server.kill();
    // The next epoch then still has c, and never commits.
    std::thread::sleep(Duration::from_millis(500));
    nodes[2].signal("STOP");
    assert_eq!(received(&mut sent(&nodes[0], "SET k 1\r\n"), Duration::from_secs(30)), "+OK\r\n");
}

#[test]
fn a_copy_serves_alone_after_a_kill() {
    let [mut a, mut b, _c, _d, _e] = cluster();
    b.signal("STOP");
    a.server.kill();
    b.server.kill();
    b.server.launch().unwrap();
    wait_until("b serves", || b.try_ask("GET k") == "1");
}

#[test]
fn after_a_power_cut_a_copy_waits_for_the_other_one() {
    let [mut a, mut b, _c, _d, _e] = cluster();
    b.signal("STOP");
    [&mut a, &mut b].into_iter().for_each(cut_power);
    // The doubt outlasts an orderly restart.
    b.server.launch().unwrap();
    b.server.terminate().unwrap();
    b.server.launch().unwrap();
    std::thread::sleep(SILENCE);
    let status = b.ask("GROUP STATUS");
    for words in ["has no primary", "may lack writes that were not synced", "Start a again", "TAKEOVER"] {
        assert_has(&status, words);
    }
    a.server.launch().unwrap();
    wait_until_whole(&[&a, &b]);
    wait_until("a node serves", || [&a, &b].iter().any(|node| node.try_ask("GET k") == "1"));
    wait_until("the old marks are gone", || [&a, &b].iter().all(|node| boot_marks(node).len() == 1));
}

#[test]
fn an_idle_pair_that_stops_node_by_node_starts_without_the_node_that_led_last() {
    let [mut a, mut b, _c, _d, _e] = cluster();
    a.server.terminate().unwrap();
    b.wait_for("group_role", "primary");
    std::thread::sleep(SILENCE);
    b.server.terminate().unwrap();
    assert!(boot_marks(&a).is_empty());
    a.server.launch().unwrap();
    wait_until("a serves", || a.try_ask("GET k") == "1");
}

#[test]
fn a_switchover_redirects_a_blocked_client() {
    let [a, b, _c, _d, _e] = cluster();
    let mut blocked = sent(&a, "BLPOP {k}list 0\r\n");
    wait_for_info(&mut connect(&a.server), "blocked_clients", "1");
    assert_eq!(b.ask("CLUSTER FAILOVER"), "OK");
    assert_has(&received(&mut blocked, Duration::from_secs(30)), "-MOVED 7629");
}

#[test]
fn a_cluster_of_two_nodes_outlives_its_replica() {
    let mut nodes = ["a", "b"].map(|name| GroupNode::start(name, OPTIONS));
    form_cluster(&nodes, 2);
    nodes[1].server.kill();
    assert_eq!([nodes[0].field("group_durability"), nodes[0].ask("SET k 1")], ["async", "OK"]);
}

#[test]
fn a_primary_that_needs_a_replica_goes_on_with_reads() {
    let [a, b, _c, _d, _e] = cluster();
    assert_eq!(a.ask("CONFIG SET min-replicas-to-write 1"), "OK");
    b.signal("STOP");
    std::thread::sleep(SILENCE);
    assert_eq!(a.ask("GET k"), "1");
    assert_has(&a.ask("SET k 2"), "NOREPLICAS");
    b.signal("CONT");
    wait_until("the primary takes writes again", || a.ask("SET k 2") == "OK");
}

#[test]
fn a_long_script_on_a_replica_costs_it_only_its_membership() {
    let [a, b, _c, _d, _e] = cluster();
    assert_eq!(b.ask("CONFIG SET busy-reply-threshold 0"), "OK");
    let script = "local last = redis.call('TIME')[1] + 7 repeat until redis.call('TIME')[1] + 0 > last return 5";
    let mut reader = connect(&b.server);
    assert_eq!(ask(&mut reader, "READONLY"), "OK");
    send(&mut reader, ["EVAL_RO", script, "1", "k"]);
    wait_until("the primary goes on alone", || a.ask("SET k 2") == "OK" && a.field("group_members") == "1");
    assert_eq!(read(&mut reader), "5");
}

#[test]
fn an_asynchronous_primary_keeps_its_node_timeout_beside_other_nodes() {
    let [a, b, _c, _d, _e] = cluster();
    assert_eq!(a.ask("CONFIG SET appendonly no"), "OK");
    wait_until("the others know its mode", || b.ask("GROUP STATUS").contains("async on the primary"));
    a.signal("STOP");
    std::thread::sleep(2 * SILENCE);
    assert_eq!(b.field("group_role"), "replica");
}
