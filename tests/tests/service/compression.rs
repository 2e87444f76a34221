//! `string-compression` saves memory, and changes nothing else that a client or a file shows.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, info_number, run_background_job, start};
use simurgh_tests::resp::RespValue;

/// Each runs on a fresh copy of the document in `k`.
const REQUESTS: &[&str] = &[
    "GET k",
    "MGET k missing k",
    "STRLEN k",
    "GETRANGE k 10 -10",
    "OBJECT ENCODING k",
    "DIGEST k",
    "DUMP k",
    "GETEX k PXAT 99999999999999",
    "GETDEL k",
    "SET k other GET",
    "SET k other IFEQ something",
    "APPEND k more",
    "SETRANGE k 5 changed",
    "SETRANGE k 20000 far",
    "GETBIT k 77",
    "SETBIT k 77 1",
    "BITCOUNT k 3 500",
    "BITPOS k 0 100",
    "BITOP NOT other k",
    "BITFIELD k GET u8 8 INCRBY u8 16 1",
    "INCR k",
    "INCRBYFLOAT k 1",
    "INCREX k",
    "PFADD k item",
    "PFCOUNT k",
    "LPUSH k item",
    "LCS k k LEN",
    "COPY k other REPLACE",
    "RENAME k other",
    "SORT names BY nosort GET *",
    "EVAL \"return redis.sha1hex(redis.call('GET', KEYS[1]))\" 1 k",
];

fn document() -> String {
    let item = |number| format!(r#"{{"sku":"SKU-{number:06}","quantity":{},"in_stock":true}}"#, number % 7);
    format!("[{}]", (0..40).map(item).collect::<Vec<_>>().join(","))
}

#[track_caller]
fn assert_compressed(client: &mut TestClient, key: &str) {
    assert_eq!(ask(client, &["GET", key]), document());
    let bytes: usize = ask(client, &["MEMORY", "USAGE", key]).parse().unwrap();
    assert!(bytes < document().len() / 2, "{key} takes {bytes} bytes");
}

#[test]
fn every_reply_is_as_without_compression() {
    let [plain, lz4, deflate] = ["no", "lz4", "deflate"].map(|codec| {
        let server = start(&["--string-compression", codec, "--enable-debug-command", "yes"]);
        let mut client = connect(&server);
        ask_ok(&mut client, "RPUSH names k");
        let outcome = |request: &&str| {
            ask_ok(&mut client, &["SET", "k", &document()]);
            if codec != "no" {
                assert_compressed(&mut client, "k");
            }
            [*request, "DEBUG DIGEST", "INFO keysizes"].map(|request| ask(&mut client, request))
        };
        REQUESTS.iter().map(outcome).collect::<Vec<_>>()
    });
    assert_eq!(lz4, plain);
    assert_eq!(deflate, plain);
}

#[test]
fn strings_are_compressed_however_they_arrive() {
    for engine in ["none", "fjall"] {
        let mut server = start(&["--string-compression", "deflate", "--storage-engine", engine]);
        let mut client = connect(&server);
        ask_ok(&mut client, &["MSET", "in-base", &document()]);
        run_background_job(&mut client, "BGREWRITEAOF");
        let RespValue::Bulk(payload) = client.ask(&["DUMP", "in-base"]).unwrap() else { panic!("a payload") };
        ask_ok(&mut client, &[b"RESTORE".as_slice(), b"restored", b"0", &payload]);
        ask_ok(&mut client, &["SETEX", "expiring", "9000", &document()]);
        let keys = ["in-base", "restored", "expiring"];
        keys.iter().for_each(|key| assert_compressed(&mut client, key));
        server.kill();
        server.launch().unwrap();
        let mut client = connect(&server);
        keys.iter().for_each(|key| assert_compressed(&mut client, key));
        ask_ok(&mut client, "CONFIG SET string-compression no");
        keys.iter().for_each(|key| assert_compressed(&mut client, key));
    }
}

#[test]
fn a_hyperloglog_that_is_written_as_a_string_still_counts() {
    let server = start(&["--string-compression", "lz4", "--hll-sparse-max-bytes", "0"]);
    let mut client = connect(&server);
    ask_ok(&mut client, "PFADD sketch a b c");
    let RespValue::Bulk(bytes) = client.ask(&["GET", "sketch"]).unwrap() else { panic!("a string") };
    ask_ok(&mut client, &[b"SET".as_slice(), b"copy", &bytes]);
    assert_eq!(["PFADD copy d", "PFCOUNT copy"].map(|request| ask(&mut client, request)), ["1", "4"]);
}

#[test]
fn many_strings_at_once_are_a_long_command() {
    for (codec, long_commands) in [("no", 0), ("deflate", 2)] {
        let server = start(&["--string-compression", codec, "--threads", "2"]);
        let (mut client, document) = (connect(&server), document());
        ask_ok(&mut client, &[vec!["MSET"], ["k", &document].repeat(100)].concat());
        ask_ok(&mut client, &[vec!["MGET"], vec!["k"; 100]].concat());
        assert_eq!(info_number(&mut client, "long_commands"), long_commands);
    }
}
