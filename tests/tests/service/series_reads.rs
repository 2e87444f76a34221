//! The reads of time series that Redis 8.10 has added, and the memory of a grouped range.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info, peak_megabytes, read, send, start, wait_for_info};

/// Recorded from RedisTimeSeries 8.10.0, which is not among the oracles.
const REPLIES: &[(&str, &str)] = &[
    ("TS.ADD a 1 4 LABELS room hall unit c", "1"),
    ("TS.ADD b 5 1 LABELS room attic", "5"),
    ("TS.MADD a 5 2 a 12 nan a 25 3 b 30 8", "5 12 25 30"),
    ("TS.NRANGE 2 a b - +", "1 4 NaN 5 2 1 12 NaN NaN 25 3 NaN 30 NaN 8"),
    ("TS.NREVRANGE 3 b a b - 29 COUNT 3", "25 NaN 3 NaN 12 NaN NaN NaN 5 1 2 1"),
    ("TS.NRANGE 2 a b - + FILTER_BY_VALUE 2 3", "5 2 NaN 25 3 NaN"),
    ("TS.NRANGE 2 a b - + AGGREGATION min,max sum 10 EMPTY", "0 2 4 1 10 NaN NaN 0 20 3 3 0 30 NaN NaN 8"),
    (
        "TS.NRANGE 2 a b - + AGGREGATION min 10",
        "ERR TSDB: the number of AGGREGATION arguments must be equal to numkeys",
    ),
    ("TS.NRANGE 0 a - +", "ERR TSDB: numkeys must be a positive integer"),
    ("TS.NRANGE 2 a - +", "ERR wrong number of arguments for 'ts.nrange' command"),
    ("TS.NRANGE 2 a missing - +", "ERR TSDB: the key does not exist"),
    ("TS.RANGE a - + AGGREGATION countNaN 10", "10 1"),
    ("TS.READ a 2 MAX_COUNT 2", "5 2 12 NaN"),
    ("TS.READ a +", "25 3"),
    ("TS.READ a $", ""),
    ("TS.READ missing -", ""),
    ("TS.READ b - BLOCK 1 3", "5 1 30 8"),
    ("TS.READ missing - BLOCK 1 1", ""),
    ("TS.READ a 0 BLOCK 1 3 MAX_COUNT 2", "TSDB: BLOCK min_count must be <= MAX_COUNT"),
    ("TS.READ a -1", "TSDB: invalid timestamp"),
    ("TS.QUERYLABELS LABELS", "room unit"),
    ("TS.QUERYLABELS VALUES room", "attic hall"),
    ("TS.QUERYLABELS VALUES room FILTER unit=c", "hall"),
    ("TS.QUERYLABELS LABELS FILTER", "ERR TSDB: FILTER given with no filter expressions"),
    ("TS.MRANGE 26 + WITHLABELS EXCLUDEEMPTY FILTER room=(hall,attic)", "b room attic 30 8"),
];

#[test]
fn replies_are_those_of_redis_8_10() {
    let server = start(&["--threads", "2"]);
    let mut client = connect(&server);
    for (request, reply) in REPLIES {
        assert_eq!(ask(&mut client, *request), *reply, "{request}");
    }
}

#[test]
fn a_read_waits_for_enough_samples_and_takes_none_from_others() {
    let server = start(&["--threads", "2", "--ts-compaction-policy", "sum:10m:0"]);
    let [mut writer, mut one, mut two, mut sums] = std::array::from_fn(|_| connect(&server));
    ask_ok(&mut writer, "TS.ADD k 1 5");
    send(&mut one, "TS.READ k $ BLOCK 0 1");
    send(&mut two, "TS.READ k $ BLOCK 0 2");
    send(&mut sums, "TS.READ k_SUM_10 - BLOCK 0 1");
    wait_for_info(&mut writer, "blocked_clients", "3");
    ask_ok(&mut writer, "TS.ADD k 2 6");
    ask_ok(&mut writer, "TS.ADD k 10 7");
    assert_eq!([read(&mut one), read(&mut two), read(&mut sums)], ["2 6", "2 6 10 7", "0 11"]);
    assert_has(
        &ask(&mut writer, &["EVAL", "return redis.call('TS.READ', 'k', '$', 'BLOCK', 0, 1)", "0"]),
        "not allowed",
    );
}

#[test]
fn a_read_waits_for_a_missing_key_but_ends_with_its_removal() {
    let server = start(&[]);
    let [mut writer, mut reader] = std::array::from_fn(|_| connect(&server));
    for removal in ["DEL k", "FLUSHALL", "PEXPIRE k 1", "RENAME k other"] {
        send(&mut reader, "TS.READ k - BLOCK 0 2");
        wait_for_info(&mut writer, "blocked_clients", "1");
        assert_eq!(ask(&mut writer, "TS.READ k - BLOCK 1 1"), "");
        ask_ok(&mut writer, "TS.ADD k 1 1");
        assert_eq!(info(&mut writer, "blocked_clients"), "1");
        ask_ok(&mut writer, removal);
        assert_eq!(read(&mut reader), "", "{removal}");
    }
}

#[test]
#[ignore = "needs the release build"]
fn a_grouped_range_takes_memory_by_its_reply() {
    let server = start(&["--appendonly", "no"]);
    let mut client = connect(&server);
    let fill = "for time = 1, 20000 do redis.call('TS.ADD', 's', time, 1, 'LABELS', 'k', 'v') end \
        for copy = 2, 510 do redis.call('COPY', 's', copy) end";
    ask_ok(&mut client, &["EVAL", fill, "0"]);
    let before = peak_megabytes(&mut client);
    assert!(ask_ok(&mut client, "TS.MRANGE - + FILTER k=v GROUPBY k REDUCE sum").ends_with(" 20000 510"));
    assert!(peak_megabytes(&mut client) < before + 30);
}
