//! The directives `ts-*`: our records do not depend on them, and those of Redis do.

use super::group::Peer;
use simurgh_tests::kit::{ask_ok, run_background_job};
use simurgh_tests::resp::RespValue;

const POLICY: &str = "sum:10m:0;std.p:1s:1h:5m";

fn write(peer: &mut Peer, requests: &str) {
    requests.split(',').for_each(|request| _ = ask_ok(&mut peer.client, request));
}

#[test]
fn a_compaction_policy_reaches_replicas_and_replays_that_have_another() {
    let other = "--threads 2 --appendonly yes --ts-compaction-policy max:1s:0";
    let mut primary = Peer::ours(other);
    let mut replica = primary.replica(other);
    ask_ok(&mut primary.client, &["CONFIG", "SET", "ts-compaction-policy", ""]);
    write(&mut primary, &format!("TS.ADD plain 1 1,CONFIG SET ts-compaction-policy {POLICY},TS.CREATE created"));
    write(&mut primary, "SET a_STD.P_1000_5 taken,TS.ADD a 1 2 LABELS k v,MULTI,TS.INCRBY b 3 TIMESTAMP 1,EXEC");
    ask_ok(&mut primary.client, &["EVAL", "return redis.call('TS.ADD', KEYS[1], 1, 4)", "1", "c"]);
    write(&mut primary, "TS.MADD a 10 0 b 10 0 c 10 0,DEBUG AUDIT");
    assert_eq!(primary.ask("TS.NRANGE 3 a_SUM_10 b_SUM_10 c_SUM_10 - + LATEST"), "0 2 3 4 10 0 0 0");
    assert_eq!(primary.ask("TS.QUERYINDEX k=v aggregation=SUM time_bucket=10"), "a_SUM_10");
    assert_eq!([primary.ask("GET a_STD.P_1000_5"), primary.ask("DBSIZE")], ["taken", "11"]);
    replica.assert_copy_of(&mut primary);
    assert!(primary.server.terminate().unwrap().success());
    primary.launch();
    assert_eq!(primary.ask("DEBUG DIGEST"), replica.ask("DEBUG DIGEST"));
}

/// Redis records the client's command, which is then replayed with the module's arguments.
#[test]
fn the_log_of_redis_is_replayed_with_the_arguments_of_its_module() {
    let mut peer = Peer::ours(&format!(
        "--appendonly yes --loadmodule redistimeseries.so COMPACTION_POLICY {POLICY} DUPLICATE_POLICY SUM"
    ));
    peer.server.kill();
    let record = |time| format!("*4\r\n$6\r\nTS.ADD\r\n$1\r\nt\r\n$2\r\n{time}\r\n$1\r\n4\r\n");
    std::fs::remove_dir_all(peer.server.folder().join("appendonlydir")).unwrap();
    std::fs::write(peer.server.folder().join("appendonly.aof"), [11, 11, 21].map(record).concat()).unwrap();
    peer.launch();
    assert_eq!(peer.ask("TS.RANGE t_SUM_10 - +"), "10 8");
}

#[test]
#[ignore = "needs the oracles"]
fn a_series_without_a_duplicate_policy_gets_that_of_the_node_where_it_arrives() {
    let mut redis = Peer::of("redis-stack", "");
    write(&mut redis, "TS.ADD saved 1 1");
    run_background_job(&mut redis.client, "BGSAVE");
    let mut primary = Peer::ours("--ts-duplicate-policy sum");
    primary.server.kill();
    std::fs::copy(redis.server.folder().join("dump.rdb"), primary.server.folder().join("dump.rdb")).unwrap();
    primary.launch();
    let mut replica = primary.replica("");
    let RespValue::Bulk(payload) = redis.client.ask(&["DUMP", "saved"]).unwrap() else { panic!("no payload") };
    ask_ok(&mut primary.client, &[&b"RESTORE"[..], b"restored", b"0", &payload]);
    write(&mut primary, "TS.ADD saved 1 2,TS.ADD restored 1 3");
    replica.assert_copy_of(&mut primary);
    assert_eq!(replica.ask("TS.NRANGE 2 saved restored - +"), "1 3 4");
}
