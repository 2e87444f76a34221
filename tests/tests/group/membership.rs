//! Nodes that come, go, and lose their disks.

use super::nodes::{GroupNode, primary_of, three, wait_until_whole};
use simurgh_tests::kit::{ask, assert_has, connect, wait_until};

#[test]
fn a_single_node_becomes_the_first_member_and_keeps_its_data_and_its_clients() {
    let a = GroupNode::start("a", "");
    let mut client = connect(&a.server);
    assert_has(&ask(&mut client, "GROUP STATUS"), "in no group");
    assert_has(&ask(&mut client, "CLIENT DURABILITY quorum"), "needs a group");
    assert_eq!([ask(&mut client, "SET k before"), a.ask("GROUP CREATE")], ["OK", "OK"]);
    let b = a.start_beside("b", "");
    wait_until_whole(&[&a, &b]);
    assert_eq!([ask(&mut client, "SET j after"), b.ask("GET k")], ["OK", "before"]);
    assert_has(&b.ask("GROUP STATUS"), "a is the primary, and a quorum is 2 of 2 copies");
    assert_has(&a.ask("GROUP CREATE"), "in a group already");
    let c = a.start_beside("c", "");
    wait_until_whole(&[&a, &b, &c]);
    assert_has(&a.ask("GROUP STATUS"), "List all nodes in this node's group-peers");
}

#[test]
fn a_primary_that_returns_empty_wipes_nothing() {
    let [a, b, c] = three("");
    assert_eq!(a.ask("SET k kept"), "OK");
    drop(a);
    let a = b.start_beside("a", "");
    wait_until_whole(&[&a, &b, &c]);
    assert_eq!([primary_of(&[&b, &c]).ask("GET k"), a.ask("GET k")], ["kept", "kept"]);
}

#[test]
fn a_node_with_keys_of_its_own_does_not_join() {
    let (a, other) = (GroupNode::start("a", ""), GroupNode::start("other", ""));
    assert_eq!([a.ask("GROUP CREATE"), other.ask("SET own 1"), other.ask("SAVE")], ["OK", "OK", "OK"]);
    let mut b = a.start_beside("b", "--group-name elsewhere");
    wait_until("the name is refused", || a.server.has_logged("its group-name differs"));
    b.server.kill();
    let mut c = a.start_beside("c", "");
    c.server.kill();
    for folder in ["appendonlydir", "cluster"] {
        let _ = std::fs::remove_dir_all(c.server.folder().join(folder));
    }
    std::fs::copy(other.server.folder().join("dump.rdb"), c.server.folder().join("dump.rdb")).unwrap();
    c.server.launch().unwrap();
    wait_until("it says why", || c.ask("GROUP STATUS").contains("joining would erase them"));
    assert_has(&c.ask("INFO keyspace"), "keys=1");
}

#[test]
fn two_nodes_and_an_arbiter_survive_the_primary() {
    let a = GroupNode::start("a", "");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let (b, arbiter) = (a.start_beside("b", ""), a.start_beside("c", "--group-arbiter yes"));
    wait_until_whole(&[&a, &b, &arbiter]);
    assert_eq!(a.ask("SET k kept"), "OK");
    assert_has(&arbiter.ask("GET k"), "MASTERDOWN");
    drop(a);
    assert_eq!([primary_of(&[&b]).ask("GET k"), b.ask("SET k new")], ["kept", "OK"]);
}

#[test]
fn a_removed_node_stays_out() {
    let [a, b, mut c] = three("");
    assert_has(&b.ask("GROUP REMOVE a"), "is the primary");
    assert_has(&b.ask("GROUP REMOVE x"), "Its nodes are: a, b, c");
    assert_eq!(b.ask("GROUP REMOVE c"), "OK");
    c.wait_for("group_state", "removed");
    wait_until("the removed node refuses reads", || c.ask("GET k").starts_with("MASTERDOWN"));
    c.server.kill();
    c.server.launch().unwrap();
    c.wait_for("group_state", "removed");
    wait_until_whole(&[&a, &b]);
}

#[test]
fn an_operator_recovers_from_the_loss_of_a_majority() {
    let [a, b, c] = three("");
    assert_eq!(a.ask("SET k kept"), "OK");
    wait_until("c has the write", || c.ask("GET k") == "kept");
    assert_has(&c.ask("GROUP RECOVER FORCE"), "nothing to recover");
    drop((a, b));
    c.wait_for("group_state", "no-majority");
    assert_has(&c.ask("ACL SETUSER app on"), "no majority of the group has confirmed");
    assert_has(&c.ask("GROUP RECOVER"), "a is down, and may have later writes");
    assert_eq!(c.ask("GROUP RECOVER FORCE"), "OK");
    assert_eq!(primary_of(&[&c]).ask("GET k"), "kept");
    let a = c.start_beside("a", "");
    wait_until_whole(&[&a, &c]);
    assert_eq!(a.ask("GET k"), "kept");
}
