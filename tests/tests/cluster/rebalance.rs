//! `simurgh cluster rebalance`.

use super::keys::keys_below;
use simurgh_tests::kit::{ask, ask_ok, assert_has, failing_tool, info, info_number, tool, wait_until};
use simurgh_tests::nodes::LocalCluster;
use simurgh_tests::signal::signal;

#[test]
#[ignore = "needs the release build"]
fn slots_follow_memory_then_their_number_and_leave_a_drained_group() {
    let cluster = LocalCluster::start_with(3, 3, "");
    let (address, keys) = (cluster.address(1), keys_below(1500, 600));
    assert_has(&tool(&["cluster", "rebalance", &address]), "No slot needs to move");
    assert_has(&failing_tool(&["cluster", "rebalance", &address, "--by", "memory"]), "no slot has any memory");
    cluster.router().fill(&keys, 2000);
    assert_has(&failing_tool(&["cluster", "rebalance", &address, "--by", "memory"]), "Nothing was changed");
    assert_eq!(cluster.ask_all("DBSIZE"), ["600", "0", "0"]);

    assert_has(&tool(&["cluster", "rebalance", &address, "--by", "memory", "--yes"]), "balanced by memory");
    let is_near_a_third = |count: &String| (180..=220).contains(&count.parse().unwrap());
    wait_until("even groups", || cluster.ask_all("DBSIZE").iter().all(is_near_a_third));

    assert_has(&failing_tool(&["cluster", "rebalance", &address, "--drain", "node-9"]), "no node is called node-9");
    let all = ["cluster", "rebalance", &address, "--drain", "node-1", "--drain", "node-2", "--drain", "node-3"];
    assert_has(&failing_tool(&all), "leaves no group");
    assert_has(&tool(&["cluster", "rebalance", &address, "--drain", "node-1", "--yes"]), "Drained: node-1");
    cluster.wait_until_whole();
    assert_eq!(cluster.slot_counts(), [8192, 8192]);
    cluster.router().assert_filled(&keys);
}

#[test]
#[ignore = "needs the release build"]
fn with_an_engine_cold_keys_count_as_memory() {
    let cluster = LocalCluster::start_with(3, 3, "storage-engine fjall\nmaxmemory 8mb");
    cluster.router().fill(&keys_below(1500, 3000), 10_000);
    let mut client = cluster.client(1);
    wait_until("a checkpoint", || info_number(&mut client, "engine_data_bytes") > 25_000_000);
    let plan = failing_tool(&["cluster", "rebalance", &cluster.address(1), "--by", "memory"]);
    let words: Vec<&str> = plan.split_whitespace().collect();
    let mebibytes = words.windows(2).filter(|pair| pair[1] == "MiB").filter_map(|pair| pair[0].parse::<f64>().ok());
    assert!(mebibytes.fold(0.0, f64::max) > 23.0, "{plan}");
}

#[test]
fn busy_slots_are_parted() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let (address, keys, mut router) = (cluster.address(1), keys_below(500, 40), cluster.router());
    let words = ["cluster", "rebalance", &address, "--by", "load", "--watch", "0.5", "--yes"];
    assert_has(&failing_tool(&words), "Set cluster-slot-stats-enabled yes");
    cluster.ask_all("CONFIG SET cluster-slot-stats-enabled yes");
    router.fill(&keys, 10);
    let mut rebalance = cluster.spawn(&words);
    wait_until("a plan", || {
        keys.iter().for_each(|key| drop(router.ask(&format!("GET {key}"))));
        rebalance.output().lines().count() > 1
    });
    assert_has(&rebalance.end().1, "balanced by load");
    wait_until("keys in both groups", || !cluster.ask_all("DBSIZE").contains(&"0".to_owned()));
    router.assert_filled(&keys);
}

#[test]
#[ignore = "needs the release build"]
fn a_migration_is_cancelled_by_ctrl_c_and_repeated_after_a_crash() {
    let cluster = LocalCluster::start_with(3, 3, "");
    let (address, keys) = (cluster.address(3), keys_below(16384, 300));
    cluster.router().fill(&keys, 10);
    let words = ["cluster", "rebalance", &address, "--drain", "node-1", "--yes"];
    let is_moving = || tool(&["cluster", "status", &address]).contains("migration: ");

    // Paused targets take no keys, so the first migration keeps running.
    for node in [2, 3] {
        cluster.ask(node, "CLIENT PAUSE 60000 WRITE");
    }
    let mut rebalance = cluster.spawn(&words);
    wait_until("a migration", is_moving);
    assert_has(&failing_tool(&words), "are moving");
    rebalance.interrupt();
    assert_has(&rebalance.end().1, "stopped after 0 of 6 migrations: interrupted");
    assert_has(&cluster.ask(1, "CLUSTER GETSLOTMIGRATIONS"), "cancelled");
    assert_eq!(cluster.slot_counts(), [5461, 5462, 5461]);

    let mut rebalance = cluster.spawn(&words);
    wait_until("a migration", is_moving);
    signal("KILL", &info(&mut cluster.client(1), "process_id"));
    for node in [2, 3] {
        assert_eq!(ask(&mut cluster.client(node), "CLIENT UNPAUSE"), "OK");
    }
    let (has_succeeded, output) = rebalance.end();
    assert!(has_succeeded && output.contains("is tried again"), "{output}");
    cluster.wait_until_whole();
    assert_eq!(cluster.slot_counts(), [8192, 8192]);
    cluster.router().assert_filled(&keys);
}

#[test]
fn a_large_key_among_small_ones_of_one_slot_counts_for_the_room() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let mut router = cluster.router();
    router.fill(&Vec::from_iter((0..500).map(|number| format!("{{a}}{number}"))), 10);
    assert_eq!(router.ask("SETRANGE {a}large 5999999 x"), "6000000");
    let limit = info_number(&mut cluster.client(1), "used_memory") + 3_000_000;
    assert_eq!(cluster.ask(1, &format!("CONFIG SET maxmemory {limit}")), "OK");
    let drain = ["cluster", "rebalance", &cluster.address(1), "--drain", "node-2", "--yes"];
    assert_has(&failing_tool(&drain), "no slot was moved, because they do not fit");
    assert_eq!(cluster.ask_all("DBSIZE"), ["0", "501"]);
}

#[test]
fn a_target_without_compression_needs_room_for_the_plain_size() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let mut source = cluster.client(2);
    for number in 0..2500 {
        ask_ok(&mut source, &format!("SETRANGE {{a}}{number} 3000 x"));
    }
    wait_until("the keys have shrunk", || info_number(&mut source, "used_memory_dataset") < 2_000_000);
    let limit = info_number(&mut cluster.client(1), "used_memory") + 5_000_000;
    assert_eq!(cluster.ask(1, &format!("CONFIG SET maxmemory {limit} string-compression no")), "OK");
    let drain = ["cluster", "rebalance", &cluster.address(1), "--drain", "node-2", "--yes"];
    assert_has(&failing_tool(&drain), "no slot was moved, because they do not fit");
    assert_eq!(cluster.ask(1, "CONFIG SET string-compression yes"), "OK");
    tool(&drain);
    assert_eq!(cluster.ask(1, "DBSIZE"), "2500");
}
