//! The five sketches travel between this server and RedisBloom, and stay exact on replicas and in replay.

use super::group::Peer;
use simurgh_tests::kit::{ask_ok, assert_has, info_number, run_background_job, wait_until};
use simurgh_tests::resp::RespValue;

const REDIS: &str = "redis-bloom-2.8";

/// Keys whose stored form is the same on both servers. The large ones have several pages.
const IDENTICAL: [&str; 6] = ["bloom", "large-bloom", "early-bloom", "cuckoo", "cms", "large-cms"];
const OTHERS: [&str; 2] = ["topk", "digest"];

/// Without compression, equal values have equal payloads.
fn start(program: &str) -> Peer {
    Peer::of(program, "--rdbcompression no")
}

/// The header of an empty filter as early versions of RedisBloom made it: with 32-bit hashes, and 2^7 bits.
fn early_header() -> Vec<u8> {
    let front = [0, 0, 1, 0, 2].map(u32::to_le_bytes);
    let layer = [16, 128, 0, 0.01_f64.to_bits(), 9.585_058_377_367_446_f64.to_bits()].map(u64::to_le_bytes);
    [front.as_flattened(), layer.as_flattened(), &7_u32.to_le_bytes(), &13_u64.to_le_bytes(), &[7]].concat()
}

fn create(peer: &mut Peer, decay: &str) {
    for request in [
        "BF.RESERVE bloom 0.003 10 EXPANSION 3",
        "BF.RESERVE large-bloom 0.001 60000",
        "CF.RESERVE cuckoo 32 BUCKETSIZE 3 EXPANSION 2",
        "CMS.INITBYPROB cms 0.1 0.01",
        "CMS.INITBYDIM large-cms 5000 5",
        "TDIGEST.CREATE digest COMPRESSION 20",
    ] {
        ask_ok(&mut peer.client, request);
    }
    ask_ok(&mut peer.client, &[b"BF.LOADCHUNK".as_slice(), b"early-bloom", b"1", &early_header()]);
    write(peer, 0);
    replace_top_k(peer, decay, 0);
}

/// The oracle never decays a top-k that it has loaded, even its own, so only a new one can take the same writes on both servers.
fn replace_top_k(peer: &mut Peer, decay: &str, round: u32) {
    ask_ok(&mut peer.client, "DEL topk");
    ask_ok(&mut peer.client, &format!("TOPK.RESERVE topk 5 8 3 {decay}"));
    ask_ok(&mut peer.client, &format!("TOPK.ADD topk {}", items(round)));
}

fn items(round: u32) -> String {
    (0..200).map(|number| format!("{} ", (number * 37 + round * 1000) % 1009)).collect()
}

fn write(peer: &mut Peer, round: u32) {
    let items = items(round);
    for command in ["BF.MADD bloom", "BF.MADD large-bloom", "BF.MADD early-bloom", "CF.INSERT cuckoo ITEMS"] {
        ask_ok(&mut peer.client, &format!("{command} {items}"));
    }
    for command in ["CMS.INCRBY cms", "CMS.INCRBY large-cms", "TDIGEST.ADD digest"] {
        ask_ok(&mut peer.client, &format!("{command} {items}"));
    }
    for item in items.split(' ').take(40) {
        ask_ok(&mut peer.client, &["CF.DEL", "cuckoo", item]);
    }
    ask_ok(&mut peer.client, "CMS.MERGE large-cms 2 large-cms large-cms WEIGHTS 3 -1");
}

fn dump(peer: &mut Peer, key: &str) -> Vec<u8> {
    let RespValue::Bulk(payload) = peer.client.ask(&["DUMP", key]).unwrap() else { panic!("no {key}") };
    payload
}

#[track_caller]
fn assert_same(expected: &mut Peer, found: &mut Peer) {
    for key in IDENTICAL {
        let (expected, found) = (dump(expected, key), dump(found, key));
        // The last ten bytes are the server's version of the format, and a checksum.
        assert!(expected[..expected.len() - 10] == found[..found.len() - 10], "{key}");
    }
    for read in [
        "TOPK.LIST topk WITHCOUNT",
        "TDIGEST.QUANTILE digest 0 0.001 0.1 0.33 0.5 0.9 1",
        "TDIGEST.CDF digest 5 300.5 999",
        "TDIGEST.TRIMMED_MEAN digest 0.2 0.7",
    ] {
        assert_eq!(ask_ok(&mut expected.client, read), ask_ok(&mut found.client, read), "{read}");
    }
}

