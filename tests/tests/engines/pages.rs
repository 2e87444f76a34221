//! Collections that an engine holds in pages.

use super::kit::{assert_filled, checkpoint, cool, fill, follow, for_each, restart, start_engine, value_of};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_number, start, tool, wait_for_info, wait_until};

const ELEMENTS: usize = 12_000;
const KEYS: [&str; 5] = ["list", "hash", "set", "scores", "events"];

fn element(number: usize) -> String {
    value_of(number, 1000)
}

/// Each of the keys gets 12 MB or more.
fn write_collections(client: &mut TestClient) {
    let replies = for_each(client, ELEMENTS * KEYS.len(), |step| {
        let (number, text) = (step % ELEMENTS, element(step % ELEMENTS));
        match KEYS[step / ELEMENTS] {
            "list" => format!("RPUSH list {text}"),
            "hash" => format!("HSET hash f{number} {text}"),
            "set" => format!("SADD set {text}"),
            "scores" => format!("ZADD scores {number} {text}"),
            _ => format!("XADD events {number}-1 n {text}"),
        }
    });
    assert_eq!(replies.iter().find(|reply| reply.starts_with("OOM")), None);
}

fn assert_collections(client: &mut TestClient) {
    for command in ["LLEN list", "HLEN hash", "SCARD set", "ZCARD scores", "XLEN events"] {
        assert_eq!(ask(client, command), ELEMENTS.to_string(), "{command}");
    }
    for number in (0..ELEMENTS).step_by(997) {
        let text = element(number);
        for (command, reply) in [
            (format!("LINDEX list {number}"), text.clone()),
            (format!("HGET hash f{number}"), text.clone()),
            (format!("SISMEMBER set {text}"), "1".to_owned()),
            (format!("ZRANK scores {text}"), number.to_string()),
            (format!("XRANGE events {number} + COUNT 1"), format!("{number}-1 n {text}")),
        ] {
            assert_eq!(ask(client, &command), reply, "{number}");
        }
    }
}

#[test]
fn a_snapshot_outlasts_the_first_checkpoint_of_a_database() {
    let (server, mut client) = start_engine(&["--rdb-key-save-delay", "1000000"]);
    fill(&mut client, 2000, 10);
    checkpoint(&mut client);
    // The snapshot lingers over these changed keys of database 0, before it comes to database 9.
    fill(&mut client, 2000, 10);
    ask_ok(&mut client, "SELECT 9");
    for_each(&mut client, 500, |number| format!("SADD set {}", element(number)));
    ask_ok(&mut client, "BGSAVE");
    checkpoint(&mut client);
    let before = info_number(&mut client, "used_memory_dataset");
    ask_ok(&mut client, "CONFIG SET maxmemory 1");
    wait_until("the pages are freed", || info_number(&mut client, "used_memory_dataset") + 400_000 < before);
    assert_eq!(info_number(&mut client, "rdb_bgsave_in_progress"), 1);
    ask_ok(&mut client, "CONFIG SET rdb-key-save-delay 0");
    wait_for_info(&mut client, "rdb_bgsave_in_progress", "0");
    let snapshot = server.folder().join("dump.rdb").to_string_lossy().into_owned();
    let copy = start(&[]);
    tool(&["import", &snapshot, &copy.address.to_string()]);
    let mut reader = connect(&copy);
    assert_filled(&mut reader, 2000, 10);
    ask_ok(&mut reader, "SELECT 9");
    assert_eq!(ask(&mut reader, "SCARD set"), "500");
}

#[test]
#[ignore = "needs the release build"]
fn collections_beyond_memory_fill_replicate_restart_and_drain() {
    let options = ["--maxmemory", "8mb", "--repl-diskless-sync-delay", "0"];
    let ((mut server, mut client), (_replica, mut reader)) = (start_engine(&options), start_engine(&options));
    write_collections(&mut client);
    ask_ok(&mut client, "XGROUP CREATE events readers 0");
    ask_ok(&mut client, "XREADGROUP GROUP readers first COUNT 2 STREAMS events >");
    follow(&mut reader, &server);
    assert_collections(&mut reader);
    assert_eq!(ask(&mut reader, "XPENDING events readers"), "2 0-1 1-1 first 2");
    for node in [&mut client, &mut reader] {
        let peak = info_number(node, "used_memory_peak");
        assert!(peak < 32 << 20, "{peak} bytes");
    }
    ask_ok(&mut reader, "REPLICAOF NO ONE");
    client = restart(&mut server);
    assert_collections(&mut client);
    assert_has(&ask(&mut client, "HGETALL hash"), "use a part of the key 'hash'");
    assert_eq!(for_each(&mut client, ELEMENTS, |_| "LPOP list".to_owned()), Vec::from_iter((0..ELEMENTS).map(element)));
    for_each(&mut client, ELEMENTS / 100, |_| "ZPOPMIN scores 100".to_owned());
    assert_eq!(ask(&mut client, "XTRIM events MAXLEN 0"), ELEMENTS.to_string());
    assert_eq!(ask(&mut client, &format!("DEL {}", KEYS.join(" "))), "3");
    checkpoint(&mut client);
    wait_for_info(&mut client, "engine_data_bytes", "0");
}

