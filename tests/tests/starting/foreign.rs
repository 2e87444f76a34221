//! Files of old and other servers load as they do in Redis, and the tools judge them as the server does.

use super::operator::*;
use simurgh_tests::kit::{failing_tool, start_program, tool};

/// A snapshot of version 12 without a checksum.
fn snapshot(entries: &[&[u8]]) -> Files {
    one_file("dump.rdb", &[b"REDIS0012\xfe\0", &entries.concat()[..], b"\xff\0\0\0\0\0\0\0\0"].concat())
}

#[test]
#[ignore = "needs the oracles"]
fn a_redis_stopped_during_a_rewrite_leaves_a_folder_that_restarts() {
    for is_first_increment_empty in [false, true] {
        let mut redis = start_program("redis-8.2", &LOG_ON);
        run(&redis, "SET a 1\nSET b 2");
        if is_first_increment_empty {
            rewrite(&redis);
        }
        run(&redis, "CONFIG SET rdb-key-save-delay 10000000\nBGREWRITEAOF");
        redis.terminate().unwrap();
        let mut server = started_on("ours", &[], &files_in(redis.folder()));
        run(&server, "SET c 3");
        restart(&mut server);
        assert_eq!(run(&server, "MGET a b c"), "1 2 3");
        tool(&["check-aof", &at(&server, MANIFEST)]);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn scripts_that_redis_6_wrote_verbatim_give_the_same_data() {
    let mut redis = start_program("redis-6.2", &["--appendonly", "yes", "--lua-replicate-commands", "no"]);
    let digest = run(&redis, r#"SCRIPT LOAD "return redis.call('incrby', KEYS[1], ARGV[1])""#);
    run(&redis, &format!("EVALSHA {digest} 1 n 5\nMULTI\nEVALSHA {digest} 1 n 2\nSADD s c a b\nEXEC\nSCRIPT FLUSH"));
    run(&redis, r#"EVAL "redis.call('publish', 'c', 'm') redis.call('set', 'r', math.random(1000000))" 0"#);
    run(&redis, r#"EVAL "redis.call('set', 'first', redis.call('smembers', 's')[1])" 0"#);
    run(&redis, "EVAL \"redis.call('select', 2) redis.call('set', 'n', 'two')\" 0\nINCR n");
    let expected = run(&redis, "MGET n r first");
    redis.terminate().unwrap();
    assert_says(&std::fs::read_to_string(at(&redis, "appendonly.aof")).unwrap(), &["math.random"]);
    let mut server = started_on("ours", &[], &files_in(redis.folder()));
    for _ in 0..2 {
        assert_eq!(run(&server, "MGET n r first"), expected);
        assert_eq!(run(&server, "SELECT 2\nGET n"), "two");
        restart(&mut server);
    }
    assert!(!server.has_logged("skipped"));
    tool(&["check-aof", &at(&redis, "appendonly.aof")]);
}

#[test]
#[ignore = "needs the oracles"]
fn commands_that_fail_on_replay_are_skipped_on_request_with_one_warning() {
    let lines = "SET a text\nPING\nINCR a\nPUBLISH c m\nINCR a\nEVALSHA ffff 0\nMULTI\nMULTI\nINCR b\nEXEC\nINCR b\nEXEC\n\
                 EVAL \"redis.call('incr', 'b') error('late')\" 0";
    let files = one_file("appendonly.aof", &records(lines));
    let server = started_on("ours", &["--accept-loss", "yes"], &files);
    assert_eq!(run(&server, "MGET a b"), run(&started_on("redis-6.2", &LOG_ON, &files), "MGET a b"));
    assert_eq!(server.log().matches("failed on replay").count(), 3);
    for text in [server.log(), tool(&["check-aof", &at(&server, "")])] {
        assert_says(&text, &["INCR failed on replay and was skipped 2 time", "NOSCRIPT"]);
    }
}

#[test]
fn a_lowered_limit_on_clients_does_not_apply_to_replay() {
    let mut server = start_program("ours", &["--proto-max-bulk-len", "1mb"]);
    run(&server, "CONFIG SET proto-max-bulk-len 8mb\nSETRANGE a 2000000 x\nAPPEND a y\nSETBIT a 24000000 1");
    restart(&mut server);
    assert_eq!(run(&server, "GETRANGE a 2000000 2000001"), "xy");
    assert_eq!(run(&server, "STRLEN a"), "3000001");
}

#[test]
#[ignore = "needs the release build"]
fn an_argument_over_512_mib_is_replayed() {
    use std::os::unix::fs::FileExt;
    let length = (512 << 20) + 1;
    let front = format!("*3\r\n$3\r\nSET\r\n$1\r\na\r\n${length}\r\n");
    let mut server = prepared("ours", &[], &one_file("appendonly.aof", front.as_bytes()));
    let sparse = std::fs::File::options().write(true).open(at(&server, "appendonly.aof")).unwrap();
    sparse.write_all_at(b"\r\n", front.len() as u64 + length).unwrap();
    server.launch().unwrap();
    assert_eq!(run(&server, "STRLEN a"), length.to_string());
}

fn empty_collections_and_hashes_of_release_candidates_load_as_in_redis(program: &str) {
    let far = 4_000_000_000_000_u64;
    let empty = b"\x01\x01l\0\x02\x01s\0\x04\x01h\0\x05\x01z\0\x12\x01q\0\x10\x01p\x07\x07\0\0\0\0\0\xff";
    let table = [&b"\x16\x01a\x02\x81"[..], &far.to_be_bytes(), b"\x01f\x01v\0\x01g\x01w"].concat();
    let packed =
        [&b"\x17\x01b\x17\x17\0\0\0\x03\0\x81f\x02\x81v\x02\xf4"[..], &far.to_le_bytes(), b"\x09\xff"].concat();
    let files = snapshot(&[empty, &table, &packed]);
    let server = started_on(program, &LOG_OFF, &files);
    assert_eq!(run(&server, "DBSIZE"), "2");
    assert_eq!(run(&server, "HMGET a f g"), "v w");
    assert_eq!(run(&server, "HPEXPIRETIME a FIELDS 2 f g"), format!("{far} -1"));
    assert_eq!(run(&server, "HPEXPIRETIME b FIELDS 1 f"), far.to_string());
    assert_says(&server.log(), &["empty keys skipped: 6"]);
    tool(&["check-rdb", &at(&server, "dump.rdb")]);
    tool(&["check-aof", &at(&server, "dump.rdb")]);
}
test_ours_and!(["redis-8.2"], empty_collections_and_hashes_of_release_candidates_load_as_in_redis);

#[test]
fn the_server_and_check_rdb_give_the_same_reason_for_a_refused_snapshot() {
    for (files, reason) in [
        (one_file("dump.rdb", b"\x1f\x8b\x08\0\0\0\0\0\0\x03packed"), "compressed with gzip"),
        (one_file("dump.rdb", b"<html>Not found</html>"), "not an RDB file"),
        (snapshot(&[b"\0\x01k\x01v\0\x01k\x01w"]), "twice in the file"),
        (snapshot(&[b"\xf5\x0e#!lua name=a\n("]), "library of functions"),
    ] {
        for options in [LOG_ON, LOG_OFF] {
            let mut server = prepared("ours", &options, &files);
            for text in [refusal(&mut server), failing_tool(&["check-rdb", &at(&server, "dump.rdb")])] {
                assert!(text.contains(reason) && !text.contains("--fix"), "{text}");
            }
        }
    }
}

#[test]
fn cutting_away_readable_data_is_never_recommended_and_keeps_the_bytes() {
    let rest = [&b"?"[..], &records("SET b 2")].concat();
    let mut server = prepared("ours", &[], &one_file("appendonly.aof", &[&records("SET a 1")[..], &rest].concat()));
    for text in [refusal(&mut server), failing_tool(&["check-aof", &at(&server, "appendonly.aof")])] {
        assert!(text.contains("backup") && !text.contains("--fix"), "{text}");
    }
    tool(&["check-aof", "--fix", "--discard-after-damage", &at(&server, "appendonly.aof")]);
    assert_eq!(std::fs::read(at(&server, "appendonly.aof.cut-1")).unwrap(), rest);
}

fn long_annotations_and_an_unended_last_comment_load_as_in_redis(program: &str) {
    let annotation = format!("#{}\r\n", "x".repeat(1020));
    let mut files = one_file(INCREMENT, &[annotation.as_bytes(), &records("SET a 1")].concat());
    files.extend(one_file(MANIFEST, b"file appendonly.aof.1.incr.aof seq 1 type i\n# checked"));
    assert_eq!(run(&started_on(program, &LOG_ON, &files), "GET a"), "1");
}
test_ours_and!(["redis-7.0", "redis-8.2", "valkey-9.1"], long_annotations_and_an_unended_last_comment_load_as_in_redis);

#[test]
fn records_behind_a_damaged_length_are_kept_when_the_start_cuts_them() {
    let rest = [&b"*2\r\n$3\r\nDEL\r\n$900\r\nx\r\n"[..], &records("SET b 2")].concat();
    let server = started_on("ours", &[], &one_file("appendonly.aof", &[&records("SET a 1")[..], &rest].concat()));
    assert_eq!(run(&server, "KEYS *"), "a");
    let (kept, _) = files_in(server.folder()).into_iter().find(|(_, bytes)| *bytes == rest).expect("they are kept");
    assert_says(&server.log(), &[kept.to_str().unwrap()]);
}
