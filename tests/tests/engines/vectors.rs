//! A vector set that an engine holds, in parts and with a journal.

use super::kit::{checkpoint, cool, for_each, restart, start_engine};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, info_number};

fn add(number: usize, width: usize) -> String {
    let (x, y) = (number * 37 % 101, number * 53 % 103);
    format!("VADD set VALUES 3 {x} {y} 50 e{number} M 4 EF {width} SETATTR {}", "x".repeat(2000))
}

/// The bytes that the engine writes for these requests on the cold set.
fn written_for(client: &mut TestClient, requests: &[String]) -> u64 {
    cool(client);
    let before = info_number(client, "engine_written_bytes");
    requests.iter().for_each(|request| _ = ask_ok(client, request));
    checkpoint(client);
    info_number(client, "engine_written_bytes") - before
}

#[test]
fn a_cold_set_has_the_same_links_after_its_journal_is_replayed() {
    let (mut server, mut client) = start_engine(&["--rdbcompression", "no"]);
    for_each(&mut client, 600, |number| add(number, 10));
    let changes = [add(600, 10), "VREM set e7".to_owned(), "VSETATTR set e8 changed".to_owned()];
    assert!(written_for(&mut client, &changes) < 16 << 10);
    let (dump, found) = (client.ask(&["DUMP", "set"]).unwrap(), ask(&mut client, "VSIM set ELE e8 EF 20"));
    cool(&mut client);
    assert_eq!([ask(&mut client, "TYPE set"), ask(&mut client, "VSIM set ELE e8 EF 20")], ["vectorset", &found]);
    client = restart(&mut server);
    assert!(client.ask(&["DUMP", "set"]).unwrap() == dump);
}

#[test]
fn a_journal_that_would_be_slow_to_replay_is_replaced_by_the_value() {
    let (_server, mut client) = start_engine(&["--rdbcompression", "no"]);
    for_each(&mut client, 600, |number| add(number, 10));
    let short = |number: usize| format!("VADD set VALUES 3 {number} 1 2 e{number} M 4 EF 1000");
    assert!(written_for(&mut client, &[short(600)]) < 16 << 10);
    assert!(written_for(&mut client, &(601..900).map(short).collect::<Vec<_>>()) > 1 << 20);
}
