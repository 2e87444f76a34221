//! Time series that an engine holds: their labels, and rules between cold keys.

use super::kit::{checkpoint, cool, for_each, restart, start_engine};
use simurgh_tests::kit::{ask, ask_ok, assert_has, info_number, wait_for_reply};

#[test]
fn labels_find_series_that_are_only_on_the_disk() {
    let (mut server, mut client) = start_engine(&[]);
    for_each(&mut client, 6, |number| format!("TS.ADD s{number} 1 {number} LABELS kind a"));
    for request in ["SET s1 text", "DEL s2", "TS.ALTER s3 LABELS kind b", "RENAME s4 t4", "TS.ALTER s5 LABELS"] {
        cool(&mut client);
        ask_ok(&mut client, request);
    }
    for _ in 0..2 {
        cool(&mut client);
        assert_eq!([ask(&mut client, "TS.QUERYINDEX kind=a"), ask(&mut client, "DEBUG AUDIT")], ["s0 t4", "OK"]);
        assert_eq!(ask(&mut client, "TS.MGET WITHLABELS FILTER kind=b"), "s3 kind b 1 3");
        client = restart(&mut server);
    }
}

#[test]
fn a_rule_between_cold_series_in_pages_survives_a_restart() {
    let (mut server, mut client) = start_engine(&["--rdbcompression", "no"]);
    for request in
        ["TS.CREATE raw UNCOMPRESSED", "TS.CREATE sums LABELS k v", "TS.CREATERULE raw sums AGGREGATION sum 5000"]
    {
        ask_ok(&mut client, request);
    }
    for_each(&mut client, 50, |round| {
        (0..100).fold("TS.MADD".to_owned(), |all, at| format!("{all} raw {} 1", round * 100 + at))
    });
    for time in [5000, 5001, 10_000, 10_001] {
        cool(&mut client);
        ask_ok(&mut client, &format!("TS.ADD raw {time} 2"));
        checkpoint(&mut client);
    }
    client = restart(&mut server);
    assert_eq!(ask(&mut client, "TS.MGET LATEST WITHLABELS FILTER k=v"), "sums k v 10000 4");
    cool(&mut client);
    ask_ok(&mut client, "RENAME sums totals");
    cool(&mut client);
    ask_ok(&mut client, "TS.ADD raw 15000 1");
    assert_eq!(ask(&mut client, "TS.RANGE totals - +"), "0 5000 5000 4 10000 4");
}

#[test]
fn a_batch_for_one_series_counts_its_growth_once() {
    let (_server, mut client) = start_engine(&[]);
    ask_ok(&mut client, "TS.CREATE raw UNCOMPRESSED");
    checkpoint(&mut client);
    let before = info_number(&mut client, "engine_checkpoints");
    for round in 0..20 {
        let samples: String = (0..5000).map(|at| format!(" raw {} 1", round * 5000 + at)).collect();
        ask_ok(&mut client, &format!("TS.MADD{samples}").split(' ').collect::<Vec<_>>());
    }
    assert!(info_number(&mut client, "engine_checkpoints") <= before + 1);
}

#[test]
fn a_compaction_policy_leaves_a_cold_key_alone() {
    let (mut server, mut client) = start_engine(&["--ts-compaction-policy", "sum:10m:0;max:10m:0"]);
    for request in ["SET k_MAX_10 taken", "TS.ADD k 1 2", "TS.ADD k 10 3"] {
        ask_ok(&mut client, request);
        cool(&mut client);
    }
    client = restart(&mut server);
    assert_eq!(ask(&mut client, "TS.QUERYLABELS VALUES aggregation"), "SUM");
    assert_eq!([ask(&mut client, "TS.READ k_SUM_10 - BLOCK 1 2"), ask(&mut client, "GET k_MAX_10")], ["0 2", "taken"]);
}

#[test]
fn writes_are_refused_once_labels_leave_no_room_for_a_cache() {
    let (_server, mut client) = start_engine(&["--maxmemory", "8mb"]);
    let replies = for_each(&mut client, 300, |number| format!("TS.CREATE s{number} LABELS id {number:x<40000}"));
    assert_has(&replies[299], "OOM command not allowed when the labels of time series");
    assert_eq!([ask(&mut client, "DEL s0"), ask(&mut client, "FLUSHALL")], ["1", "OK"]);
    wait_for_reply(&mut client, "TS.CREATE s0 LABELS id 0", "OK");
}

#[test]
#[ignore = "needs the release build"]
fn a_pipeline_fetches_no_more_series_ahead_than_stay_in_memory() {
    let (_server, mut client) = start_engine(&["--maxmemory", "8mb", "--rdbcompression", "no"]);
    ask_ok(&mut client, "TS.CREATE s0 UNCOMPRESSED");
    for_each(&mut client, 3000, |time| format!("TS.ADD s0 {time} 1"));
    for_each(&mut client, 299, |number| format!("COPY s0 s{}", number + 1));
    cool(&mut client);
    let before = info_number(&mut client, "engine_cold_reads");
    for_each(&mut client, 30, |row| {
        (0..10).fold("TS.MADD".to_owned(), |all, at| format!("{all} s{} 5000 1", row * 10 + at))
    });
    let reads = info_number(&mut client, "engine_cold_reads") - before;
    assert!(reads <= 600, "{reads} reads for 300 keys");
}
