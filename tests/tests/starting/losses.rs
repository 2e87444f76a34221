//! A move is whole, or refused with the names of what it would lose. `tests/src/bin/moves` does the same with random histories.

use super::operator::*;
use simurgh_tests::kit::{connect, failing_tool, start, start_program, tool, wait_for_reply};
use simurgh_tests::server::free_address;

const FAILING: &str = "SET a text\nINCR a\nSET b 2";
const LOSS: &str = "the write INCR 'a' in database 0 fails here";

#[test]
fn a_failing_write_stops_the_start_until_it_is_accepted_once() {
    let files = one_file("appendonly.aof", &records(FAILING));
    let mut server = prepared("ours", &["--skip-missing-types", "yes"], &files);
    assert_says(&refusal(&mut server), &[LOSS, "accept-loss yes"]);
    server.options = vec!["--accept-loss".into(), "yes".into()];
    server.launch().unwrap();
    server.options.clear();
    restart(&mut server);
    assert_eq!(run(&server, "MGET a b"), "text 2");
}

#[test]
fn what_another_server_has_appended_to_our_log_is_a_new_move() {
    let mut server = start(&LOG_ON);
    run(&server, "SET own 1");
    server.terminate().unwrap();
    let path = at(&server, INCREMENT);
    std::fs::write(&path, [std::fs::read(&path).unwrap(), records(FAILING)].concat()).unwrap();
    assert_says(&refusal(&mut server), &[LOSS]);
}

#[test]
fn each_tool_names_a_failing_write_and_writes_nothing_unless_that_is_accepted() {
    let log = [&b"REDIS0009\xfe\0\0\x01c\x013\xff\0\0\0\0\0\0\0\0"[..], &records(FAILING)].concat();
    let source = prepared("ours", &[], &one_file("appendonly.aof", &log));
    let target = start(&[]);
    let file = at(&source, "appendonly.aof");
    for (name, to) in
        [("convert", at(&source, "made")), ("seed", at(&source, "seeded")), ("import", target.address.to_string())]
    {
        assert_says(&failing_tool(&[name, &file, &to]), &[LOSS, "--accept-loss"]);
        assert_eq!(run(&target, "DBSIZE"), "0");
        assert_says(&tool(&[name, &file, &to, "--accept-loss"]), &[LOSS]);
    }
    assert_eq!(run(&target, "MGET a b c"), "text 2 3");
}

#[test]
#[ignore = "needs the oracles"]
fn an_index_that_redis_drops_with_another_database_does_not_stay_in_silence() {
    let mut redis = start_program("redis-stack", &["--appendonly", "yes", "--repl-diskless-sync-delay", "0"]);
    run(&redis, "FT.CREATE old SCHEMA a TAG");
    let replica = start(&["--replicaof", "127.0.0.1", &redis.address.port().to_string()]);
    wait_for_reply(&mut connect(&replica), "FT._LIST", "old");
    assert_eq!(run(&redis, "SELECT 1\nFLUSHDB\nSELECT 0\nSET end 1\nFT._LIST"), "");
    wait_for_reply(&mut connect(&replica), "GET end", "1");
    assert_eq!(run(&replica, "FT._LIST"), "");
    redis.terminate().unwrap();
    let mut server = prepared("ours", &LOG_ON, &files_in(redis.folder()));
    assert_says(&refusal(&mut server), &["the index old outlasts a FLUSHDB of database 1"]);
}

#[test]
fn a_rule_whose_series_would_be_separated_is_named() {
    let source = start(&LOG_OFF);
    run(&source, "TS.CREATE a\nTS.CREATE b\nTS.CREATERULE a b AGGREGATION sum 10\nSAVE");
    let rule = "the rule from 'a' to 'b' in database 0 ends";
    let target = start(&[]);
    let import = ["import", &at(&source, "dump.rdb"), &target.address.to_string(), "--pattern", "a"];
    assert_says(&failing_tool(&import), &[rule, "--pattern"]);
    run(&target, "TS.CREATE b");
    assert_says(&failing_tool(&import[..3]), &[rule, "keeps one of the two keys"]);

    let mut node = prepared("ours", &LOG_ON, &files_in(source.folder()));
    let bus = free_address().unwrap().port().to_string();
    node.options.extend(["--cluster-enabled", "yes", "--group-port", &bus].map(String::from));
    assert_says(&refusal(&mut node), &[rule, "different slots"]);
}
