//! Values that are too large for one RESTORE reach a storage engine in slices.

use super::{save, server_with};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, failing_tool, tool};
#[cfg(target_os = "linux")]
use {
    super::digest,
    simurgh_tests::kit::{wait_for_info, wait_for_reply},
    simurgh_tests::server::Server,
};

/// Each key but `small` has about a megabyte.
const FILL: &str = "for n = 1, 1000 do
    local text = n .. string.rep('x', 1000)
    redis.call('RPUSH', 'list', text)
    redis.call('SADD', 'set', text)
    redis.call('ZADD', 'board', n / 7, text)
    redis.call('HSET', 'hash', n, text)
    redis.call('XADD', 'stream', n, 'f', text)
    redis.call('APPEND', 'text', text)
end";

#[test]
fn values_of_every_paged_type_arrive_whole_or_leave_an_existing_key_alone() {
    let source = server_with(&[], &["SET small 1"]);
    let target = server_with(&["--storage-engine", "fjall", "--maxmemory", "1mb"], &["SET set mine"]);
    let (mut original, mut copy) = (connect(&source), connect(&target));
    ask_ok(&mut original, &["EVAL", FILL, "0"]);
    for command in [
        "PEXPIREAT list 9000000000000",
        "HPEXPIREAT hash 9000000000001 FIELDS 1 7",
        "XGROUP CREATE stream readers 0",
        "XREADGROUP GROUP readers first COUNT 3 STREAMS stream >",
        "XDEL stream 2 1000",
    ] {
        ask_ok(&mut original, command);
    }
    let (file, address) = (save(&source), target.address.to_string());
    ask_ok(&mut copy, "ACL SETUSER default -renamenx");
    assert_has(&failing_tool(&["import", &file, &address, "--dry-run"]), "cannot take a large hash in slices: NOPERM");
    ask_ok(&mut copy, "ACL SETUSER default +renamenx");
    assert_has(&tool(&["import", &file, &address]), "Imported 6 keys");
    assert_eq!([ask(&mut copy, "GET set"), ask(&mut copy, "DBSIZE")], ["mine", "7"]);
    // The seed is for administrators. Without it the elements arrive unsorted.
    ask_ok(&mut copy, "ACL SETUSER default -@admin +debug");
    assert_has(&ask(&mut copy, "HASHSEED"), "NOPERM");
    assert_has(&tool(&["import", &file, &address, "--replace"]), "Imported 7 keys");
    for command in ["DEBUG DIGEST", "XINFO GROUPS stream", "XADD stream 1000 f v", "TTL text"] {
        assert_eq!(ask(&mut copy, command), ask(&mut original, command), "{command}");
    }
}

/// Makes the key `large` from `ARGV[1]`, with elements that cannot be compressed. Every tenth field of a hash expires.
#[cfg(target_os = "linux")]
const FILL_LARGE: &str = "for n = 1, 100000 do
    local text = redis.sha1hex(n) .. redis.sha1hex(-n)
    if ARGV[1] == 'ZADD' then text = string.sub(text, 1, 20) end
    local words = {SADD = {text}, HSET = {n, text}, ZADD = {n * 7919 % 100003, text}}
    redis.call(ARGV[1], 'large', unpack(words[ARGV[1]]))
    if ARGV[1] == 'HSET' and n % 10 == 0 then redis.call('HPEXPIREAT', 'large', 9e12, 'FIELDS', 1, n) end
end";

/// What the server has written to its log and its engine, with all merges.
#[cfg(target_os = "linux")]
fn written_bytes(server: &Server) -> u64 {
    let figures = std::fs::read_to_string(format!("/proc/{}/io", server.process_id().unwrap())).unwrap();
    figures.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok()).unwrap()
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs the release build"]
fn a_value_beyond_maxmemory_is_written_only_a_few_times_and_survives_a_kill() {
    // The log, the checkpoints and each of two rounds of merges write all elements. Unsorted, they are written over 50 times.
    // A sorted set has its members in two orders, so its pages are still written many times.
    for (command, times_max) in [("HSET", 7), ("SADD", 6), ("ZADD", 40)] {
        let source = server_with(&["--rdbcompression", "no"], &[]);
        let mut target = server_with(&["--storage-engine", "fjall", "--maxmemory", "2mb"], &[]);
        ask_ok(&mut connect(&source), &["EVAL", FILL_LARGE, "0", command]);
        let file = save(&source);
        assert_has(&tool(&["import", &file, &target.address.to_string()]), "Imported 1 key");
        wait_for_info(&mut connect(&target), "engine_checkpoint_in_progress", "0");
        let (written, data) = (written_bytes(&target), std::fs::metadata(file).unwrap().len());
        assert!(written <= times_max * data, "{command}: {written} bytes are written for {data}");
        target.kill();
        target.launch().unwrap();
        wait_for_reply(&mut connect(&target), "CONFIG SET maxmemory 0", "OK");
        wait_for_reply(&mut connect(&target), "DBSIZE", "1");
        assert_eq!(digest(&target), digest(&source), "{command}");
    }
}
