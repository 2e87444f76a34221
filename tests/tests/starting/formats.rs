//! The stored folders from `tests/format-4` to `tests/format-13` open whole.

use super::operator::*;
use simurgh_tests::kit::{connect, info_number, wait_for_info, wait_for_reply, wait_until};
use simurgh_tests::server::{Server, free_address, repository};
use std::fs::File;

/// Requests and their replies.
type Contents = [(&'static str, &'static str)];

const OF_FORMAT_6: &Contents = &[
    ("DBSIZE", "10"),
    ("FLAGS.SET flags 0", "7"),
    ("GET text", "onetwo"),
    ("PEXPIRETIME text", "4000000000000"),
    ("LRANGE list 0 -1", "a b c"),
    ("ARMGET array 1000 1001 5", "a b c"),
    ("BF.MEXISTS bloom a b c", "1 1 0"),
    ("CF.COUNT cuckoo a", "2"),
    ("CMS.QUERY counts a", "7"),
    ("TOPK.LIST top", "a b"),
    ("TDIGEST.BYRANK digest 0 1 2", "1 2 9"),
    ("XLEN stream", "2"),
];

const OF_FORMAT_7: &Contents =
    &[("GET text", "onetwo"), ("PEXPIRETIME text", "4000000000000"), ("LINDEX list -1", "last")];

const IN_PAGES: &Contents = &[
    ("LPOS list last", "3000"),
    ("LINDEX list 1499", "element1500"),
    ("HLEN hash", "1200"),
    ("HMGET hash field1 field1200", "value1 value1200"),
    ("HPEXPIRETIME hash FIELDS 2 field7 field8", "4000000000000 -1"),
    ("SINTERCARD 2 set set", "1800"),
    ("ZRANK sorted member1200 WITHSCORE", "1199 1200"),
    ("XRANGE stream 1200 +", "1200-1 field value1200"),
    ("XPENDING stream readers", "1 2-1 2-1 first 1"),
    ("GETRANGE long 40000 -1", "end"),
];

