//! Values that an engine holds in parts.

use super::kit::{checkpoint, cool, for_each, noise, restart, start_engine, value_of};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, read, send_pipeline, wait_for_info};

fn write_wide(client: &mut TestClient, fields: usize) -> Vec<String> {
    let pairs =
        |first: usize| (first..first + 100).map(|it| format!(" f{it} {}", value_of(it, 50))).collect::<String>();
    for_each(client, fields / 100, |step| format!("HSET wide{}", pairs(step * 100)))
}

#[test]
fn one_change_of_a_large_value_writes_little_and_survives() {
    let (mut server, mut client) = start_engine(&[]);
    write_wide(&mut client, 50_000);
    ask_ok(&mut client, "SETBIT bits 20000000 1");
    for_each(&mut client, 5000, |number| format!("XADD events * n {}", value_of(number, 50)));
    ask_ok(&mut client, "XGROUP CREATE events readers 0");
    for command in [
        "HSET wide f7 changed",
        "HINCRBYFLOAT wide new 1.5",
        "SETBIT bits 7 1",
        "XREADGROUP GROUP readers first COUNT 2 STREAMS events >",
        "RENAME wide renamed",
        "HDEL renamed f8",
    ] {
        cool(&mut client);
        let before = info_number(&mut client, "engine_written_bytes");
        ask_ok(&mut client, command);
        checkpoint(&mut client);
        assert!(info_number(&mut client, "engine_written_bytes") - before < 16 << 10, "{command}");
    }
    let digest = ask_ok(&mut client, "DEBUG DIGEST");
    client = restart(&mut server);
    assert_eq!([ask(&mut client, "DEBUG DIGEST"), ask(&mut client, "HGET renamed f7")], [&digest, "changed"]);
}

#[test]
fn commands_about_a_key_leave_its_value_on_the_disk() {
    let (_server, mut client) = start_engine(&[]);
    write_wide(&mut client, 50_000);
    cool(&mut client);
    ask_ok(&mut client, "CONFIG SET maxmemory 2mb");
    assert_has(&ask(&mut client, "HGETALL wide"), "OOM the value needs");
    for (command, reply) in [
        ("EXISTS wide", "1"),
        ("TYPE wide", "hash"),
        ("EXPIRE wide 1000", "1"),
        ("RENAME wide other", "OK"),
        ("SAVE", "OK"),
    ] {
        assert_eq!(ask(&mut client, command), reply, "{command}");
    }
    ask_ok(&mut client, "CONFIG SET maxmemory 0");
    assert_eq!([ask(&mut client, "HLEN other"), ask(&mut client, "PERSIST other")], ["50000", "1"]);
    ask_ok(&mut client, "DEBUG RELOAD NOSAVE");
    assert_eq!(ask(&mut client, "HLEN other"), "50000");
    cool(&mut client);
    ask_ok(&mut client, "CONFIG SET maxmemory 2mb");
    assert_eq!(ask(&mut client, "DEL other"), "1");
    checkpoint(&mut client);
    wait_for_info(&mut client, "engine_data_bytes", "0");
}

#[test]
fn a_value_cannot_grow_beyond_what_can_be_loaded() {
    let (_server, mut client) = start_engine(&["--maxmemory", "24mb"]);
    let replies = for_each(&mut client, 200, |number| format!("ARSET texts {number} {}", noise(number, 100_000)));
    assert_has(replies.last().unwrap(), "OOM the value takes half of 'maxmemory'");
    cool(&mut client);
    assert_eq!(ask(&mut client, "ARGET texts 0"), noise(0, 100_000));
}

#[test]
fn one_word_makes_no_value_that_cannot_be_loaded() {
    let (_server, mut client) = start_engine(&["--maxmemory", "8mb"]);
    assert_has(&ask(&mut client, &["SET", "text", &"x".repeat(5 << 20)]), "OOM the value takes half");
}

#[test]
#[ignore = "needs the release build"]
fn short_commands_that_make_large_values_wait_for_checkpoints() {
    let (_server, mut client) = start_engine(&["--maxmemory", "32mb"]);
    ask_ok(&mut client, "SETBIT bits 8000000 1");
    for_each(&mut client, 200, |number| format!("BITOP NOT bits:{number} bits"));
    let peak = info_number(&mut client, "used_memory_peak");
    assert!(peak < 100 << 20, "{peak} bytes");
}

