//! Time series with rules and labels: on several shards, on replicas, in replay, and between this server and Redis.

use super::group::Peer;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, connect_resp3, info, read, run_background_job, wait_for_reply,
};
use simurgh_tests::resp::RespValue;
use std::ops::Range;

const REDIS: &str = "redis-stack";
const AGGREGATORS: [&str; 13] =
    ["min", "max", "sum", "avg", "count", "first", "last", "range", "std.p", "std.s", "var.p", "var.s", "twa"];
const SHARDS: &str = "--threads 2";

/// A compressed series with one rule for each aggregator, and an uncompressed one.
fn create(peer: &mut Peer) {
    ask_ok(&mut peer.client, "TS.CREATE raw CHUNK_SIZE 64 DUPLICATE_POLICY LAST LABELS set all");
    ask_ok(&mut peer.client, "TS.CREATE plain CHUNK_SIZE 64 ENCODING UNCOMPRESSED RETENTION 500 LABELS set all");
    for name in AGGREGATORS {
        ask_ok(&mut peer.client, &format!("TS.CREATE {name} LABELS set all"));
        ask_ok(&mut peer.client, &format!("TS.CREATERULE raw {name} AGGREGATION {name} 100 3"));
    }
}

/// Every fifth sample is followed by a late one.
fn write(peer: &mut Peer, numbers: Range<u64>) {
    for number in numbers {
        let (time, value) = (1000 + number * 17, (number * 37 % 101) as f64 / 4.0);
        ask_ok(&mut peer.client, &format!("TS.MADD raw {time} {value} plain {time} {value}"));
        if number % 5 == 4 {
            ask_ok(&mut peer.client, &format!("TS.ADD raw {} {number}", time - 60));
        }
    }
}

fn samples(peer: &mut Peer) -> String {
    ask_ok(&mut peer.client, "TS.MRANGE - + LATEST WITHLABELS FILTER set=all")
}

#[test]
#[ignore = "needs the oracles"]
fn series_travel_in_a_snapshot_with_their_open_buckets() {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut source, mut target) = (Peer::of(from, ""), Peer::of(to, ""));
        create(&mut source);
        write(&mut source, 0..62);
        assert_eq!(source.ask("SAVE"), "OK");
        target.server.kill();
        std::fs::copy(source.server.folder().join("dump.rdb"), target.server.folder().join("dump.rdb")).unwrap();
        target.launch();
        write(&mut source, 62..90);
        write(&mut target, 62..90);
        assert_eq!(samples(&mut source), samples(&mut target), "from {from}");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn series_travel_by_restore_without_their_rules() {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut source, mut target) = (Peer::of(from, ""), Peer::of(to, ""));
        create(&mut source);
        write(&mut source, 0..60);
        for key in ["raw", "plain", "sum"] {
            let RespValue::Bulk(payload) = source.client.ask(&["DUMP", key]).unwrap() else { panic!("no {key}") };
            ask_ok(&mut target.client, &[b"RESTORE", key.as_bytes(), b"0", &payload]);
        }
        let sums = source.ask("TS.RANGE sum - +");
        write(&mut source, 60..80);
        write(&mut target, 60..80);
        for read in ["TS.RANGE raw - +", "TS.RANGE plain - +"] {
            assert_eq!(source.ask(read), target.ask(read), "from {from}");
        }
        assert_eq!([target.ask("TS.RANGE sum - +"), target.ask("TS.QUERYINDEX set=all")], [&sums, "plain raw sum"]);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn series_travel_in_a_full_sync_and_in_the_stream() {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut primary, mut replica) = (Peer::of(from, ""), Peer::of(to, ""));
        create(&mut primary);
        write(&mut primary, 0..42);
        replica.follow(primary.port());
        replica.catch_up(&mut primary);
        for request in ["RENAME sum total", "DEL max", "TS.ADD now * 1 LABELS set all", "TS.DEL plain 1300 1400"] {
            ask_ok(&mut primary.client, request);
        }
        write(&mut primary, 42..70);
        replica.catch_up(&mut primary);
        assert_eq!(samples(&mut primary), samples(&mut replica), "from {from}");
    }
}

#[test]
fn a_replica_and_a_replay_follow_rules_under_other_defaults() {
    for preamble in ["yes", "no"] {
        let mut primary = Peer::ours(&format!("{SHARDS} --appendonly yes --aof-use-rdb-preamble {preamble}"));
        create(&mut primary);
        write(&mut primary, 0..22);
        let mut replica = primary.replica("--ts-retention-policy 1");
        run_background_job(&mut primary.client, "BGREWRITEAOF");
        ask_ok(
            &mut primary.client,
            "CONFIG SET ts-duplicate-policy sum ts-encoding uncompressed ts-chunk-size-bytes 48",
        );
        let changes = "TS.ADD new 1 1,TS.ADD new 1 2,TS.INCRBY clock 1,RENAME sum total,SET min text,PEXPIRE max 1,\
            TS.DEL raw 1150 1320,DEBUG SLEEP 0.005";
        changes.split(',').for_each(|request| _ = ask_ok(&mut primary.client, request));
        write(&mut primary, 22..40);
        for request in ["RENAME raw source", "TS.ADD source 9000 1", "TS.DEL source 9000 +", "DEBUG AUDIT"] {
            ask_ok(&mut primary.client, request);
        }
        replica.assert_copy_of(&mut primary);
        assert!(primary.server.terminate().unwrap().success());
        primary.launch();
        assert_eq!(primary.ask("DEBUG DIGEST"), replica.ask("DEBUG DIGEST"));
        assert_eq!(primary.ask("TS.GET new"), "1 3");
        assert_eq!(
            primary.ask("TS.RANGE total - + LATEST"),
            primary.ask("TS.RANGE source - + ALIGN 3 AGGREGATION sum 100")
        );
    }
}

