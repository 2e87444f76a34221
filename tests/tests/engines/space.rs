//! The room that an engine takes on its disk.

use super::kit::{checkpoint, engine, fill, for_each, noise, start_engine};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, start, wait_for_info, wait_until};

/// Writes 12 MB that do not compress.
fn write_noise(client: &mut TestClient) {
    for_each(client, 1500, |number| format!("SET key:{number} {}", noise(number, 8000)));
    checkpoint(client);
    wait_until("the files", || info_number(client, "engine_disk_bytes") > 9 << 20);
}

#[test]
#[ignore = "needs the release build"]
fn space_returns_after_deletions_and_after_a_flush() {
    let (_server, mut client) = start_engine(&["--engine-flush-grace", "0"]);
    if engine() == "lmdb" {
        return assert_has(&ask(&mut client, "COMPACT"), "the file of LMDB cannot shrink");
    }
    write_noise(&mut client);
    for_each(&mut client, 1500, |number| format!("DEL key:{number}"));
    assert_eq!(ask(&mut client, "COMPACT"), "OK");
    wait_until("a compaction", || info_number(&mut client, "engine_disk_bytes") < 2 << 20);
    write_noise(&mut client);
    ask_ok(&mut client, "FLUSHALL");
    wait_until("the end of the flushed data", || info_number(&mut client, "engine_disk_bytes") < 2 << 20);
}

#[test]
fn below_the_reserve_only_deletions_go_on() {
    let (_server, mut client) = start_engine(&[]);
    fill(&mut client, 10, 100);
    ask_ok(&mut client, "CONFIG SET engine-disk-reserve 1000000gb");
    wait_for_info(&mut client, "engine_disk_short", "1");
    assert_has(&ask(&mut client, "SET key:1 new"), "less room than 'engine-disk-reserve'");
    assert_eq!([ask(&mut client, "DEL key:1"), ask(&mut client, "FLUSHALL")], ["1", "OK"]);
    ask_ok(&mut client, "CONFIG SET engine-disk-reserve 1");
    wait_for_info(&mut client, "engine_disk_short", "0");
    assert_eq!(ask(&mut client, "SET key:1 new"), "OK");
}

#[test]
fn compact_needs_an_engine() {
    let server = start(&["--storage-engine", "none"]);
    assert_eq!(ask(&mut connect(&server), "COMPACT"), "ERR COMPACT needs a storage engine");
}
