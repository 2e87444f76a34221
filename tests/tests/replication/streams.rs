//! Streams with producers and released entries travel between us and Redis 8.8, and older servers are told why they get none.

use super::group::Peer;
use simurgh_tests::everything;
use simurgh_tests::kit::{assert_has, connect, read, send, wait_until};
use simurgh_tests::resp::RespValue;

/// Ids in the far future, so that no record expires. The stream is large enough for a snapshot in steps.
const FIRST: &str = "XADD x 99999999999999-1 f v;XCFGSET x IDMP-DURATION 500 IDMP-MAXSIZE 3;XGROUP CREATE x g 0;\
    XADD x IDMP p a * f 1;XADD x IDMP p b * f 2;XADD x IDMP q a * f 3;XADD x IDMP p a * f 1;\
    XREADGROUP GROUP g c STREAMS x >;XNACK x g FATAL IDS 2 99999999999999-3 99999999999999-1;\
    EVAL \"for i=1,3000 do redis.call('XADD','x','IDMP','r'..i%7,i,'*','f',string.rep('v',80)) end\" 0";
const LATER: &str = "XADD x IDMP p c * f 4;XADD x IDMP p d MAXLEN 9000 * f 5;XADD x IDMP p d * f 5;XADD x IDMPAUTO s * f 6;\
    XIDMPRECORD x q z 99999999999999-2;XNACK x g SILENT IDS 2 99999999999999-9 99999999999999-2 FORCE;\
    XREADGROUP GROUP g d CLAIM 1000000000 COUNT 1 STREAMS x >;XDEL x 99999999999999-1;XCLAIM x g d 0 99999999999999-1";

fn run(peer: &mut Peer, writes: &str) {
    for write in writes.split(';') {
        let reply = peer.ask(write.trim());
        assert!(!reply.starts_with("ERR"), "{write}: {reply}");
    }
}

/// What tells two such streams apart: counters, and who holds which entry since when. Each node counts its own duplicates.
fn state(peer: &mut Peer) -> String {
    let full = peer.ask("XINFO STREAM x FULL COUNT 20");
    assert_has(&full, "nacked-count");
    let between = |from: &str, to: &str| {
        let rest = &full[full.find(from).unwrap()..];
        &rest[..rest.find(to).unwrap()]
    };
    [between("last-generated-id", "iids-duplicates"), between(" entries ", "consumers")].concat()
}

/// Also checks the records and the order of release, which changes the stream.
fn final_state(peer: &mut Peer) -> Vec<String> {
    let mut all = vec![state(peer)];
    all.extend(["p a", "p b", "p d", "q a", "q z", "r4 3000"].map(|id| peer.ask(&format!("XADD x IDMP {id} * f v"))));
    let claimed = peer.ask("XREADGROUP GROUP g e CLAIM 1000000000 COUNT 2 STREAMS x >");
    all.extend(claimed.split(' ').filter(|word| word.contains('-')).map(str::to_owned));
    all
}

fn assert_travels(from: &str, to: &str) {
    let (mut primary, mut replica) = (Peer::of(from, "--appendonly yes --appendfsync always"), Peer::of(to, ""));
    run(&mut primary, FIRST);
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    assert_eq!(state(&mut replica), state(&mut primary), "after the full sync");
    run(&mut primary, LATER);
    replica.catch_up(&mut primary);
    replica.ask("REPLICAOF NO ONE");

    let mut restored = Peer::of(to, "");
    let RespValue::Bulk(payload) = everything::ask(&mut primary.client, &["DUMP", "x"]).unwrap() else { panic!() };
    everything::ask(&mut restored.client, &[b"RESTORE".as_slice(), b"x", b"0", &payload]).unwrap();

    assert_eq!(primary.ask("SAVE"), "OK");
    let folder = primary.server.folder().display().to_string();
    let mut loaded = Peer::of(to, "");
    loaded.server.kill();
    std::fs::copy(primary.server.folder().join("dump.rdb"), loaded.server.folder().join("dump.rdb")).unwrap();
    loaded.launch();

    let expected = final_state(&mut primary);
    assert_eq!(final_state(&mut replica), expected, "on the replica");
    assert_eq!(final_state(&mut restored), expected, "after RESTORE");
    assert_eq!(final_state(&mut loaded), expected, "from dump.rdb");

    run(&mut primary, "XNACK x g FAIL IDS 1 99999999999999-4");
    let expected = state(&mut primary);
    primary.server.kill();
    let mut heir = Peer::ours(&format!("--appendonly yes --stream-idmp-maxsize 1 --dir {folder}"));
    assert_eq!(state(&mut heir), expected, "from the append-only file");
}

#[test]
#[ignore = "needs the oracles"]
fn streams_of_redis_8_8_arrive_whole() {
    assert_travels("redis-8.8", "ours");
}

#[test]
#[ignore = "needs the oracles"]
fn our_streams_arrive_whole_in_redis_8_8() {
    assert_travels("ours", "redis-8.8");
}

#[test]
#[ignore = "needs the oracles"]
fn a_message_with_an_automatic_id_is_still_a_duplicate_after_a_move() {
    let long = format!("{} {}", "f".repeat(300), "v".repeat(5000));
    let many = Vec::from_iter((0..50).map(|number| format!("f{number} {}", "v".repeat(1 + number * 7)))).join(" ");
    let messages = ["a b", "ab c", "a bc", "a b a b", "a b c d e f", &long, &many];
    for (from, to) in [("redis-8.8", "ours"), ("ours", "redis-8.8")] {
        let (mut old, mut new) = (Peer::of(from, ""), Peer::of(to, ""));
        let add_all = |peer: &mut Peer| messages.map(|pairs| peer.ask(&format!("XADD x IDMPAUTO p * {pairs}")));
        let ids = add_all(&mut old);
        let RespValue::Bulk(payload) = everything::ask(&mut old.client, &["DUMP", "x"]).unwrap() else { panic!() };
        everything::ask(&mut new.client, &[b"RESTORE".as_slice(), b"x", b"0", &payload]).unwrap();
        assert_eq!(add_all(&mut new), ids, "from {from}");
    }
}