#[test]
fn transactions_scripts_watches_and_caches_see_the_destinations() {
    let mut peer = Peer::ours(&format!("{SHARDS} --notify-keyspace-events Kd"));
    create(&mut peer);
    let (mut watcher, mut cache, mut events) =
        (connect(&peer.server), connect_resp3(&peer.server), connect(&peer.server));
    ask_ok(&mut events, "SUBSCRIBE __keyspace@0__:sum");
    ask_ok(&mut peer.client, "TS.ADD raw 10 1");
    for request in ["CLIENT TRACKING ON", "TS.GET sum"] {
        ask_ok(&mut cache, request);
    }
    ask_ok(&mut watcher, "WATCH sum");
    for request in ["MULTI", "TS.ADD raw 110 2", "TS.ADD raw 210 3", "EXEC"] {
        ask_ok(&mut peer.client, request);
    }
    assert_eq!([ask(&mut watcher, "MULTI"), ask(&mut watcher, "PING")], ["OK", "QUEUED"]);
    assert!(!ask(&mut watcher, "EXEC").contains("PONG"));
    assert_eq!([read(&mut cache), read(&mut events)], ["invalidate sum", "message __keyspace@0__:sum ts.add:dest"]);

    let script = "redis.call('TS.ADD', KEYS[1], ARGV[1], 4) return redis.call('TS.ADD', KEYS[1], ARGV[1] + 100, 5)";
    for time in ["220", "420"] {
        ask_ok(&mut peer.client, &["EVAL", script, "1", "raw", time]);
    }
    assert_eq!(peer.ask("TS.RANGE sum - +"), "3 1 103 2 203 7 303 5 403 4");
}

#[test]
fn a_query_by_labels_sees_its_database_and_only_what_the_user_may_read() {
    let mut peer = Peer::ours(SHARDS);
    let requests = "TS.ADD a:1 1 1 LABELS k v,TS.ADD b:1 1 2 LABELS k v only b,TS.ADD gone 1 3 LABELS k v,COPY a:1 a:2 DB 1,\
        TS.ADD text 1 1 LABELS k v,SET text x,DEBUG SET-ACTIVE-EXPIRE 0,PEXPIRE gone 1,ACL SETUSER b on nopass ~b:* +@timeseries";
    requests.split(',').for_each(|request| _ = ask_ok(&mut peer.client, request));
    wait_for_reply(&mut peer.client, "TS.MRANGE - + FILTER k=v GROUPBY k REDUCE sum", "k=v  1 3");
    assert_eq!(peer.ask("TS.QUERYINDEX k=v"), "a:1 b:1");

    let mut restricted = connect(&peer.server);
    ask_ok(&mut restricted, "AUTH b x");
    assert_has(&ask(&mut restricted, "TS.MGET FILTER k=v"), "NOPERM");
    assert_eq!(ask(&mut restricted, "TS.QUERYINDEX only=b"), "b:1");
    ask_ok(&mut peer.client, "TS.CREATE a:3 LABELS secret x");
    assert_eq!(ask(&mut restricted, "TS.QUERYLABELS LABELS"), "k only");

    ask_ok(&mut peer.client, "SWAPDB 0 1");
    ask_ok(&mut peer.client, "TS.ALTER a:2 LABELS k w");
    assert_eq!(
        [peer.ask("TS.QUERYINDEX k=v"), peer.ask("TS.QUERYINDEX k=w"), peer.ask("DEBUG AUDIT")],
        ["", "a:2", "OK"]
    );
}

#[test]
fn a_long_query_by_labels_is_computed_by_a_worker_and_is_bounded() {
    let mut peer = Peer::ours(SHARDS);
    for request in ["TS.ADD far 0 1 LABELS k v", "TS.ADD far 9000000000000 2"] {
        ask_ok(&mut peer.client, request);
    }
    let long = "TS.MRANGE 0 49999 AGGREGATION count 1 EMPTY FILTER k=v";
    let found = peer.ask(long);
    assert!(found.ends_with(" 49999 0"));
    assert_eq!(info(&mut peer.client, "long_commands"), "1");
    assert_eq!([peer.ask("MULTI"), peer.ask(long)], ["OK", "QUEUED"]);
    assert!(peer.ask("EXEC") == found);
    assert_has(&peer.ask("TS.MRANGE - + AGGREGATION count 1 EMPTY FILTER k=v"), "more than 1000000 empty buckets");
}