#[test]
#[ignore = "needs the release build"]
fn a_command_reads_only_its_pages_and_holds_no_shard_meanwhile() {
    let (_server, mut client) = start_engine(&[]);
    for_each(&mut client, 60_000, |step| {
        let number = step / 3;
        let start = ["RPUSH list".to_owned(), format!("HSET hash f{number}"), format!("ZADD scores {number}")];
        format!("{} {}", start[step % 3], value_of(number, 100))
    });
    for (command, pages_max) in [
        ("HLEN hash", 0),
        ("HGET hash f7", 2),
        ("HRANDFIELD hash", 2),
        ("HSCAN hash 0", 3),
        ("LINDEX list 10000", 2),
        ("LMOVE list list LEFT RIGHT", 5),
        ("LTRIM list 100 -100", 4),
        ("ZRANGE scores 5000 +inf BYSCORE LIMIT 0 2", 5),
        // Three leaves, each below two branches.
        ("ZPOPMAX scores", 9),
    ] {
        cool(&mut client);
        let mut figures = |name| info_number(&mut client, name);
        let (pages, stalls) = (figures("engine_page_reads"), figures("engine_stalling_reads"));
        ask_ok(&mut client, command);
        assert!(info_number(&mut client, "engine_page_reads") - pages <= pages_max, "{command}");
        assert_eq!(info_number(&mut client, "engine_stalling_reads"), stalls, "{command}");
    }
}

#[test]
fn draws_do_not_repeat_after_a_load_and_need_few_pages_while_fields_expire() {
    let (_server, mut client) = start_engine(&[]);
    for_each(&mut client, 5000, |number| format!("HSET hash f{number} {}", element(number)));
    let draws = [(); 2].map(|()| {
        cool(&mut client);
        for_each(&mut client, 100, |_| "HRANDFIELD hash".to_owned())
    });
    assert!(draws[0].iter().filter(|field| draws[1].contains(field)).count() < 30);
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    ask_ok(&mut client, "HPEXPIRE hash 1 FIELDS 2 f1 f2");
    cool(&mut client);
    let before = info_number(&mut client, "engine_page_reads");
    for command in ["HLEN hash", "HRANDFIELD hash", "HRANDFIELD hash 3", "HRANDFIELD hash -3"] {
        ask_ok(&mut client, command);
    }
    assert!(info_number(&mut client, "engine_page_reads") - before < 40);
}

#[test]
#[ignore = "needs the release build"]
fn pending_entries_stop_growing_before_they_fill_the_cache() {
    let (_server, mut client) = start_engine(&["--maxmemory", "4mb"]);
    for_each(&mut client, 50_000, |number| format!("XADD events {number}-1 n 1"));
    ask_ok(&mut client, "XGROUP CREATE events readers 0");
    let read = "XREADGROUP GROUP readers first COUNT 2000 STREAMS events >";
    assert_has(&for_each(&mut client, 25, |_| read.to_owned())[24], "OOM the stream's pending entries");
    ask_ok(&mut client, "XREADGROUP GROUP readers first COUNT 1 STREAMS events 0");
    // The cache is so small that each write waits for a checkpoint.
    let ids: String = (0..4000).map(|number| format!(" {number}-1")).collect();
    assert_eq!(ask(&mut client, &format!("XACK events readers{ids}")), "4000");
    ask_ok(&mut client, read);
}

#[test]
#[ignore = "needs the release build"]
fn reading_a_large_collection_leaves_most_other_keys_in_memory() {
    const HOT_KEYS: usize = 2000;
    let (_server, mut client) = start_engine(&["--maxmemory", "24mb", "--shards", "64"]);
    fill(&mut client, HOT_KEYS, 1000);
    for_each(&mut client, 40_000, |number| format!("RPUSH list {}", element(number)));
    checkpoint(&mut client);
    let mut cold_reads = 0;
    for first in (0..40_000).step_by(1000) {
        ask(&mut client, &format!("LRANGE list {first} {}", first + 999));
        let before = info_number(&mut client, "engine_cold_reads");
        assert_filled(&mut client, HOT_KEYS, 1000);
        cold_reads += info_number(&mut client, "engine_cold_reads") - before;
    }
    assert!(cold_reads < 40 * HOT_KEYS as u64 / 5, "{cold_reads} in 40 rounds");
}
