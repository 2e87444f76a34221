//! Time series in a cluster.

use simurgh_tests::kit::{ask, ask_ok, assert_has, wait_until};
use simurgh_tests::nodes::LocalCluster;

#[test]
fn a_rule_moves_with_its_slot_and_keeps_its_open_bucket() {
    let cluster = LocalCluster::start(2, 2);
    let mut router = cluster.router();
    let requests =
        "TS.CREATE b LABELS k v,TS.CREATE {b}sum,TS.CREATERULE b {b}sum AGGREGATION sum 10,TS.ADD b 1 1,TS.ADD b 2 2";
    requests.split(',').for_each(|request| assert!(!router.ask(request).contains("ERR"), "{request}"));
    router.ask("TS.ADD a 1 4 LABELS k v");
    assert_eq!(cluster.ask_all("TS.QUERYINDEX k=v"), ["a b", "a b"]);
    assert_has(&cluster.ask(2, "TS.MRANGE - + FILTER k=v GROUPBY k REDUCE sum"), "1 5 2 2");
    let mut reader = cluster.client(1);
    ask_ok(&mut reader, "ACL SETUSER reader on nopass +@all ~b");
    ask_ok(&mut reader, "AUTH reader any");
    assert_has(&ask(&mut reader, "TS.MGET FILTER k=v"), "NOPERM");

    let (source, target) = if ask(&mut cluster.client(1), "EXISTS b") == "1" { (1, 2) } else { (2, 1) };
    let id = cluster.ask(target, "CLUSTER MYID");
    ask_ok(&mut cluster.client(source), &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {id}"));
    wait_until("the slot has moved", || ask(&mut cluster.client(target), "EXISTS b") == "1");
    assert_eq!([cluster.ask(target, "TS.ADD b 10 5"), cluster.ask(target, "TS.RANGE {b}sum - +")], ["10", "0 3"]);
}

#[test]
#[ignore = "needs the release build"]
fn a_query_with_more_samples_than_its_first_quota_is_asked_again() {
    let cluster = LocalCluster::start(2, 2);
    let mut router = cluster.router();
    for key in ["a", "b"] {
        router.ask(&format!("TS.CREATE {key} LABELS k v"));
        for first in (1..30_000).step_by(3000) {
            let samples: String = (first..first + 3000).map(|time| format!(" {key} {time} 1")).collect();
            router.ask(&format!("TS.MADD{samples}"));
        }
    }
    let mut client = cluster.client(1);
    ask_ok(&mut client, "CONFIG SET search-query-memory-max 1mb");
    let reply = ask_ok(&mut client, "TS.MRANGE - + FILTER k=v GROUPBY k REDUCE sum");
    assert!(reply.ends_with("29999 2 30000 2"), "{}", &reply[reply.len().saturating_sub(100)..]);
    router.ask("TS.ADD b 29999 5 ON_DUPLICATE LAST");
    router.ask("TS.ADD b 30000 NaN ON_DUPLICATE LAST");
    for (reducer, rows) in [("avg", "30000 1 29999 3 "), ("range", "30000 0 29999 4 "), ("var.p", "30000 0 29999 4 ")] {
        let reply = ask_ok(&mut client, &format!("TS.MREVRANGE - + FILTER k=v GROUPBY k REDUCE {reducer}"));
        assert_has(&reply[..50], rows);
    }
}

#[test]
fn a_replica_of_the_only_group_reads_its_own_copy_only_after_readonly() {
    let cluster = LocalCluster::start(3, 1);
    let primary = cluster.primary();
    let mut replica = cluster.client(primary % 3 + 1);
    cluster.ask(primary, "TS.ADD a 1 1 LABELS k v");
    let has_asked_primary = || cluster.ask(primary, "INFO commandstats").contains("ts._part:calls=1,");
    assert_eq!(ask(&mut replica, "TS.QUERYINDEX k=v"), "a");
    assert!(has_asked_primary());
    ask_ok(&mut replica, "READONLY");
    wait_until("the replica has the series", || ask(&mut replica, "TS.QUERYINDEX k=v") == "a");
    assert!(has_asked_primary(), "and not again");
}

#[test]
fn a_compaction_policy_needs_a_hash_tag_and_labels_are_listed_for_all_groups() {
    let cluster = LocalCluster::start(2, 2);
    let mut router = cluster.router();
    cluster.ask_all("CONFIG SET ts-compaction-policy sum:10m:0");
    assert_has(&router.ask("TS.ADD a 1 1 LABELS k untagged"), "needs a hash tag");
    assert_eq!([router.ask("TS.ADD {a} 1 1 LABELS k x"), router.ask("TS.ADD {b} 1 1 LABELS k y")], ["1", "1"]);
    assert_eq!(cluster.ask(1, "TS.QUERYINDEX aggregation=SUM"), "{a}_SUM_10 {b}_SUM_10");
    assert_eq!(cluster.ask_all("TS.QUERYLABELS VALUES k"), ["x y", "x y"]);
    let mut reader = cluster.client(1);
    ask_ok(&mut reader, "ACL SETUSER reader on nopass +@all ~{b}");
    ask_ok(&mut reader, "AUTH reader any");
    assert_eq!(ask(&mut reader, "TS.QUERYLABELS VALUES k"), "y");
}
