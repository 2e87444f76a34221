//! The writes to series in a log of Redis give its result, or stop the move. The results are those of Redis 8.10.

use super::operator::*;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_storage::rdb::module::ModuleType;
use simurgh_tests::kit::{ask_ok, connect, start, tool};

/// A log without a snapshot, which any release may have written. A single file is that of Redis Stack 6.2.
fn of_any_redis(writes: &str) -> Files {
    let manifest = b"file appendonly.aof.1.incr.aof seq 1 type i\n".to_vec();
    [(MANIFEST.into(), manifest), (INCREMENT.into(), records(writes))].into()
}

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
        let mut moved = prepared("ours", &LOG_ON, &of_any_redis(&history));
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
        let mut server = prepared("ours", &LOG_ON, &of_any_redis(&history(aggregator, writes)));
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
fn only_the_time_that_redis_8_appends_to_an_increment_is_no_label() {
    let write = "TS.INCRBY s 5 LABELS room hall TIMESTAMP 70";
    let of_stack = one_file("appendonly.aof", &records(write));
    for (files, found) in [(of_any_redis(write), "s room hall 70 5"), (of_stack, "s room hall TIMESTAMP 70 70 5")] {
        assert_eq!(run(&started_on("ours", &LOG_ON, &files), "TS.MGET WITHLABELS FILTER room=hall"), found);
    }
}

/// The results are those of RedisTimeSeries 1.12.
#[test]
fn a_late_first_sample_of_redis_stack_counts_for_the_next_bucket_also_after_a_snapshot() {
    for (aggregator, bucket) in [("sum", "30 14"), ("twa", "30 5.121875")] {
        let writes = format!(
            "TS.ADD s 1 1\nTS.ADD s 28 2\nTS.CREATE d\nTS.CREATERULE s d AGGREGATION {aggregator} 10\nTS.ADD s 25 4"
        );
        let mut server = started_on("ours", &LOG_ON, &one_file("appendonly.aof", &records(&writes)));
        rewrite(&server);
        restart(&mut server);
        assert_eq!(run(&server, "TS.MADD s 35 8 s 45 8\nTS.RANGE d - +"), bucket);
    }
}

#[test]
fn the_mean_of_a_bucket_with_infinity_is_infinite() {
    let writes = history("avg", "TS.INCRBY s inf TIMESTAMP 10\nTS.MADD s 11 1 s 12 1 s 20 1");
    assert_eq!(run(&started_on("ours", &LOG_ON, &of_any_redis(&writes)), "TS.RANGE d - +"), "10 Infinity");
}

#[test]
fn samples_that_redis_may_bring_back_are_named() {
    // Three samples fill a chunk, so the one with the last lost sample has no other.
    let old =
        "TS.CREATE s RETENTION 50 UNCOMPRESSED CHUNK_SIZE 48\nTS.MADD s 101 1 s 102 1 s 103 1 s 150 1 s 190 1 s 200 1";
    let rule = "TS.CREATE r\nTS.CREATE d RETENTION 10\nTS.CREATERULE r d AGGREGATION sum 10\n\
                TS.MADD r 1 1 r 11 1 r 21 1 r 22 1 r 31 1";
    for (writes, key) in [
        (format!("{old}\nTS.ALTER s RETENTION 97"), "s"),
        (format!("{old}\nTS.ALTER s RETENTION 0"), "s"),
        (format!("{old}\nTS.DEL s 160 200"), "s"),
        (format!("{old}\nTS.DEL s 120 +"), "s"),
        (format!("{rule}\nTS.DEL r 20 29"), "d"),
    ] {
        let mut server = prepared("ours", &LOG_ON, &of_any_redis(&writes));
        assert_says(&refusal(&mut server), &[&format!("Redis may have brought back samples of {key} ")]);
    }
    for (writes, samples) in [
        (format!("{old}\nTS.ALTER s RETENTION 96"), "150 1 190 1 200 1"),
        (format!("{old}\nTS.DEL s 195 200"), "150 1 190 1"),
        (format!("{old}\nTS.DEL s - 160\nTS.ALTER s RETENTION 0"), "190 1 200 1"),
        (format!("{rule}\nTS.DEL r 22 22\nRENAME d s"), "10 1 20 1"),
        ("TS.ADD s 9000 1 RETENTION 50\nTS.ALTER s RETENTION 0".to_owned(), "9000 1"),
    ] {
        assert_eq!(run(&started_on("ours", &LOG_ON, &of_any_redis(&writes)), "TS.RANGE s - +"), samples, "{writes}");
    }
}

/// An empty series in version 4 of the stored form, after its type byte. `links` has its source, labels and rules.
fn old_series(name: u8, links: &[u8]) -> Vec<u8> {
    let id = ModuleType::new("TSDB-TYPE", 4).0.to_be_bytes();
    let settings = b"\x02\x00\x02\x30\x02\x02\x02\x00\x04\0\0\0\0\0\0\0\0\x02\x00\x02\x00";
    [&[0x81], &id[..], &[5, 1, name], settings, links, b"\x02\x00\x00"].concat()
}

/// RedisTimeSeries 1.12 drops the rule of such a payload, and keeps that of a snapshot.
#[test]
fn an_old_series_loses_its_rule_in_restore_and_keeps_it_in_an_import() {
    let sum_of_ten = b"\x05\x01d\x02\x0a\x02\x03\x02\x00\x04\0\0\0\0\0\0\0\0\x02\x01";
    let source = old_series(b's', &[b"\x02\x00\x02\x00\x02\x01", &sum_of_ten[..]].concat());
    let destination = old_series(b'd', b"\x02\x01\x05\x01s\x02\x00\x02\x00");
    let buckets = "TS.MADD s 1 2 s 11 3\nTS.RANGE d - +";

    let restored = start(&[]);
    for (key, value) in [(b"s", &source), (b"d", &destination)] {
        let summed = [&[7], &value[..], &[9, 0]].concat();
        let payload = [&summed[..], &crc64(0, &summed).to_le_bytes()].concat();
        ask_ok(&mut connect(&restored), &[&b"RESTORE"[..], key, b"0", &payload]);
    }
    assert_eq!(run(&restored, buckets), "");

    let imported = start(&[]);
    let snapshot = [&b"REDIS0009\x07\x01s"[..], &source, b"\x07\x01d", &destination, b"\xff", &[0; 8]].concat();
    put(&imported, &one_file("old.rdb", &snapshot));
    tool(&["import", &at(&imported, "old.rdb"), &imported.address.to_string()]);
    assert_eq!(run(&imported, buckets), "0 2");
}

#[test]
fn a_key_that_redis_takes_for_an_option_is_named() {
    let mut server = prepared("ours", &LOG_ON, &of_any_redis("TS.ADD retention 5 1"));
    assert_says(&refusal(&mut server), &["may have taken this key for an option"]);
}
