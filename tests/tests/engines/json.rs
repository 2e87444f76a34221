//! A JSON document that an engine holds, in parts and with a journal.

use super::kit::{checkpoint, cool, restart, start_engine};
use simurgh_tests::kit::{ask, ask_ok, info_number};

#[test]
fn a_small_change_of_a_cold_document_writes_little_and_survives_a_restart() {
    let (mut server, mut client) = start_engine(&["--rdbcompression", "no"]);
    let rows: Vec<_> = (0..2000).map(|number| format!(r#"{{"id":{number},"text":"{}"}}"#, "x".repeat(600))).collect();
    ask_ok(&mut client, &["JSON.MSET", "large", "$", &format!("[{}]", rows.join(",")), "small", "$", "[1]"]);
    cool(&mut client);
    let before = info_number(&mut client, "engine_written_bytes");
    for number in 0..30 {
        ask_ok(&mut client, &format!("JSON.ARRAPPEND large $ {number}"));
    }
    ask_ok(&mut client, "JSON.NUMINCRBY large $[7].id 100");
    ask_ok(&mut client, "JSON.MSET large $[8].id 0");
    checkpoint(&mut client);
    assert!(info_number(&mut client, "engine_written_bytes") - before < 16 << 10);

    cool(&mut client);
    assert_eq!(ask(&mut client, "TYPE large"), "ReJSON-RL");
    assert_eq!(ask(&mut client, "JSON.MGET small large $[-1]"), "[1] [29]");
    cool(&mut client);
    assert_ne!(ask_ok(&mut client, "JSON.DEBUG MEMORY small"), "0");
    ask_ok(&mut client, "JSON.MSET small $[0] 2 large $[9].id 2");
    checkpoint(&mut client);
    client = restart(&mut server);
    assert_eq!(ask(&mut client, "JSON.GET large $[6:10].id"), "[6,107,0,2]");
    assert_eq!(ask(&mut client, "JSON.GET small"), "[2]");
}