/// Gives the sketches of one server to a server of the other kind. Both then take the same writes.
fn both_ways(transfer: fn(&mut Peer, &mut Peer)) {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut source, mut target) = (start(from), start(to));
        create(&mut source, "1");
        transfer(&mut source, &mut target);
        assert_same(&mut source, &mut target);
        // The oracle takes this for a write, so a replica cannot be asked.
        let counts = format!("TOPK.COUNT topk {}", items(0));
        assert_eq!(source.ask(&counts), target.ask(&counts));
        write(&mut source, 1);
        write(&mut target, 1);
        assert_same(&mut source, &mut target);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn the_same_writes_make_the_same_sketches() {
    let (mut ours, mut redis) = (start("ours"), start(REDIS));
    create(&mut ours, "1");
    create(&mut redis, "1");
    assert_same(&mut redis, &mut ours);
}

#[test]
#[ignore = "needs the oracles"]
fn sketches_travel_by_restore() {
    both_ways(|source, target| {
        for key in IDENTICAL.into_iter().chain(OTHERS) {
            ask_ok(&mut target.client, &[b"RESTORE", key.as_bytes(), b"0", &dump(source, key)]);
        }
    });
}

#[test]
#[ignore = "needs the oracles"]
fn sketches_travel_in_a_snapshot() {
    both_ways(|source, target| {
        for request in ["CONFIG SET rdbcompression yes", "SAVE", "CONFIG SET rdbcompression no"] {
            assert_eq!(source.ask(request), "OK");
        }
        target.server.kill();
        std::fs::copy(source.server.folder().join("dump.rdb"), target.server.folder().join("dump.rdb")).unwrap();
        target.launch();
    });
}

