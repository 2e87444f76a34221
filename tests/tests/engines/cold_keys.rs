//! Commands on keys that are not in memory.

use super::kit::{assert_filled, checkpoint, cool, fill, for_each, restart, start_engine, write_every_type};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info, info_number, read, send, wait_for_info, wait_until};
use simurgh_tests::resp::RespValue;
use std::collections::BTreeSet;

#[test]
#[ignore = "needs the release build"]
fn data_beyond_maxmemory_is_kept_and_comes_back_cold() {
    let (mut server, mut client) = start_engine(&["--maxmemory", "24mb"]);
    fill(&mut client, 60_000, 1000);
    assert_filled(&mut client, 60_000, 1000);
    assert!(info_number(&mut client, "engine_resident_keys") < 25_000);
    assert_eq!([ask(&mut client, "DBSIZE"), info(&mut client, "evicted_keys")], ["60000", "0"]);
    checkpoint(&mut client);
    ask_ok(&mut client, "SET tail 1");
    client = restart(&mut server);
    assert_eq!([ask(&mut client, "DBSIZE"), info(&mut client, "engine_resident_keys")], ["60001", "1"]);
    assert_filled(&mut client, 60_000, 1000);
}

#[test]
#[ignore = "needs the release build"]
fn a_cold_key_costs_one_read_with_no_shard_held_and_a_repeat_none() {
    let (_server, mut client) = start_engine(&[]);
    // So many that every slot has one, and a miss must ask the engine.
    ask_ok(&mut client, "DEBUG POPULATE 300000");
    cool(&mut client);
    let stalls = info_number(&mut client, "engine_stalling_reads");
    for (command, reads) in
        [("GET key:1", 1), ("GET key:1", 0), ("GET missing", 1), ("GET missing", 0), ("SET missing 1", 0)]
    {
        let before = info_number(&mut client, "engine_cold_reads");
        ask_ok(&mut client, command);
        assert_eq!(info_number(&mut client, "engine_cold_reads") - before, reads, "{command}");
    }
    for command in ["MULTI", "APPEND key:2 x", "EXEC", "MGET key:3 key:4"] {
        ask_ok(&mut client, command);
    }
    assert_eq!(ask(&mut client, &["EVAL", "return redis.call('GET', KEYS[1])", "1", "key:5"]), "value:5");
    assert_eq!(info_number(&mut client, "engine_stalling_reads"), stalls);
    assert_eq!(ask(&mut client, &["EVAL", "return redis.call('GET', 'key:6')", "0"]), "value:6");
    assert_eq!(info_number(&mut client, "engine_stalling_reads"), stalls + 1);
}

#[test]
fn a_pipeline_of_resident_and_cold_keys_finds_and_counts_each_once() {
    let (_server, mut client) = start_engine(&[]);
    ask_ok(&mut client, "DEBUG POPULATE 100");
    cool(&mut client);
    for_each(&mut client, 50, |number| format!("GET key:{number}"));
    let before = info_number(&mut client, "engine_lookups");
    let requests = [
        ("GET key:1", "value:1"),
        ("LLEN key:2", "WRONGTYPE"),
        ("GET key:3", "value:3"),
        ("GET key:70", "value:70"),
        ("STRLEN key:4", "7"),
        ("APPEND key:80 x", "9"),
        ("GET key:80", "value:80x"),
    ];
    let replies = for_each(&mut client, requests.len(), |index| requests[index].0.to_owned());
    replies.iter().zip(requests).for_each(|(reply, (_, expected))| assert_has(reply, expected));
    assert_eq!(info_number(&mut client, "engine_lookups") - before, requests.len() as u64);
}