#[test]
#[ignore = "needs the oracles"]
fn an_older_replica_keeps_its_data_and_is_told_the_key() {
    let mut primary = Peer::ours("");
    primary.ask("XADD orders IDMP p i * f v");
    for program in ["redis-8.2", "valkey-9.1"] {
        let mut replica = Peer::of(program, "");
        replica.ask("SET old 1");
        replica.follow(primary.port());
        wait_until("the error names the key", || replica.server.has_logged("the stream 'orders' in database 0"));
        assert_eq!(replica.ask("GET old"), "1");
    }
}

#[test]
fn a_replica_has_the_primarys_limits_and_removes_expired_records_itself() {
    let mut primary = Peer::ours("--stream-idmp-duration 1");
    let mut replica = primary.replica("");
    let first = primary.ask("XADD x IDMPAUTO p * f v");
    for peer in [&mut primary, &mut replica] {
        let is_removed = "idmp-duration 1 idmp-maxsize 100 pids-tracked 0 iids-tracked 0 iids-added 1";
        wait_until("the record is removed", || peer.ask("XINFO STREAM x").contains(is_removed));
    }
    assert_ne!(primary.ask("XADD x IDMPAUTO p * f v"), first);
    replica.assert_copy_of(&mut primary);
}

#[test]
fn a_waiting_read_claims_an_entry_once_it_is_idle_and_its_replica_follows() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    run(&mut primary, "XADD x 1 f v;XGROUP CREATE x g 0;XREADGROUP GROUP g first STREAMS x >");
    let mut waiter = connect(&primary.server);
    send(&mut waiter, "XREADGROUP GROUP g second BLOCK 0 CLAIM 300 STREAMS x >");
    let reply = read(&mut waiter);
    let idle_ms: u64 = reply.strip_prefix("x 1-0 f v ").unwrap().strip_suffix(" 1").unwrap().parse().unwrap();
    assert!(idle_ms >= 300, "{reply}");
    replica.assert_copy_of(&mut primary);
    assert_eq!(replica.ask("XPENDING x g"), "1 1-0 1-0 second 1");
}

#[test]
fn a_claim_waits_while_writes_are_refused() {
    let mut primary = Peer::ours("");
    run(&mut primary, "XADD x 1 f v;XGROUP CREATE x g 0;XREADGROUP GROUP g first STREAMS x >");
    let mut waiter = connect(&primary.server);
    send(&mut waiter, "XREADGROUP GROUP g second BLOCK 0 CLAIM 5000 STREAMS x >");
    wait_until("it blocks", || primary.ask("INFO clients").contains("blocked_clients:1"));
    run(&mut primary, "CONFIG SET min-replicas-to-write 1");
    std::thread::sleep(std::time::Duration::from_millis(5300));
    assert_eq!(primary.ask("XPENDING x g"), "1 1-0 1-0 first 1");
    run(&mut primary, "CONFIG SET min-replicas-to-write 0");
    assert_has(&read(&mut waiter), "x 1-0 f v");
}

#[test]
#[ignore = "needs the oracles"]
fn a_duplicate_adds_nothing_to_a_redis_replica_that_has_forgotten_the_message() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of("redis-8.8", "--replica-read-only no"));
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    run(&mut primary, "XADD x IDMP p i * f v");
    replica.catch_up(&mut primary);
    run(&mut replica, "XCFGSET x IDMP-MAXSIZE 1");
    run(&mut primary, "XADD x IDMP p i * f v");
    replica.catch_up(&mut primary);
    assert_eq!(replica.ask("XLEN x"), "1");
}

#[test]
#[ignore = "needs the oracles"]
fn an_older_replica_loses_its_link_and_no_entry() {
    for (program, write) in [("redis-8.2", "XADD x IDMP p i * f v"), ("valkey-9.1", "XCFGSET x IDMP-MAXSIZE 5")] {
        let (mut primary, mut replica) = (Peer::ours(""), Peer::of(program, ""));
        replica.follow(primary.port());
        run(&mut primary, "XADD x 1 f v");
        replica.catch_up(&mut primary);
        run(&mut primary, "SET XNACK XIDMPRECORD");
        assert_eq!(primary.ask("WAIT 1 0"), "1");
        run(&mut primary, write);
        assert_eq!(primary.ask("WAIT 1 300"), "0");
        wait_until("the error names the key", || replica.server.has_logged("the stream 'x' in database 0"));
        run(&mut primary, "DEL x");
        replica.catch_up(&mut primary);
        assert_eq!([replica.ask("DBSIZE"), replica.info("unexpected_error_replies")], ["1", "0"]);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn an_older_replica_loses_its_link_at_an_entry_that_is_passed_on_from_redis() {
    let mut primary = Peer::of("redis-8.8", "--repl-diskless-sync-delay 0");
    let mut relay = primary.replica("");
    relay.catch_up(&mut primary);
    let mut replica = Peer::of("valkey-9.1", "");
    replica.follow(relay.port());
    run(&mut primary, "XADD x MAXLEN ~ 5 1 IDMP v");
    replica.catch_up(&mut primary);
    run(&mut primary, "XADD x MAXLEN ~ 5 IDMP p i * f v");
    wait_until("the error names the key", || replica.server.has_logged("the stream 'x' in database 0"));
}
