//! Full syncs and streams, to and from a node with an engine.

use super::kit::{assert_filled, checkpoint, cool, fill, follow, restart, start_engine, write_every_type};
use simurgh_tests::kit::{ask, ask_ok, connect, info_number, start_program, wait_for_reply};

#[test]
#[ignore = "needs the oracles"]
fn a_replica_takes_more_than_its_memory_from_redis_and_passes_it_on_to_another() {
    let quick = ["--repl-diskless-sync-delay", "0"];
    let (primary, last) = (start_program("redis-8.2", &quick), start_program("redis-8.2", &[]));
    let (mut middle, mut client) = start_engine(&[&quick[..], &["--maxmemory", "24mb"]].concat());
    let (mut source, mut end) = (connect(&primary), connect(&last));
    write_every_type(&mut source);
    fill(&mut source, 40_000, 1000);
    ask_ok(&mut client, "SET old 1");
    cool(&mut client);
    follow(&mut client, &primary);
    assert!(info_number(&mut client, "engine_resident_keys") < 20_000);
    cool(&mut client);
    follow(&mut end, &middle);
    for command in ["HSET wide field:1 changed", "DEL key:39999", "APPEND text s"] {
        ask_ok(&mut source, command);
    }
    wait_for_reply(&mut end, "GET text", "values");
    assert_filled(&mut end, 39_999, 1000);
    checkpoint(&mut client);
    client = restart(&mut middle);
    for command in ["DBSIZE", "EXISTS old", "HGET wide field:1", "HLEN wide", "GET text", "PEXPIRETIME text"] {
        let expected = ask(&mut source, command);
        assert_eq!([ask(&mut client, command), ask(&mut end, command)], [expected.clone(), expected], "{command}");
    }
}
