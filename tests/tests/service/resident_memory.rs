//! Resident memory follows the data: huge pages, freed memory, and the cost of threads.
#![cfg(target_os = "linux")]

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask_ok, connect, info_number, start, wait_for_info, wait_until};
use simurgh_tests::server::{Program, Server};
use std::ops::Range;

const NO_FILES: [&str; 4] = ["--appendonly", "no", "--save", ""];

/// A number of the process's status. Reading it does not wake an idle server.
fn status_number(server: &Server, field: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.process_id().unwrap())).unwrap();
    let value = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':')).unwrap();
    value.trim().trim_end_matches(" kB").parse().unwrap()
}

fn anonymous_kibibytes(server: &Server) -> u64 {
    status_number(server, "RssAnon")
}

/// While this is false, the kernel neither hands out huge pages nor fills the ranges around used ones.
fn may_have_huge_pages(server: &Server) -> bool {
    status_number(server, "THP_enabled") == 1
}

fn store_megabytes(client: &mut TestClient, keys: Range<usize>) {
    let value = "x".repeat(1_000_000);
    for key in keys {
        ask_ok(client, &["SET", &key.to_string(), &value]);
    }
}

fn delete(client: &mut TestClient, keys: impl Iterator<Item = usize>) {
    for key in keys {
        ask_ok(client, &format!("DEL {key}"));
    }
}

/// Returns once a whole round of the timer has passed, which chooses the size of pages. Only the timer removes this key.
fn wait_for_timer(client: &mut TestClient) {
    ask_ok(client, "SELECT 1");
    for _ in 0..2 {
        ask_ok(client, "SET mark 1 PX 1");
        wait_until("the timer removes the key", || ask_ok(client, "DBSIZE") == "0");
    }
    ask_ok(client, "SELECT 0");
}

#[test]
#[cfg(target_arch = "x86_64")]
fn huge_pages_begin_with_a_large_heap_and_end_when_a_part_is_freed() {
    let server = start(&[&NO_FILES[..], &["--threads", "8"]].concat());
    let mut client = connect(&server);
    store_megabytes(&mut client, 0..200);
    wait_for_timer(&mut client);
    assert!(!may_have_huge_pages(&server));
    store_megabytes(&mut client, 200..360);
    wait_until("huge pages begin", || may_have_huge_pages(&server));
    delete(&mut client, (0..360).step_by(5));
    ask_ok(&mut client, "MEMORY PURGE");
    wait_for_timer(&mut client);
    assert!(!may_have_huge_pages(&server), "the kernel may fill the freed pages again");
}

#[test]
fn disable_thp_keeps_a_large_heap_on_small_pages() {
    let server = start(&[&NO_FILES[..], &["--disable-thp", "yes"]].concat());
    let mut client = connect(&server);
    store_megabytes(&mut client, 0..300);
    wait_for_timer(&mut client);
    assert!(!may_have_huge_pages(&server));
}

#[test]
fn an_idle_server_gives_freed_memory_back() {
    let without_decay = ["env", "_RJEM_MALLOC_CONF=dirty_decay_ms:-1"];
    let server = Server::start_wrapped(&Program::Ours, &NO_FILES, &without_decay).unwrap();
    let mut client = connect(&server);
    let empty = anonymous_kibibytes(&server);
    store_megabytes(&mut client, 0..50);
    delete(&mut client, 0..50);
    wait_until("the memory is back", || anonymous_kibibytes(&server) < empty + (10 << 10));
}

#[test]
fn a_primary_and_its_replica_give_freed_memory_back() {
    let without_decay = ["env", "_RJEM_MALLOC_CONF=dirty_decay_ms:-1"];
    let options = [&NO_FILES[..], &["--repl-diskless-sync-delay", "0", "--repl-backlog-size", "1mb"]].concat();
    let servers = [(); 2].map(|()| Server::start_wrapped(&Program::Ours, &options, &without_decay).unwrap());
    let [mut writer, mut reader] = servers.each_ref().map(connect);
    ask_ok(&mut reader, &format!("REPLICAOF 127.0.0.1 {}", servers[0].address.port()));
    wait_for_info(&mut reader, "master_link_status", "up");
    let empty = servers.each_ref().map(anonymous_kibibytes);
    store_megabytes(&mut writer, 0..50);
    delete(&mut writer, 0..50);
    assert_eq!(ask_ok(&mut writer, "WAIT 1 0"), "1");
    for (server, empty) in servers.iter().zip(empty) {
        wait_until("the memory is back", || anonymous_kibibytes(server) < empty + (15 << 10));
    }
}

#[test]
fn holes_between_keys_that_do_not_shrink_are_closed_once_the_writes_end() {
    // The expiry comes after the time in which the server looks for the holes of a write.
    for removal in ["'DEL', i .. ':'", "'EXPIRE', i .. ':', 20"] {
        assert_holes_are_closed_after(removal);
    }
}

fn assert_holes_are_closed_after(removal: &str) {
    let server = start(&NO_FILES);
    let mut client = connect(&server);
    // No table comes about, because each key is of a kind of its own.
    let fill = "for i = 1, 20000 do redis.call('SET', i .. ':', ('x'):rep(900)) end";
    let thin = format!("for i = 1, 20000 do if i % 4 > 0 then redis.call({removal}) end end");
    for script in [fill, &thin] {
        ask_ok(&mut client, &["EVAL", script, "0"]);
    }
    wait_until("the keys are gone", || ask_ok(&mut client, "DBSIZE") == "5000");
    wait_until("the keys have moved together", || {
        info_number(&mut client, "active_defrag_hits") > 1000
            && info_number(&mut client, "allocator_frag_bytes") < 4 << 20
    });
    assert_eq!(info_number(&mut client, "compression_tables"), 0);
}

#[test]
fn an_unused_thread_takes_about_half_a_mebibyte() {
    let [few, many] = ["2", "34"].map(|threads| {
        let server = start(&["--threads", threads]);
        ask_ok(&mut connect(&server), "PING");
        anonymous_kibibytes(&server)
    });
    let each = many.saturating_sub(few) / 32;
    assert!(each < 700, "a thread takes {each} KiB");
}

#[test]
fn a_full_sync_costs_nothing_for_databases_that_were_never_used() {
    let settings =
        [&NO_FILES[..], &["--databases", "2000", "--threads", "2", "--repl-diskless-sync-delay", "0"]].concat();
    let (primary, replica) = (start(&settings), start(&settings));
    let (mut writer, mut reader) = (connect(&primary), connect(&replica));
    for (client, database) in [(&mut writer, 1999), (&mut reader, 7)] {
        ask_ok(client, &format!("SELECT {database}"));
        ask_ok(client, "SET key value");
    }
    let before = info_number(&mut reader, "used_memory");
    ask_ok(&mut reader, &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    wait_for_info(&mut reader, "master_link_status", "up");
    assert_eq!(ask_ok(&mut reader, "DBSIZE"), "0");
    ask_ok(&mut reader, "SELECT 1999");
    assert_eq!(ask_ok(&mut reader, "GET key"), "value");
    let growth = info_number(&mut reader, "used_memory").saturating_sub(before);
    assert!(growth < 4 << 20, "{growth} bytes");
}