#[test]
fn scan_returns_each_key_that_stays_while_others_change() {
    let (server, mut client) = start_engine(&[]);
    fill(&mut client, 3000, 10);
    cool(&mut client);
    let (mut other, mut cursor, mut found, mut round) = (connect(&server), b"0".to_vec(), BTreeSet::new(), 0);
    while round == 0 || cursor != b"0" {
        let RespValue::Array(reply) = client.ask(&[b"SCAN", &cursor[..], b"COUNT", b"50"]).unwrap() else { panic!() };
        let [RespValue::Bulk(next), RespValue::Array(keys)] = &reply[..] else { panic!("{reply:?}") };
        assert!(std::str::from_utf8(next).unwrap().parse::<u64>().unwrap() < 1 << 53);
        found.extend(keys.iter().map(simurgh_tests::kit::text));
        (cursor, round) = (next.clone(), round + 1);
        for_each(&mut other, 10, |step| format!("APPEND key:{} x", (round * 10 + step) % 3000));
        for_each(&mut other, 10, |step| format!("SET new:{round}:{step} 1"));
        if round % 7 == 0 {
            cool(&mut other);
        }
    }
    assert_eq!((0..3000).find(|number| !found.contains(&format!("key:{number}"))), None);
    ask_ok(&mut client, "DEL key:7");
    assert_eq!(ask(&mut client, "KEYS key:7"), ask(&mut client, "KEYS nothing"));
}

#[test]
fn cold_keys_and_fields_expire_by_the_timer_with_their_events() {
    let (mut server, mut client) = start_engine(&["--notify-keyspace-events", "Exh"]);
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    for_each(&mut client, 2000, |number| format!("SET key:{number} 1 PX 1"));
    ask_ok(&mut client, "HSET fields stays 1");
    for command in ["HSETEX fields PX 3000 FIELDS 1 goes 1", "SET extended 1 PX 3000", "SET late 1 PX 3000"] {
        ask_ok(&mut client, command);
    }
    cool(&mut client);
    // A slow disk may have taken the three seconds. An import source still sees the key.
    ask_ok(&mut client, "CONFIG SET import-mode yes");
    ask_ok(&mut client, "CLIENT IMPORT-SOURCE ON");
    assert_eq!(ask(&mut client, "PERSIST extended"), "1");
    client = restart(&mut server);
    wait_until("the end of all expiring keys", || ask(&mut client, "DBSIZE") == "2");
    wait_for_info(&mut client, "expired_subkeys", "1");
    assert_eq!(info_number(&mut client, "expired_keys"), 2001);
    assert_eq!(ask(&mut client, "GET extended"), "1");

    let mut listener = connect(&server);
    ask_ok(&mut listener, "SUBSCRIBE __keyevent@0__:expired");
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    ask_ok(&mut client, "SET told 1 PX 1");
    cool(&mut client);
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 1");
    assert_has(&read(&mut listener), "told");
}

#[test]
fn dropping_changes_no_figure_and_fails_no_transaction() {
    let (server, mut client) = start_engine(&[]);
    write_every_type(&mut client);
    let figures = |client: &mut _| ["DEBUG DIGEST", "INFO keysizes", "DBSIZE"].map(|it| ask_ok(client, it));
    let (before, mut watcher) = (figures(&mut client), connect(&server));
    ask_ok(&mut watcher, "WATCH text wide");
    cool(&mut client);
    assert_eq!(figures(&mut client), before);
    assert_has(&info(&mut client, "db0"), "keys=8,expires=1,");
    ask_ok(&mut watcher, "MULTI");
    ask_ok(&mut watcher, "GET text");
    assert_has(&ask(&mut watcher, "EXEC"), "value");
}

#[test]
fn swapdb_serves_a_client_that_waits_for_a_cold_key() {
    let (server, mut client) = start_engine(&[]);
    ask_ok(&mut client, "RPUSH queue item");
    cool(&mut client);
    let mut waiter = connect(&server);
    ask_ok(&mut waiter, "SELECT 1");
    send(&mut waiter, "BLPOP queue 0");
    wait_for_info(&mut client, "blocked_clients", "1");
    ask_ok(&mut client, "SWAPDB 0 1");
    assert_has(&read(&mut waiter), "item");
}