#[test]
#[ignore = "needs the release build"]
fn a_replay_drops_the_keys_that_it_has_read() {
    let (mut server, mut client) = start_engine(&["--maxmemory", "32mb"]);
    ask_ok(&mut client, "SETBIT union 4000000 1");
    // The result of BITOP has no pages, so its zeros take memory.
    for_each(&mut client, 200, |number| format!("BITOP OR bits:{number} union"));
    ask_ok(&mut client, "SETBIT union 4000000 0");
    checkpoint(&mut client);
    // Without a limit no checkpoint begins, so all of these commands are replayed.
    ask_ok(&mut client, "CONFIG SET maxmemory 0");
    for_each(&mut client, 200, |number| format!("BITOP OR union union bits:{number}"));
    client = restart(&mut server);
    assert!(info_number(&mut client, "engine_cold_reads") >= 200);
    let peak = info_number(&mut client, "used_memory_peak");
    assert!(peak < 32 << 20, "{peak} bytes");
    assert_eq!(ask(&mut client, "BITCOUNT union"), "1");
}

#[test]
fn clients_that_want_the_same_value_share_one_load() {
    let (server, mut client) = start_engine(&[]);
    ask_ok(&mut client, &["SET", "text", &"x".repeat(4_000_000)]);
    cool(&mut client);
    let before = info_number(&mut client, "engine_cold_reads");
    let mut readers: Vec<_> = (0..16).map(|_| connect(&server)).collect();
    readers.iter_mut().for_each(|reader| send_pipeline(reader, &[&["GETRANGE", "text", "-1", "-1"]]));
    readers.iter_mut().for_each(|reader| assert_eq!(read(reader), "x"));
    assert_eq!(info_number(&mut client, "engine_cold_reads") - before, 1);
}

#[test]
fn a_large_stream_keeps_what_no_record_tells() {
    let (_server, mut client) = start_engine(&[]);
    for_each(&mut client, 2000, |number| format!("XADD events {number}-1 n {}", value_of(number, 50)));
    ask_ok(&mut client, "XGROUP CREATE events readers 1997-1");
    for command in [
        "XREADGROUP GROUP readers first COUNT 1 STREAMS events >",
        "XREADGROUP GROUP readers first NOACK STREAMS events >",
        "XREADGROUP GROUP readers first STREAMS events >",
        "XREADGROUP GROUP readers first STREAMS events 0",
        "XAUTOCLAIM events readers second 9999999 0",
        "XADD events IDMP producer 1 * n 1",
        "XADD events IDMP producer 1 * n 1",
    ] {
        cool(&mut client);
        ask_ok(&mut client, command);
        let before = ask_ok(&mut client, "XINFO STREAM events FULL COUNT 1");
        cool(&mut client);
        assert_eq!(ask(&mut client, "XINFO STREAM events FULL COUNT 1"), before, "{command}");
    }
}

#[test]
fn a_stream_with_unused_producers_stays_readable_when_it_is_dropped_twice() {
    let (_server, mut client) = start_engine(&[]);
    ask_ok(&mut client, "XADD events 1-1 n 1");
    ask_ok(&mut client, "XCFGSET events IDMP-MAXSIZE 100");
    for _ in 0..3 {
        cool(&mut client);
        assert_eq!(ask(&mut client, "XLEN events"), "1");
    }
}

#[test]
fn a_stream_keeps_the_usual_limits_that_it_was_given_on_a_node_with_others() {
    let (_server, mut client) = start_engine(&["--stream-idmp-duration", "1"]);
    ask_ok(&mut client, "XADD events 1-1 n 1");
    ask_ok(&mut client, "XCFGSET events IDMP-DURATION 100");
    for load in [cool, |client: &mut TestClient| drop(ask_ok(client, "DEBUG RELOAD"))] {
        load(&mut client);
        let info = ask(&mut client, "XINFO STREAM events");
        assert!(info.contains("idmp-duration 100 "), "{info}");
    }
}

#[test]
fn the_replies_of_a_string_in_pages_share_one_copy_until_it_changes() {
    let (server, mut client) = start_engine(&[]);
    let text = "x".repeat(8_000_000);
    ask_ok(&mut client, &["SET", "text", &text]);
    let (before, mut readers) = (info_number(&mut client, "used_memory"), [(); 10].map(|()| connect(&server)));
    readers.iter_mut().for_each(|reader| send_pipeline(reader, &[&["GET", "text"]]));
    wait_for_info(&mut client, "keyspace_hits", "10");
    let growth = info_number(&mut client, "used_memory").saturating_sub(before);
    assert!(growth < 30_000_000, "{growth} bytes");
    ask_ok(&mut client, "SETRANGE text 0 y");
    assert!(ask(&mut client, "GET text").starts_with("yx") && read(&mut readers[0]) == text);
}
