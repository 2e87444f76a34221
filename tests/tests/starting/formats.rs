//! The stored folders of `tests/format-6` open whole.

use super::operator::*;
use simurgh_tests::kit::{connect, wait_for_info, wait_for_reply};
use simurgh_tests::server::{Server, free_address, repository};
use std::fs::File;

const CONTENTS: [(&str, &str); 12] = [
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

fn open_whole(name: &str, options: &str) -> Server {
    let options = format!("--group-port {} {options}", free_address().unwrap().port());
    let files = files_in(&repository().join("tests/format-6").join(name));
    let mut server = prepared("ours", &options.split_whitespace().collect::<Vec<_>>(), &files);
    if name == "engine" {
        let journal = File::options().write(true).open(server.aof_folder().join("engine/records/0.jnl"));
        journal.unwrap().set_len(64 << 20).unwrap();
    }
    server.launch().unwrap();
    wait_for_reply(&mut connect(&server), "DEL absent", "0");
    for (request, reply) in CONTENTS {
        assert_eq!(run(&server, request), reply, "{name}: {request}");
    }
    for line in ["skipped", "was cut", "new id", "as a new node"] {
        assert!(!server.has_logged(line), "{}", server.whole_log());
    }
    server
}

#[test]
fn data_of_format_3_opens_whole() {
    open_whole("types", "");
}

#[test]
fn data_of_format_5_opens_whole() {
    for (name, options) in [("group", ""), ("cluster", "--cluster-enabled yes")] {
        assert_eq!(run(&open_whole(name, options), "ACL USERS"), "app default");
    }
}

#[test]
fn data_of_format_6_opens_whole_and_moves_to_format_8() {
    let mut server = open_whole("engine", "--storage-engine fjall");
    assert_eq!(run(&server, "COMPACT"), "OK");
    wait_for_info(&mut connect(&server), "engine_compaction_in_progress", "0");
    server.kill();
    assert!(server.aof_folder().join("engine/records/TABLES").exists());
    assert_whole_after_start(&mut server);
}

#[test]
fn a_kill_during_the_move_to_format_8_loses_nothing() {
    for micros in (0..12).map(|round| round * round * 150) {
        let mut server = open_whole("engine", "--storage-engine fjall");
        run(&server, "BGREWRITEAOF");
        std::thread::sleep(std::time::Duration::from_micros(micros));
        server.kill();
        assert_whole_after_start(&mut server);
    }
}

fn assert_whole_after_start(server: &mut Server) {
    server.launch().unwrap();
    wait_for_reply(&mut connect(server), "DEL absent", "0");
    for (request, reply) in CONTENTS.iter().filter(|(request, _)| !request.starts_with("FLAGS.SET")) {
        assert_eq!(run(server, request), *reply, "{request}");
    }
}