const OF_FORMAT_10: &Contents = &[
    ("VSIM vectors ELE east", "east north west"),
    ("VGETATTR vectors east", r#"{"n":1}"#),
    ("JSON.GET doc:1", r#"{"title":"Quick foxes","n":[1,2.5,null]}"#),
    ("FT.SEARCH pages fox NOCONTENT", "1 doc:1"),
    ("FT.SUGGET words hel", "help hello"),
    ("TS.RANGE {s}raw - +", "1 1.5 2 2 11 4"),
    ("TS.RANGE {s}sums - +", "0 3.5"),
    ("TS.QUERYINDEX room=hall", "{s}raw"),
];

const OF_FORMAT_12: &Contents = &[
    ("STRLEN long", "120000"),
    ("GETRANGE long 69996 70007", "1750middle00"),
    ("GETRANGE long -6 -1", "003000"),
    ("TS.RANGE series 1000 1001", "1000 131 1001 125.125"),
    ("TS.RANGE series - + AGGREGATION count 10000", "0 4001"),
    ("XPENDING stream readers", "1398 3-1 1400-1 first 1398"),
    ("ZCARD board", "2700"),
    ("ZCOUNT board -inf 301", "1"),
    // The name of the member 300 is a leftover.
    (r#"EVAL "return redis.call('ZSCORE', KEYS[1], 300 .. string.rep('-', 1000))" 1 board"#, "Nil"),
    (r#"EVAL "return redis.call('ZRANK', KEYS[1], 302 .. string.rep('-', 1000))" 1 board"#, "1"),
];

fn open_whole(name: &str, options: &str, contents: &Contents) -> Server {
    let options = format!("--group-port {} {options}", free_address().unwrap().port());
    let files = files_in(&repository().join("tests").join(name));
    let mut server = prepared("ours", &[], &files);
    server.options.extend(options.split_whitespace().map(str::to_owned));
    if name == "format-6/engine" {
        let journal = File::options().write(true).open(server.aof_folder().join("engine/records/0.jnl"));
        journal.unwrap().set_len(64 << 20).unwrap();
    }
    server.launch().unwrap();
    wait_for_reply(&mut connect(&server), "DEL absent", "0");
    for (request, reply) in contents {
        assert_eq!(run(&server, request), *reply, "{name}: {request}");
    }
    for line in ["skipped", "was cut", "new id", "as a new node"] {
        assert!(!server.has_logged(line), "{}", server.whole_log());
    }
    server
}

#[test]
fn data_of_format_3_opens_whole() {
    open_whole("format-6/types", "", OF_FORMAT_6);
}

#[test]
fn a_group_of_format_4_opens_whole() {
    let mut server = open_whole("format-4/group", "", OF_FORMAT_6);
    wait_for_info(&mut connect(&server), "group_protocol", "6");
    // This start reads the state that the first one has written.
    server.kill();
    assert_whole_after_start(&mut server);
    assert_eq!(run(&server, "ACL USERS"), "app default");
}

#[test]
fn data_of_format_5_opens_whole() {
    for (name, options) in [("format-6/group", ""), ("format-6/cluster", "--cluster-enabled yes")] {
        let server = open_whole(name, options, OF_FORMAT_6);
        assert_eq!(run(&server, "ACL USERS"), "app default");
        // The stored version is 3. The leader raises it to the oldest that this release speaks, and no further.
        wait_for_info(&mut connect(&server), "group_protocol", "6");
    }
}

#[test]
fn data_of_format_6_opens_whole_and_moves_to_format_8() {
    let mut server = open_whole("format-6/engine", "--storage-engine fjall", OF_FORMAT_6);
    assert_eq!(run(&server, "COMPACT"), "OK");
    wait_for_info(&mut connect(&server), "engine_compaction_in_progress", "0");
    server.kill();
    assert!(server.aof_folder().join("engine/records/TABLES").exists());
    assert_whole_after_start(&mut server);
}

#[test]
fn a_kill_during_the_move_to_format_8_loses_nothing() {
    for micros in (0..12).map(|round| round * round * 150) {
        let mut server = open_whole("format-6/engine", "--storage-engine fjall", OF_FORMAT_6);
        run(&server, "BGREWRITEAOF");
        std::thread::sleep(std::time::Duration::from_micros(micros));
        server.kill();
        assert_whole_after_start(&mut server);
    }
}

#[test]
fn data_of_format_7_opens_whole() {
    let server = open_whole("format-10/group-7", "", OF_FORMAT_7);
    assert_eq!([run(&server, "DBSIZE"), run(&server, "ACL USERS")], ["2", "app default"]);
}

#[test]
fn an_engine_of_formats_8_to_10_opens_whole() {
    let server =
        open_whole("format-10/engine", "--storage-engine fjall", &[OF_FORMAT_7, IN_PAGES, OF_FORMAT_10].concat());
    assert_eq!(run(&server, "DBSIZE"), "12");
    assert!(info_number(&mut connect(&server), "engine_page_reads") > 5);
}

#[test]
fn data_of_formats_9_and_10_opens_whole() {
    for (name, options, users) in [
        ("format-10/types", "", "default"),
        ("format-10/group", "", "app default"),
        ("format-10/cluster", "--cluster-enabled yes", "app default"),
    ] {
        let server = open_whole(name, options, &[OF_FORMAT_7, OF_FORMAT_10].concat());
        assert_eq!([run(&server, "DBSIZE"), run(&server, "ACL USERS")], ["7", users], "{name}");
    }
}

#[test]
fn data_of_format_11_opens_whole() {
    for (name, options) in [("format-12/group", ""), ("format-12/cluster", "--cluster-enabled yes")] {
        let server = open_whole(name, options, &[OF_FORMAT_7, OF_FORMAT_10].concat());
        assert_eq!([run(&server, "DBSIZE"), run(&server, "ACL USERS")], ["7", "app default"], "{name}");
    }
}

#[test]
fn an_engine_of_format_12_opens_whole() {
    let contents = [OF_FORMAT_7, OF_FORMAT_10, OF_FORMAT_12].concat();
    let server = open_whole("format-12/engine", "--storage-engine fjall", &contents);
    assert_eq!(run(&server, "DBSIZE"), "11");
    assert!(info_number(&mut connect(&server), "engine_page_reads") > 5);
}

#[test]
fn the_notes_of_format_13_are_read() {
    // Without `cluster/users-loaded`, the ACL file would count as an edit, and the start would be refused.
    let contents = [("GET text", "onetwo"), ("AUTH app new", "OK")];
    let server = open_whole("format-13/edited", "--aclfile users.acl --repl-log-retention 2000000000", &contents);
    // The time in the name of the `.gap` file.
    wait_for_info(&mut connect(&server), "aof_oldest_restorable_time", "1799421945");
}

#[test]
fn a_group_of_format_13_opens_whole() {
    let contents = [("GET text", "one"), ("AUTH app new", "OK")];
    let server = open_whole("format-13/group", "--user app on >old ~* +@read", &contents);
    assert!(!server.has_logged("this node's files have other ones"), "{}", server.whole_log());
}

#[test]
fn a_boot_mark_of_format_13_is_taken_for_an_earlier_boot() {
    let server = open_whole("format-13/killed", "--cluster-enabled yes", &[("GET text", "one")]);
    let mark = server.folder().join("cluster/boot-00000000-0000-4000-8000-000000000000");
    wait_until("the node has caught up, and removes the mark", || !mark.exists());
}

fn assert_whole_after_start(server: &mut Server) {
    server.launch().unwrap();
    wait_for_reply(&mut connect(server), "DEL absent", "0");
    for (request, reply) in OF_FORMAT_6.iter().filter(|(request, _)| !request.starts_with("FLAGS.SET")) {
        assert_eq!(run(server, request), *reply, "{request}");
    }
}
