//! Commands that only overwrite their keys read nothing first, and all counts stay exact.

use super::kit::{assert_filled, checkpoint, cool, fill, for_each, restart, start_engine};
use simurgh_tests::kit::{ask, ask_ok, info, info_number};

#[test]
fn counts_are_exact_at_once_after_cold_keys_of_any_type_were_overwritten() {
    let (mut server, mut client) = start_engine(&[]);
    fill(&mut client, 300, 600);
    for_each(&mut client, 2000, |number| format!("RPUSH list {number:0>50}"));
    ask_ok(&mut client, "SET expiring old EX 1000");
    ask_ok(&mut client, &["SET", "large", &"x".repeat(200_000)]);
    cool(&mut client);

    let script = "redis.call('MSET', 'list', 1, 'expiring', 2, 'large', 3, 'new', 4, 'list', 5) \
        redis.call('DEL', 'expiring') return redis.call('DBSIZE')";
    assert_eq!(ask(&mut client, &["EVAL", script, "0"]), "303");
    assert!(ask(&mut client, "SET key:0 refused EX -1").contains("invalid expire time"));
    assert_filled(&mut client, 1, 600);
    fill(&mut client, 400, 10);
    // INFO waits only half a second for a slow disk.
    assert_eq!(ask(&mut client, "DBSIZE"), "403");
    assert!(info(&mut client, "db0").starts_with("keys=403,expires=0,"));

    checkpoint(&mut client);
    let mut client = restart(&mut server);
    assert_eq!(["DBSIZE", "MGET list large new"].map(|request| ask(&mut client, request)), ["403", "5 3 4"]);
    assert_filled(&mut client, 400, 10);
}

#[test]
fn overwriting_and_counting_hold_no_shard_while_the_disk_is_read() {
    let (_server, mut client) = start_engine(&[]);
    fill(&mut client, 1000, 600);
    cool(&mut client);
    fill(&mut client, 1500, 10);
    assert_eq!(ask(&mut client, "DBSIZE"), "1500");
    assert_eq!(info_number(&mut client, "engine_stalling_reads"), 0);
}

#[test]
fn the_event_new_is_sent_only_for_a_key_that_did_not_exist() {
    let (server, mut client) = start_engine(&["--notify-keyspace-events", "En"]);
    fill(&mut client, 1, 10);
    cool(&mut client);
    let mut listener = simurgh_tests::kit::connect(&server);
    ask(&mut listener, "SUBSCRIBE __keyevent@0__:new");
    fill(&mut client, 2, 10);
    assert_eq!(simurgh_tests::kit::read(&mut listener), "message __keyevent@0__:new key:1");
}
