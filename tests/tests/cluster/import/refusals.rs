//! What is refused before the first write.

use super::{library, path_in, save, server_with};
use simurgh_tests::kit::{ask_ok, assert_has, connect, failing_tool, info_number, tool};
use simurgh_tests::nodes::LocalCluster;
use simurgh_tests::server::Server;
use std::fs;

#[track_caller]
fn assert_refused(target: &Server, words: &[&str], cause: &str) {
    let changes = || info_number(&mut connect(target), "rdb_changes_since_last_save");
    let (before, address) = (changes(), target.address.to_string());
    let output = failing_tool(&[&["import"], words, &[&address]].concat());
    assert_has(&output, "nothing was imported");
    assert_has(&output, cause);
    assert_eq!(changes(), before, "{output}");
}

#[test]
fn a_damaged_or_wrong_file_is_named() {
    let source = server_with(&["--rdbcompression", "no"], &["DEBUG POPULATE 3000 key 200", &library("lib", "f", 1)]);
    let (target, file) = (server_with(&["--save", ""], &[]), path_in(&source, "wrong"));
    let sound = fs::read(save(&source)).unwrap();
    let mut flipped = sound.clone();
    *flipped.last_mut().unwrap() ^= 1;
    let files: [(&[u8], &str); 8] = [
        (&flipped, "wrong RDB checksum"),
        (&sound[..sound.len() - 20], "ends early"),
        (&[&sound[..], b"*1\r\n$4\r\nPING\r\n"].concat(), "bytes after its end"),
        (b"\x1f\x8b\x08\0\0\0\0\0\0\x03", "compressed with gzip"),
        (b"*1\r\n$4\r\nPI", "damaged or truncated"),
        (b"name,value\n", "is text"),
        (b"REDIS0099\x63", "unknown RDB entry 99"),
        (b"", "is empty"),
    ];
    for (bytes, cause) in files {
        fs::write(&file, bytes).unwrap();
        assert_refused(&target, &[&file], cause);
    }
}

#[test]
fn a_target_that_cannot_take_the_file_is_left_alone() {
    let commands =
        ["DEBUG POPULATE 20", "SETRANGE large 2000000 x", "SELECT 7", "SET other 1", &library("lib", "f", 1)];
    let source = server_with(&[], &commands);
    let (file, target) = (save(&source), server_with(&["--save", ""], &[]));
    assert_refused(&server_with(&["--save", "", "--databases", "4"], &[]), &[&file], "It needs databases 8");
    let replica_of = format!("REPLICAOF 127.0.0.1 {}", simurgh_tests::server::free_address().unwrap().port());
    let (clash, version) = (library("theirs", "F", 2), library("lib", "f", 2));
    let mut client = connect(&target);
    for (change, cause, undo) in [
        ("CONFIG SET proto-max-bulk-len 1mb", "Raise proto-max-bulk-len", "CONFIG SET proto-max-bulk-len 512mb"),
        ("CONFIG SET min-replicas-to-write 1", "NOREPLICAS", "CONFIG SET min-replicas-to-write 0"),
        (&replica_of, "is a replica", "REPLICAOF NO ONE"),
        (&clash, "has the function F in the library theirs", "FUNCTION FLUSH"),
        (&version, "another version of the library lib", "FUNCTION FLUSH"),
    ] {
        ask_ok(&mut client, change);
        assert_refused(&target, &[&file], cause);
        ask_ok(&mut client, undo);
    }
    for rights in ["~* -restore", "~key:* ~large", "~* -select", "~* -function|restore"] {
        ask_ok(&mut client, &format!("ACL SETUSER app reset on >secret +@all {rights}"));
        assert_refused(&target, &[&file, "--user", "app", "-a", "secret"], "NOPERM");
    }
    ask_ok(&mut client, &version);
    ask_ok(&mut client, "ACL SETUSER app reset on >secret +info +restore +function ~key:*");
    tool(&["import", &file, &format!("app:secret@{}", target.address), "--pattern", "key:*", "--replace"]);
    assert_eq!([ask_ok(&mut client, "DBSIZE"), ask_ok(&mut client, "FCALL f 0")], ["20", "1"]);
}

#[test]
#[ignore = "needs the release build"]
fn a_target_without_room_is_refused_whatever_its_policy() {
    let source = server_with(&[], &["DEBUG POPULATE 400 key 20000"]);
    let (file, target) = (save(&source), server_with(&["--save", "", "--maxmemory", "6mb"], &[]));
    let (address, mut client) = (target.address.to_string(), connect(&target));
    assert_refused(&target, &[&file], "so it would refuse keys");
    assert_has(&failing_tool(&["import", &file, &address, "--dry-run"]), "has no room");
    ask_ok(&mut client, "CONFIG SET maxmemory-policy allkeys-lru");
    assert_refused(&target, &[&file], "so it would evict keys");
    assert_has(&failing_tool(&["import", &file, &address, "--skip-room-check"]), "has evicted");

    // The whole file does not fit beside the keys of the first try, but the rest of it does.
    ask_ok(&mut client, "CONFIG SET maxmemory 0");
    tool(&["import", &file, &address, "--pattern", "key:???"]);
    let limit = info_number(&mut client, "used_memory") + (6 << 20);
    ask_ok(&mut client, &format!("CONFIG SET maxmemory {limit}"));
    tool(&["import", &file, &address]);
    assert_eq!(ask_ok(&mut client, "DBSIZE"), "400");

    let engine = server_with(&["--storage-engine", "fjall", "--maxmemory", "6mb", "--engine-max-size", "4mb"], &[]);
    assert_refused(&engine, &[&file], "engine-max-size");
    ask_ok(&mut connect(&engine), "CONFIG SET engine-max-size 0");
    assert_has(&tool(&["import", &file, &engine.address.to_string()]), "Imported 400 keys");
    ask_ok(&mut connect(&engine), "FLUSHALL");
    let element = "EVAL \"return redis.call('RPUSH', 'large', string.rep('x', 4000000))\" 0";
    let large = server_with(&[], &["DEBUG POPULATE 100", element]);
    assert_refused(&engine, &[&save(&large)], "Raise maxmemory to 80000");

    let cluster = LocalCluster::start_with(2, 2, "");
    cluster.ask(2, "CONFIG SET maxmemory 4mb");
    assert_has(&failing_tool(&["import", &file, &cluster.address(1)]), &format!("{} has no room", cluster.address(2)));
    assert_eq!(cluster.ask_all("DBSIZE"), ["0", "0"]);
}
