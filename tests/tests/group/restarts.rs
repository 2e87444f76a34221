//! Nodes whose stop or start takes long, and the clients of a former primary.

use super::nodes::{GroupNode, primary_of, three, wait_until_whole};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_field, wait_until};

#[test]
fn a_primary_hands_over_before_its_last_snapshot() {
    let [mut a, b, c] = three("--save 3600 100");
    assert_eq!(a.ask("MSET k 1 other 2"), "OK");
    assert_eq!(a.ask("CONFIG SET rdb-key-save-delay 600000000"), "OK");
    a.signal("-TERM");
    assert_eq!(primary_of(&[&b, &c]).ask("INCR k"), "2");
    assert!(a.server.is_alive());
}

#[test]
fn shutdown_ends_a_primary_although_the_handover_closes_its_clients() {
    let [mut a, b, c] = three("");
    a.server.shut_down().unwrap();
    assert!(a.server.has_logged("is stopping, so it hands over"));
    assert_eq!(primary_of(&[&b, &c]).ask("SET k 1"), "OK");
}

#[test]
fn a_node_that_loads_votes_and_names_the_primary() {
    let a = GroupNode::start("a", "");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let mut b = a.start_beside("b", "--key-load-delay 100000");
    let mut c = a.start_beside("c", "--group-arbiter yes");
    wait_until_whole(&[&a, &b, &c]);
    ask_ok(&mut connect(&a.server), &["EVAL", "for n = 1, 5000 do redis.call('SET', n, n) end", "0"]);
    let id = b.ask("SENTINEL MYID");
    b.server.kill();
    c.server.kill();
    b.server.spawn().unwrap();
    wait_until("b is heard", || a.field("group_node1").contains("hindrance=loading"));
    // To go on with one copy, the primary needs the vote of b.
    a.wait_for("group_members", "1");
    b.wait_for("group_state", "degraded");
    assert_has(&b.ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), &a.server.address.port().to_string());
    assert_eq!(info_field(&b.ask("INFO persistence"), "loading"), "1");
    assert_eq!(b.ask("CONFIG SET key-load-delay 0"), "OK");
    a.wait_for("group_members", "2");
    assert_eq!(b.ask("SENTINEL MYID"), id);
}

#[test]
fn a_former_primary_closes_a_client_that_has_come_before_its_successor_was_known() {
    let [a, b, c] = three("");
    b.signal("-STOP");
    c.signal("-STOP");
    a.wait_for("group_role", "replica");
    let mut client = connect(&a.server);
    assert_has(&ask(&mut client, "SET k 1"), "READONLY");
    a.signal("-STOP");
    b.signal("-CONT");
    c.signal("-CONT");
    assert_eq!(primary_of(&[&b, &c]).ask("SET k 2"), "OK");
    a.signal("-CONT");
    wait_until_whole(&[&a, &b, &c]);
    let _ = client.ask(&["SET", "k", "3"]);
    assert!(client.ask(&["PING"]).is_err());
}
