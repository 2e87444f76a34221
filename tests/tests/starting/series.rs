//! The writes to series in a log of Redis give its result, or stop the move. The results are those of Redis 8.10.

use super::operator::*;
use simurgh_tests::kit::start;

/// The source has a sample from before its rule.
fn history(aggregator: &str, writes: &str) -> String {
    format!("TS.ADD s 5 2\nTS.CREATE d\nTS.CREATERULE s d AGGREGATION {aggregator} 10\n{writes}")
}

#[test]
fn a_rule_gives_the_result_of_the_server_that_has_written_the_log() {
    for (aggregator, writes, of_redis, own) in [
        ("countNaN", "TS.MADD s 41 1 s 51 nan s 61 1", "50 1", "40 0 50 1"),
        ("sum", "TS.ADD s 10 7\nTS.DEL s 9 9\nTS.ADD s 26 3", "0 2 10 7", "10 7"),
        ("sum", "TS.ADD d 30 7\nTS.MADD s 10 1 s 11 2\nTS.DEL s 11 40", "30 7", ""),
    ] {
        let history = history(aggregator, writes);
        let mut moved = prepared("ours", &LOG_ON, &one_file("appendonly.aof", &records(&history)));
        moved.launch().unwrap();
        let native = start(&LOG_ON);
        run(&native, &history);
        for (mut server, buckets) in [(moved, of_redis), (native, own)] {
            assert_eq!(run(&server, "TS.RANGE d - +"), buckets, "{history}");
            restart(&mut server);
            assert_eq!(run(&server, "TS.RANGE d - +"), buckets, "{history}");
        }
    }
}

#[test]
fn a_bucket_in_doubt_is_named_and_its_source_stays_whole() {
    for (aggregator, writes, samples) in [
        ("min", "TS.ADD s 3 1", "3 1 5 2"),
        ("sum", "TS.MADD s 11 1 s 21 1\nTS.DEL s 20 30", "5 2 11 1"),
        ("twa", "TS.ADD s 13 1\nTS.DEL s 8 11", "5 2 13 1"),
        ("twa", "TS.MADD s 6 1 s 12 nan s 25 3", "5 2 6 1 12 NaN 25 3"),
        ("min", "TS.ADD s 6 1\nTS.DEL s 0 9\nTS.ADD s 11 nan", "11 NaN"),
        ("avg", "TS.ADD s 7 nan\nTS.ADD s 11 1\nTS.ADD s 6 1", "5 2 6 1 7 NaN 11 1"),
    ] {
        let mut server = prepared("ours", &LOG_ON, &one_file("appendonly.aof", &records(&history(aggregator, writes))));
        assert_says(&refusal(&mut server), &["Redis may have computed other buckets for d"]);
        server.options.extend(["--accept-loss", "yes"].map(String::from));
        server.launch().unwrap();
        assert_eq!(run(&server, "TS.RANGE s - +"), samples);
    }
}

#[test]
fn an_increment_of_redis_stack_without_its_time_is_named() {
    let mut server = prepared("ours", &LOG_ON, &one_file("appendonly.aof", &records("TS.INCRBY s 5\nTS.DECRBY s 2")));
    assert_says(&refusal(&mut server), &["TS.INCRBY 's'", "TS.DECRBY 's'", "has not recorded the time"]);
    server.options.extend(["--accept-loss", "yes"].map(String::from));
    server.launch().unwrap();
    assert!(run(&server, "TS.GET s").ends_with(" 3"));
}

#[test]
fn the_time_that_redis_8_appends_to_an_increment_is_no_label() {
    let log = records("TS.INCRBY s 5 LABELS room hall TIMESTAMP 70");
    let mut server = prepared("ours", &LOG_ON, &one_file("appendonly.aof", &log));
    server.launch().unwrap();
    assert_eq!(run(&server, "TS.MGET WITHLABELS FILTER room=hall"), "s room hall 70 5");
}
