//! Operators' commands and small troubles that cost no key in a Redis Cluster. The key `b` is in slot 3300, which node 1 has.

use simurgh_tests::kit::{ask, assert_has, read, wait_for_reply, wait_until};
use simurgh_tests::nodes::{LocalCluster, Stopped};
use std::time::Duration;

#[test]
fn a_new_owner_that_no_move_has_prepared_deletes_no_key() {
    let cluster = LocalCluster::start_with(3, 3, "");
    cluster.ask(1, "SET b kept");
    let [first, second] = [1, 2].map(|node| format!("CLUSTER SETSLOT 3300 NODE {}", cluster.ask(node, "CLUSTER MYID")));

    assert_eq!(cluster.ask(3, &second), "OK");
    assert_eq!(ask(&mut cluster.client(3), "GET b"), format!("MOVED 3300 {}", cluster.address(1)));

    assert_eq!(cluster.ask(2, &second), "OK");
    wait_for_reply(&mut cluster.client(1), "GET b", "MOVED");
    assert_eq!(cluster.ask(1, &first), "OK");
    assert_eq!(cluster.ask(1, "GET b"), "kept");
}

#[test]
fn a_forgotten_primary_refuses_a_reset_and_its_advice_brings_the_keys_back() {
    let cluster = LocalCluster::start_with(3, 3, "");
    cluster.ask(1, "SET b kept");
    let forget = format!("CLUSTER FORGET {}", cluster.ask(1, "CLUSTER MYID"));
    let stopped = Stopped::new(&cluster, 1);
    wait_for_reply(&mut cluster.client(2), forget.as_str(), "OK");
    drop(stopped);

    let status = || cluster.client(1).ask(&["GROUP", "STATUS"]).map(|reply| simurgh_tests::kit::text(&reply));
    wait_until("it learns of its removal", || status().is_ok_and(|status| status.contains("has been removed")));
    assert_has(&status().unwrap(), "GROUP RECOVER FORCE and then CLUSTER MEET");
    assert_has(&ask(&mut cluster.client(1), "CLUSTER RESET"), "containing keys");

    cluster.ask(1, "GROUP RECOVER FORCE");
    cluster.ask(1, &format!("CLUSTER MEET {}", cluster.address(2).replace(':', " ")));
    wait_for_reply(&mut cluster.client(1), "GET b", "kept");
}

#[test]
fn messages_outlast_a_pause_that_is_shorter_than_the_node_timeout() {
    let cluster = LocalCluster::start_with(2, 2, "group-timeout-ms 1000\ncluster-node-timeout 60000");
    let mut subscriber = cluster.client(2);
    ask(&mut subscriber, "SUBSCRIBE news");
    cluster.ask(1, "PUBLISH news 0");
    assert_eq!(read(&mut subscriber), "message news 0");

    let stopped = Stopped::new(&cluster, 2);
    for number in 1..=12 {
        cluster.ask(1, &format!("PUBLISH news {number}"));
        std::thread::sleep(Duration::from_millis(300));
    }
    drop(stopped);
    for number in 1..=12 {
        assert_eq!(read(&mut subscriber), format!("message news {number}"));
    }
}

#[test]
fn a_migration_that_waits_for_a_save_outlasts_the_idle_timeout() {
    let cluster = LocalCluster::start_with(2, 2, "timeout 1");
    cluster.ask(1, "MSET {b}1 v {b}2 v {b}3 v");
    cluster.ask(1, "CONFIG SET rdb-key-save-delay 1000000");
    cluster.ask(1, "BGSAVE");
    cluster.ask(1, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 100 NODE {}", cluster.ask(2, "CLUSTER MYID")));
    let listed = || cluster.ask(1, "CLUSTER GETSLOTMIGRATIONS");
    wait_until("the migration ends", || listed().contains("success") || listed().contains("failed"));
    assert_has(&listed(), "success");
}

#[test]
fn a_migration_that_is_cancelled_leaves_the_keys_that_its_target_had_before() {
    let cluster = LocalCluster::start_with(3, 3, "");
    cluster.ask(1, "SET b kept");
    let [first, second] = [1, 2].map(|node| cluster.ask(node, "CLUSTER MYID"));
    cluster.ask(2, &format!("CLUSTER SETSLOT 3300 NODE {second}"));

    let stopped = Stopped::new(&cluster, 1);
    cluster.ask(2, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {first}"));
    cluster.ask(2, "CLUSTER CANCELSLOTMIGRATIONS");
    drop(stopped);

    wait_until("the target learns of it", || cluster.ask(1, "CLUSTER GETSLOTMIGRATIONS").contains("failed"));
    wait_for_reply(&mut cluster.client(1), format!("CLUSTER SETSLOT 3300 NODE {first}").as_str(), "OK");
    wait_for_reply(&mut cluster.client(1), "GET b", "kept");
}

#[test]
fn a_safe_stop_is_refused_until_the_primary_has_handed_over() {
    let cluster = LocalCluster::start_with(2, 1, "");
    let is_primary = |node| cluster.ask(node, "ROLE").starts_with("master");
    let (primary, replica) = if is_primary(1) { (1, 2) } else { (2, 1) };
    let first_run = cluster.run_ids();
    // Only for this run of this node. Otherwise the last primary would refuse to stop at the end of the test.
    assert_eq!(cluster.ask(primary, "CONFIG SET shutdown-on-sigterm safe"), "OK");

    assert_has(&ask(&mut cluster.client(primary), "SHUTDOWN SAFE"), "Errors trying to SHUTDOWN");
    cluster.signal(primary, "TERM");
    wait_until("the refusal is logged", || cluster.log(primary).contains("shutdown-on-sigterm has safe"));
    assert_eq!(cluster.run_ids(), first_run);

    cluster.ask(primary, "SET b kept");
    let _ = cluster.client(primary).ask(&["SHUTDOWN", "NOW", "FAILOVER"]);
    wait_for_reply(&mut cluster.client(replica), "GET b", "kept");
}

#[test]
fn the_node_timeout_that_is_shown_is_in_force_and_survives_a_rewrite() {
    let cluster = LocalCluster::start_with(2, 2, "group-timeout-ms 2000");
    assert_eq!(cluster.ask(1, "CONFIG GET cluster-node-timeout"), "cluster-node-timeout 2000");
    cluster.ask(1, "CONFIG SET cluster-node-timeout 15000");
    cluster.ask(1, "CONFIG REWRITE");
    assert_eq!(cluster.ask(1, "CONFIG GET cluster-node-timeout"), "cluster-node-timeout 15000");
    assert_has(&std::fs::read_to_string(cluster.path("node-1/simurgh.conf")).unwrap(), "cluster-node-timeout 15000");
}

#[test]
fn a_slot_that_one_node_has_just_given_up_is_free_at_another() {
    let cluster = LocalCluster::start_with(3, 3, "");
    for round in 0..20 {
        assert_eq!(cluster.ask(1 + round % 2, "CLUSTER DELSLOTS 0"), "OK");
        assert_eq!(cluster.ask(2 - round % 2, "CLUSTER ADDSLOTS 0"), "OK");
    }
    assert_eq!(ask(&mut cluster.client(3), "CLUSTER ADDSLOTS 0"), "ERR Slot 0 is already busy");
}
