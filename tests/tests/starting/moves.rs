//! Moving in from Redis or Valkey and back again, and from older releases.

use super::operator::*;
use simurgh_tests::kit::{failing_tool, start_program, tool};
use simurgh_tests::server::{Server, repository};

const BEFORE: &str = include_str!("../../format-1/before.txt");
const AFTER: &str = include_str!("../../format-1/after.txt");
/// What Redis 6.2 does not have.
const NEWER: &str = include_str!("../../format-1/newer.txt");
const DEBUG: [&str; 2] = ["--enable-debug-command", "yes"];

/// The data, as every server tells it alike. DEBUG DIGEST differs between programs.
fn contents(server: &Server) -> Vec<String> {
    let reads = [
        "DBSIZE",
        "MGET text number expiring bits scripted",
        "LRANGE list 0 -1",
        "SORT numbers",
        "SORT words ALPHA",
        "ZRANGE scores 0 -1 WITHSCORES",
        "ZRANGE long-scores 0 -1 WITHSCORES",
        "HGETALL hash",
        "HGETALL long-hash",
        "XRANGE stream - +",
        "XPENDING stream readers",
        "PFCOUNT sketch absent",
        "SELECT 5\nGET elsewhere",
    ];
    let expires = ["TTL expiring", "TTL hash"].map(|line| (run(server, line) != "-1").to_string());
    reads.into_iter().map(|lines| run(server, lines)).chain(expires).collect()
}

fn stop(server: &mut Server, has_log: bool, is_killed: bool) {
    if !is_killed {
        return assert!(server.terminate().unwrap().success());
    }
    if !has_log {
        run(server, "SAVE");
    }
    server.kill();
}

/// Both servers write and then stop in the same way. A server that never moved has the expected data.
fn move_there_and_back(oracle: &str, has_log: bool, is_killed: bool) {
    let case = format!("{oracle}, appendonly {has_log}, killed {is_killed}");
    let ours =
        [&if has_log { LOG_ON } else { LOG_OFF }, &["--appendfsync", "always", "--save", "3600", "1"][..], &DEBUG]
            .concat();
    let is_old = oracle == "redis-6.2";
    let theirs = if is_old { &ours[..ours.len() - DEBUG.len()] } else { &ours };
    let (mut first, unmoved) = (start_program(oracle, theirs), start_program(oracle, theirs));
    run(&first, BEFORE);
    if has_log {
        rewrite(&first);
    }
    run(&first, AFTER);
    let expected = contents(&first);
    stop(&mut first, has_log, is_killed);

    let mut server = started_on("ours", &ours, &files_in(first.folder()));
    assert_eq!(contents(&server), expected, "there: {case}");
    run(&server, AFTER);
    stop(&mut server, has_log, is_killed);

    let files = if is_old { for_redis_6(&server, has_log) } else { files_in(server.folder()) };
    for lines in [BEFORE, AFTER, AFTER] {
        run(&unmoved, lines);
    }
    let back = started_on(oracle, theirs, &files);
    assert_eq!(contents(&back), contents(&unmoved), "back: {case}");
    assert_eq!(run(&back, "DEBUG DIGEST"), run(&unmoved, "DEBUG DIGEST"), "back: {case}");
}

fn for_redis_6(server: &Server, has_log: bool) -> Files {
    let (source, target) = if has_log { ("appendonlydir", "appendonly.aof") } else { ("dump.rdb", "dump.rdb") };
    tool(&["convert", "--rdb-version", "9", &at(server, source), &at(server, "old")]);
    one_file(target, &std::fs::read(at(server, "old")).unwrap())
}

#[test]
#[ignore = "needs the oracles"]
fn twenty_moves_there_and_back_end_with_equal_digests() {
    for oracle in ["redis-6.2", "redis-7.0", "redis-8.2", "redis-8.8", "valkey-9.1"] {
        for (has_log, is_killed) in [(false, false), (false, true), (true, false), (true, true)] {
            move_there_and_back(oracle, has_log, is_killed);
        }
    }
}

#[test]
fn what_redis_6_cannot_hold_is_refused() {
    let server = start_program("ours", &LOG_OFF);
    for (lines, advice) in [(NEWER, "FUNCTION FLUSH"), ("FUNCTION FLUSH", "HPERSIST")] {
        run(&server, lines);
        run(&server, "SAVE");
        assert_says(
            &failing_tool(&["convert", "--rdb-version", "9", &at(&server, "dump.rdb"), &at(&server, "old")]),
            &[advice],
        );
        assert!(!server.folder().join("old").exists());
    }
}

#[test]
#[ignore = "needs the oracles"]
fn data_of_format_1_opens_whole() {
    assert_stored_folders_open_whole("tests/format-1");
}

#[test]
#[ignore = "needs the oracles"]
fn data_of_format_2_opens_whole() {
    assert_stored_folders_open_whole("tests/format-2");
}

fn assert_stored_folders_open_whole(format: &str) {
    for name in ["stopped", "killed", "commands", "snapshot"] {
        let redis = start_program("redis-8.2", &[]);
        for lines in [BEFORE, NEWER, AFTER] {
            run(&redis, lines);
        }
        let mut server = started_on("ours", &[], &files_in(&repository().join(format).join(name)));
        for _ in 0..2 {
            assert_eq!(contents(&server), contents(&redis), "{name}");
            for lines in ["FCALL one 0", "HPEXPIRETIME fields FIELDS 2 a b", "PEXPIRETIME expiring", AFTER] {
                assert_eq!(run(&server, lines), run(&redis, lines), "{name}");
            }
            restart(&mut server);
        }
        assert!(!server.has_logged("skipped") && !server.has_logged("was cut"), "{}", server.log());
    }
}
