//! Vector sets travel between this server and Redis 8.8, and stay exact on replicas and in replay.

use super::group::Peer;
use simurgh_tests::kit::{ask, ask_ok, assert_has, run_background_job};
use simurgh_tests::random::TestRandom;
use simurgh_tests::resp::RespValue;
use std::ops::Range;

const REDIS: &str = "redis-8.8";

/// Each key, with the words before and after the vectors that are added to it. A small M fills the lists of links.
const SETS: [(&str, &str, &str); 4] =
    [("q8", "", "M 4"), ("floats", "", "NOQUANT"), ("bits", "", "BIN M 8"), ("reduced", "REDUCE 4", "NOQUANT M 4")];

fn vector(seed: u64) -> String {
    let mut random = TestRandom::new(seed);
    (0..6).fold("VALUES 6".to_owned(), |words, _| format!("{words} {}", random.below(2001) as f64 / 1000.0 - 1.0))
}

/// Adds elements, and removes every fourth of them again.
fn write(peer: &mut Peer, numbers: Range<u64>) {
    for (key, before, after) in SETS {
        for number in numbers.clone() {
            let attributes = format!(r#"SETATTR {{"n":{number}}}"#);
            let request = format!("VADD {key} {before} {} e{number} {after} EF 30 {attributes}", vector(number));
            ask_ok(&mut peer.client, &request.split_whitespace().collect::<Vec<_>>());
        }
        for number in numbers.clone().step_by(4) {
            assert_eq!(peer.ask(&format!("VREM {key} e{number}")), "1");
        }
        assert_eq!(peer.ask(&format!("VSETATTR {key} e{} changed", numbers.start + 1)), "1");
    }
}

fn dump(peer: &mut Peer, key: &str) -> Vec<u8> {
    let RespValue::Bulk(payload) = peer.client.ask(&["DUMP", key]).unwrap() else { panic!("no {key}") };
    payload
}

/// Compares the elements, and searches through both graphs.
#[track_caller]
fn assert_same(expected: &mut Peer, found: &mut Peer) {
    for (key, ..) in SETS {
        let names = expected.ask(&format!("VRANGE {key} - +"));
        let mut reads = vec![format!("VRANGE {key} - +"), format!("VDIM {key}")];
        for name in names.split(' ').step_by(5) {
            reads.extend([format!("VEMB {key} {name} RAW"), format!("VGETATTR {key} {name}")]);
        }
        // Binary vectors have many equal scores, which each server orders in its own way.
        if key != "bits" {
            reads.push(format!("VSIM {key} {} TRUTH FILTER .n%3", vector(999)));
        }
        for read in reads {
            assert_eq!(ask_ok(&mut expected.client, &read), ask_ok(&mut found.client, &read), "{read}");
        }
    }
    for peer in [expected, found] {
        let search = |seed| format!("VSIM floats {} COUNT 1 EF 10", vector(seed));
        let hits = (0..20).filter(|seed| peer.ask(&search(4 * seed + 1)) == format!("e{}", 4 * seed + 1)).count();
        assert!(hits >= 18, "{hits} of 20 elements are found by their own vectors");
    }
}

/// Gives the sets of one server to a server of the other kind. Both then take the same writes.
fn both_ways(transfer: fn(&mut Peer, &mut Peer)) {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut source, mut target) = (Peer::of(from, ""), Peer::of(to, ""));
        write(&mut source, 0..80);
        transfer(&mut source, &mut target);
        assert_same(&mut source, &mut target);
        write(&mut source, 80..100);
        write(&mut target, 80..100);
        assert_same(&mut source, &mut target);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn vector_sets_travel_by_restore() {
    both_ways(|source, target| {
        for (key, ..) in SETS {
            ask_ok(&mut target.client, &[b"RESTORE", key.as_bytes(), b"0", &dump(source, key)]);
        }
    });
}

#[test]
#[ignore = "needs the oracles"]
fn vector_sets_travel_in_a_snapshot() {
    both_ways(|source, target| {
        assert_eq!(source.ask("SAVE"), "OK");
        target.server.kill();
        std::fs::copy(source.server.folder().join("dump.rdb"), target.server.folder().join("dump.rdb")).unwrap();
        target.launch();
    });
}

#[test]
#[ignore = "needs the oracles"]
fn vector_sets_travel_in_a_full_sync_and_in_the_stream() {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut primary, mut replica) = (Peer::of(from, ""), Peer::of(to, ""));
        write(&mut primary, 0..80);
        replica.follow(primary.port());
        replica.catch_up(&mut primary);
        write(&mut primary, 80..100);
        // Redis 8.8 does not send its replicas the new vector of an element that exists.
        if from == "ours" {
            assert_eq!(primary.ask(&format!("VADD q8 {} e1 M 4", vector(500))), "0");
        }
        replica.catch_up(&mut primary);
        assert_same(&mut primary, &mut replica);
        assert_eq!(primary.info("sync_full"), "1");
    }
}

#[test]
fn a_replica_and_a_replay_have_the_links_of_their_primary() {
    for preamble in ["yes", "no"] {
        let mut primary = Peer::ours(&format!("--appendonly yes --aof-use-rdb-preamble {preamble}"));
        write(&mut primary, 0..40);
        let mut replica = primary.replica("");
        run_background_job(&mut primary.client, "BGREWRITEAOF");
        write(&mut primary, 40..70);
        assert_eq!(primary.ask(&format!("VADD q8 {} e1 M 4", vector(500))), "0");
        replica.assert_copy_of(&mut primary);
        assert!(primary.server.terminate().unwrap().success());
        primary.launch();
        for (key, ..) in SETS {
            assert!(dump(&mut primary, key) == dump(&mut replica, key), "{key}, preamble {preamble}");
        }
        assert_eq!(primary.ask("DEBUG DIGEST"), replica.ask("DEBUG DIGEST"));
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_vector_without_a_length_is_refused_from_a_client_and_taken_from_redis() {
    let mut redis = Peer::of(REDIS, "");
    let (mut replica, mut alone) = (redis.replica(""), Peer::ours(""));
    for request in ["VADD v VALUES 2 inf 1 a", "VADD v VALUES 2 1e30 1 b"] {
        assert_has(&alone.ask(request), "its length is not a finite");
        assert_eq!(redis.ask(request), "1");
    }
    redis.ask("VADD v VALUES 2 1 1 c");
    replica.catch_up(&mut redis);
    assert_eq!([alone.ask("EXISTS v"), replica.ask("VCARD v"), replica.ask("VSIM v ELE c COUNT 1")], ["0", "3", "c"]);
    assert_eq!(replica.ask("DEBUG RELOAD"), "OK");
}

#[test]
fn a_size_is_refused_before_it_is_allocated() {
    let mut ours = Peer::ours("--maxmemory 30mb");
    let blob = "aaaa".repeat(65_536);
    for (outputs, refusal) in [("65536", "larger than 64 MiB"), ("200", "larger than 'maxmemory'")] {
        assert_has(&ask(&mut ours.client, &["VADD", "v", "REDUCE", outputs, "FP32", &blob, "a"]), refusal);
    }
    assert_eq!(ours.ask("VADD v VALUES 1 1 a M 4096 EF 1000000"), "1");
    assert_eq!(ours.ask("VSIM v ELE a COUNT 9223372036854775807 FILTER-EF 9223372036854775807"), "a");
    assert_has(&ours.ask("VRANDMEMBER v -9223372036854775808"), "out of range");
}