#[test]
#[ignore = "needs the oracles"]
fn sketches_travel_in_a_full_sync_and_in_the_stream() {
    for (from, to) in [("ours", REDIS), (REDIS, "ours")] {
        let (mut primary, mut replica) = (start(from), start(to));
        ask_ok(&mut primary.client, "CONFIG SET repl-diskless-sync-delay 0");
        create(&mut primary, "1");
        replica.follow(primary.port());
        replica.catch_up(&mut primary);
        assert_same(&mut primary, &mut replica);
        write(&mut primary, 1);
        replace_top_k(&mut primary, "1", 1);
        replica.catch_up(&mut primary);
        assert_same(&mut primary, &mut replica);
        assert_eq!(primary.info("sync_full"), "1");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_lone_value_that_redis_leaves_out_of_its_payload_is_recovered() {
    let (mut ours, mut redis) = (start("ours"), start(REDIS));
    ask_ok(&mut redis.client, "TDIGEST.CREATE digest");
    ask_ok(&mut redis.client, "TDIGEST.ADD digest 4.5");
    ask_ok(&mut ours.client, &[b"RESTORE".as_slice(), b"digest", b"0", &dump(&mut redis, "digest")]);
    assert_eq!(ours.ask("TDIGEST.QUANTILE digest 0.5"), "4.5");
}

#[test]
fn decay_and_reads_leave_replicas_and_replay_exact() {
    for preamble in ["yes", "no"] {
        let mut primary = Peer::ours(&format!("--appendonly yes --aof-use-rdb-preamble {preamble}"));
        create(&mut primary, "0.9");
        let mut replica = primary.replica("");
        run_background_job(&mut primary.client, "BGREWRITEAOF");
        for round in 1..3 {
            ask_ok(&mut primary.client, "TDIGEST.QUANTILE digest 0.5");
            write(&mut primary, round);
            ask_ok(&mut primary.client, &format!("TOPK.ADD topk {}", items(round)));
        }
        replica.assert_copy_of(&mut primary);
        let digest = primary.ask("DEBUG DIGEST");
        assert!(primary.server.terminate().unwrap().success());
        primary.launch();
        assert_eq!(primary.ask("DEBUG DIGEST"), digest, "preamble {preamble}");
    }
}

#[test]
fn limits_bind_a_client_and_not_a_replica() {
    let mut primary = Peer::ours("--proto-max-bulk-len 1mb");
    let mut replica = primary.replica("");
    // The second layer would have 12 MB, which only the replica allows.
    ask_ok(&mut primary.client, "BF.RESERVE bloom 0.01 2 EXPANSION 4000000");
    assert_has(&primary.ask("BF.MADD bloom a b c d"), "proto-max-bulk-len");
    assert_eq!(primary.ask("BF.CARD bloom"), "2");
    replica.assert_copy_of(&mut primary);

    ask_ok(&mut primary.client, "CONFIG SET proto-max-bulk-len 512mb");
    ask_ok(&mut replica.client, "CONFIG SET proto-max-bulk-len 1mb");
    ask_ok(&mut primary.client, "CMS.INITBYDIM cms 1100000 1");
    replica.assert_copy_of(&mut primary);
}

#[test]
fn a_size_is_refused_before_it_is_allocated() {
    let mut ours = Peer::ours("");
    let requests = |size: &str| {
        [
            format!("BF.RESERVE key 0.01 {size}"),
            format!("BF.INSERT key CAPACITY {size} ITEMS a"),
            format!("CF.RESERVE key {size}"),
            format!("CF.INSERT key CAPACITY {size} ITEMS a"),
            format!("CMS.INITBYDIM key {size} 2"),
            format!("TOPK.RESERVE key 1 {size} 2 0.9"),
        ]
    };
    for request in requests("4000000000") {
        assert_has(&ours.ask(&request), "proto-max-bulk-len");
    }
    for request in requests("9223372036854775807") {
        assert_ne!(ours.ask(&request), "OK");
    }
    assert_has(&ours.ask("CMS.INITBYDIM key 1 1001"), "depth must be at most");
    assert_has(&ours.ask("TOPK.RESERVE key 1000001"), "k must be at most");
    assert_has(&ours.ask("TDIGEST.CREATE key COMPRESSION 100001"), "compression must be at most");
    ask_ok(&mut ours.client, "CMS.INITBYDIM large 10000000 1");
    assert_has(&ours.ask(&format!("CMS.MERGE large 100 {}", "large ".repeat(100))), "proto-max-bulk-len");
    ask_ok(&mut ours.client, "DEL large");

    ask_ok(&mut ours.client, "CONFIG SET maxmemory 100mb");
    for request in requests("200000000") {
        assert_has(&ours.ask(&request), "larger than 'maxmemory'");
    }
    assert_eq!(ours.ask("DBSIZE"), "0");
}

#[test]
fn an_empty_sketch_and_its_copy_count_in_full() {
    let mut ours = Peer::ours("");
    ask_ok(&mut ours.client, "CMS.INITBYDIM first 10000000 1");
    ask_ok(&mut ours.client, "COPY first second");
    wait_until("the allocator counts both", || info_number(&mut ours.client, "used_memory") > 80_000_000);
}

#[test]
fn a_client_cannot_make_a_sketch_that_would_not_load() {
    let mut peer = start("ours");
    assert_has(&peer.ask("CF.RESERVE large 2000000000"), "maximum allowed size");
    peer.ask("TDIGEST.CREATE digest COMPRESSION 1");
    peer.ask("TDIGEST.ADD digest 0");
    for number in 1..=50 {
        peer.ask("TDIGEST.MERGE digest 1 digest");
        peer.ask(&format!("TDIGEST.ADD digest {number} -{number}"));
    }
    assert_eq!(peer.ask("DEBUG RELOAD"), "OK");
}

#[test]
#[ignore = "needs the oracles"]
fn a_filter_made_by_the_directives_is_the_same_under_other_directives() {
    let directives = "--bf-error-rate 0.00001 --bf-initial-size 5000 --bf-expansion-factor 3 --cf-initial-size 4096 --cf-bucket-size 4";
    let mut primary = Peer::ours(directives);
    let mut followers = [Peer::ours("--bf-initial-size 7 --cf-bucket-size 100"), start(REDIS)];
    for follower in &mut followers {
        follower.follow(primary.port());
        follower.catch_up(&mut primary);
    }
    for write in [
        "BF.ADD a x",
        "BF.INSERT b ITEMS x y",
        "BF.RESERVE c 0.1 10",
        "CF.ADD d x",
        "CF.RESERVE e 100",
        "CF.INSERT e CAPACITY 8 ITEMS x",
    ] {
        ask_ok(&mut primary.client, write);
    }
    ask_ok(&mut primary.client, "BF.INSERT fixed NONSCALING EXPANSION 4 ITEMS x");
    followers[0].assert_copy_of(&mut primary);
    assert_has(&primary.ask("BF.INFO a"), "Capacity 5000");
    assert_has(&primary.ask("BF.INFO c"), "Expansion rate 3");
    assert_has(&primary.ask("CF.INFO d"), "Number of buckets 1024");
    for follower in &mut followers {
        follower.catch_up(&mut primary);
        for read in [
            "BF.INFO a",
            "BF.INFO b",
            "BF.INFO c",
            "BF.INFO fixed",
            "BF.EXISTS fixed x",
            "CF.INFO d",
            "CF.INFO e",
            "BF.MEXISTS b x y z",
        ] {
            assert_eq!(follower.ask(read), primary.ask(read), "{read}");
        }
    }
}
