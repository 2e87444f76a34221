//! Arrays travel between this server and Redis 8.8, by RESTORE, `dump.rdb` and replication.

use super::group::Peer;
use simurgh_tests::kit::ask_ok;
use simurgh_tests::resp::RespValue;

const REDIS: &str = "redis-8.8";
const KEYS: [&str; 4] = ["mixed", "ring", "spent", "large"];

/// Every form of an element, a wrapped ring, a spent cursor, and a value that is written in steps.
fn fill(peer: &mut Peer) {
    let many: Vec<String> = (0..5000).map(|number| format!("element-{number}")).collect();
    for request in [
        "ARSET mixed 0 7 -1 2305843009213693952 1.0 -0.0 3.141592653589793 0.1 \"\" short \"\\xff not so short\"",
        "ARMSET mixed 8388608 far 18446744073709551614 last",
        "ARRING ring 5 a b c d e f g",
        "ARSET spent 0 x",
        "ARSEEK spent 18446744073709551615",
        &format!("ARINSERT large {}", many[..2500].join(" ")),
        &format!("ARINSERT large {}", many[2500..].join(" ")),
    ] {
        ask_ok(&mut peer.client, request);
    }
    ask_ok(&mut peer.client, &["ARSET", "large", "7", &"long".repeat(50_000)]);
}

/// Writes whose outcome depends on the cursors.
fn go_on(peer: &mut Peer) {
    for request in [
        "ARRING ring 7 h",
        "ARRING ring 4 i j",
        "ARRING spent 4 y",
        "ARINSERT large z",
        "ARINSERT mixed first",
        "ARDEL mixed 1 8388608",
        "ARDELRANGE large 4200 100",
    ] {
        ask_ok(&mut peer.client, request);
    }
}

#[track_caller]
fn assert_same(expected: &mut Peer, found: &mut Peer) {
    for key in KEYS {
        assert_ne!(expected.ask(&format!("ARCOUNT {key}")), "0");
        for read in [format!("ARSCAN {key} 0 18446744073709551614"), format!("ARNEXT {key}")] {
            assert!(expected.ask(&read) == found.ask(&read), "{read}");
        }
    }
}

/// Gives the arrays of a server of `from` to one of `to`. Both then take the same writes.
fn both_ways(transfer: fn(&mut Peer, &str) -> Peer) {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let mut source = Peer::of(from, "");
        fill(&mut source);
        let mut target = transfer(&mut source, to);
        assert_same(&mut source, &mut target);
        go_on(&mut source);
        go_on(&mut target);
        assert_same(&mut source, &mut target);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn arrays_travel_by_restore() {
    both_ways(|source, program| {
        let mut target = Peer::of(program, "");
        for key in KEYS {
            let RespValue::Bulk(payload) = source.client.ask(&["DUMP", key]).unwrap() else { panic!("no {key}") };
            ask_ok(&mut target.client, &[b"RESTORE", key.as_bytes(), b"0", &payload]);
        }
        target
    });
}

#[test]
#[ignore = "needs the oracles"]
fn arrays_travel_in_a_snapshot() {
    both_ways(|source, program| {
        assert_eq!(source.ask("SAVE"), "OK");
        let mut target = Peer::of(program, "");
        target.server.kill();
        std::fs::copy(source.server.folder().join("dump.rdb"), target.server.folder().join("dump.rdb")).unwrap();
        target.launch();
        target
    });
}

#[test]
#[ignore = "needs the oracles"]
fn arrays_travel_in_a_full_sync_and_in_the_stream() {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut primary, mut replica) = (Peer::of(from, ""), Peer::of(to, ""));
        fill(&mut primary);
        replica.follow(primary.port());
        replica.catch_up(&mut primary);
        assert_same(&mut primary, &mut replica);
        for write in [go_on, fill] {
            write(&mut primary);
            replica.catch_up(&mut primary);
            assert_same(&mut primary, &mut replica);
        }
        assert_eq!(primary.info("sync_full"), "1");
    }
}

#[test]
fn arrays_are_replayed_and_rewritten() {
    for preamble in ["yes", "no"] {
        let mut ours = Peer::ours(&format!("--appendonly yes --aof-use-rdb-preamble {preamble}"));
        fill(&mut ours);
        simurgh_tests::kit::run_background_job(&mut ours.client, "BGREWRITEAOF");
        assert_eq!(ours.info("aof_last_bgrewrite_status"), "ok");
        go_on(&mut ours);
        let digest = ours.ask("DEBUG DIGEST");
        assert!(ours.server.terminate().unwrap().success());
        ours.launch();
        assert_eq!(ours.ask("DEBUG DIGEST"), digest, "preamble {preamble}");
    }
}
