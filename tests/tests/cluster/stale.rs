//! Commands that rest on what a node knew when they began. They must lose nothing if the cluster has changed since.

use simurgh_tests::kit::{ask, assert_has, is_silent, read, send, wait_for_reply, wait_until};
use simurgh_tests::nodes::{LocalCluster, Stopped};

/// The primary that serves the key `b`, which is in slot 3300, and the other nodes.
fn owner_and_others(cluster: &LocalCluster, nodes: u16) -> (u16, Vec<u16>) {
    let owner = (1..=nodes).find(|node| ask(&mut cluster.client(*node), "EXISTS b") == "0").unwrap();
    (owner, (1..=nodes).filter(|node| *node != owner).collect())
}

#[test]
fn a_former_primary_gives_no_slot_away() {
    let cluster = LocalCluster::start_with(4, 2, "");
    let (owner, others) = owner_and_others(&cluster, 4);
    let is_primary = |node: &u16| cluster.ask(*node, "ROLE").starts_with("master");
    let taker = cluster.ask(others.iter().copied().find(is_primary).unwrap(), "CLUSTER MYID");
    let mut clients = [cluster.client(owner), cluster.client(owner)];
    clients.iter_mut().for_each(|client| assert_eq!(ask(client, "PING"), "PONG"));

    let stopped = Stopped::new(&cluster, owner);
    let writes = |node: &u16| ask(&mut cluster.client(*node), "SET b kept") == "OK";
    wait_until("a successor", || others.iter().any(writes));
    let successor = others.iter().copied().find(writes).unwrap();
    send(&mut clients[0], format!("CLUSTER SETSLOT 3300 NODE {taker}").as_str());
    send(&mut clients[1], "CLUSTER FLUSHSLOTS");
    drop(stopped);

    assert_has(&read(&mut clients[0]), "ERR");
    // A node that has learned of its successor is a replica, and has no slots to give up.
    read(&mut clients[1]);
    cluster.wait_until_whole();
    assert_eq!(cluster.ask(successor, "GET b"), "kept");
}

#[test]
fn a_node_that_has_got_slots_is_not_forgotten() {
    let cluster = LocalCluster::start_with(3, 3, "cluster-allow-replica-migration no");
    let (owner, others) = owner_and_others(&cluster, 3);
    let (mut late, id) = (cluster.client(others[0]), cluster.ask(owner, "CLUSTER MYID"));
    assert_eq!(cluster.ask(owner, "CLUSTER FLUSHSLOTS"), "OK");
    wait_for_reply(&mut late, "GET b", "CLUSTERDOWN");

    let stopped = Stopped::new(&cluster, others[0]);
    wait_for_reply(&mut cluster.client(owner), "CLUSTER ADDSLOTS 3300", "OK");
    send(&mut late, format!("CLUSTER FORGET {id}").as_str());
    drop(stopped);

    assert_has(&read(&mut late), "slots");
    assert_has(&cluster.ask(others[1], "CLUSTER NODES"), &id);
}

#[test]
fn a_reset_acknowledges_no_write_while_it_waits() {
    let cluster = LocalCluster::start_with(3, 3, "");
    let (owner, others) = owner_and_others(&cluster, 3);
    let (mut operator, mut writer) = (cluster.client(owner), cluster.client(owner));

    let stopped: Vec<Stopped> = others.iter().map(|node| Stopped::new(&cluster, *node)).collect();
    send(&mut operator, "CLUSTER RESET");
    assert!(is_silent(&mut operator));
    send(&mut writer, "SET b lost");
    assert!(is_silent(&mut writer));
    drop(stopped);

    assert_eq!(read(&mut operator), "OK");
    assert_has(&read(&mut writer), "CLUSTERDOWN");
}
