//! When a full sync begins, which replicas share it, and what a replica serves meanwhile.

use super::group::Peer;
use super::primary::{line, request};
use simurgh_tests::kit::{assert_has, info_number, wait_for_info, wait_for_reply, wait_until};

/// A primary whose snapshots stand still until `resume`.
fn stalled_primary() -> Peer {
    let mut primary = Peer::ours("--rdb-key-save-delay 1000000000");
    primary.ask("DEBUG POPULATE 2000");
    primary
}

fn resume(primary: &mut Peer) {
    primary.ask("CONFIG SET rdb-key-save-delay 0");
}

#[test]
fn waiting_replicas_share_a_snapshot_that_outlives_any_of_them() {
    for leaving in 0..3 {
        let (mut primary, mut replicas) = (stalled_primary(), Vec::new());
        primary.ask("CONFIG SET repl-diskless-sync-delay 1000 repl-diskless-sync-max-replicas 3");
        for count in ["1", "2", "3"] {
            assert_eq!(primary.info("rdb_bgsave_in_progress"), "0");
            replicas.push(Peer::ours(&format!("--replicaof 127.0.0.1 {}", primary.port())));
            primary.wait_for("connected_slaves", count);
        }
        replicas.iter_mut().for_each(|replica| replica.wait_for("master_sync_in_progress", "1"));
        primary.ask("APPEND key:1 x");
        replicas.remove(leaving);
        primary.wait_for("connected_slaves", "2");
        resume(&mut primary);
        replicas.iter_mut().for_each(|replica| replica.assert_copy_of(&mut primary));
        assert_eq!(primary.info("sync_full"), "3");
    }
}

#[test]
fn a_lone_replica_is_served_after_the_delay() {
    let mut primary = Peer::ours("");
    primary.ask("CONFIG SET repl-diskless-sync-delay 1");
    primary.ask("SET k v");
    assert_eq!(primary.replica("").ask("GET k"), "v");
}

#[test]
fn only_an_empty_primary_starts_at_offset_zero_and_only_if_the_reader_can() {
    for (command, capability, offset) in
        [("PING", "psync2", " 0"), ("PING", "eof", " 14"), ("SET k v", "psync2", " 14")]
    {
        let mut primary = Peer::ours("");
        primary.ask(command);
        let answer = line(&mut request(&primary, &format!("REPLCONF capa {capability}\r\nPSYNC ? -1")).0);
        assert!(answer.ends_with(offset), "{command}, {capability}: {answer}");
    }
    let mut primary = Peer::ours("--repl-ping-replica-period 1000");
    let _replica = primary.replica("");
    assert_eq!([primary.info("master_repl_offset"), primary.ask("WAIT 1 0")], ["0", "1"]);
}

/// A replica that had the key `k` and is now loading a snapshot.
fn loading_replica(primary: &Peer, options: &str) -> Peer {
    let mut replica = Peer::ours(options);
    replica.ask("SET k old");
    replica.follow(primary.port());
    wait_until("the load begins", || replica.server.has_logged("Loading the primary's snapshot"));
    replica
}

fn break_sync(primary: &mut Peer, replica: &mut Peer) {
    primary.ask("CONFIG SET repl-diskless-sync-delay 1000");
    primary.ask("CLIENT KILL TYPE replica");
    replica.wait_for("master_sync_in_progress", "0");
}

#[test]
fn repl_diskless_load_serves_hides_or_drops_the_old_data() {
    for (mode, meanwhile, afterwards) in [
        ("disabled", "old", "old"),
        ("swapdb", "LOADING", "old"),
        ("on-empty-db", "LOADING", "old"),
        ("flushdb", "LOADING", "Nil"),
    ] {
        let mut primary = stalled_primary();
        let mut replica = loading_replica(&primary, &format!("--repl-diskless-load {mode}"));
        assert_has(&replica.ask("GET k"), meanwhile);
        assert_eq!(replica.info("loading") == "1", meanwhile == "LOADING");
        break_sync(&mut primary, &mut replica);
        assert_eq!(replica.ask("GET k"), afterwards);
    }
}

#[test]
fn flushed_data_stays_on_the_disk_until_the_sync_ends_or_the_replica_is_promoted() {
    for (ending, keys) in [("crash", "1"), ("promotion", "2"), ("sync", "2000")] {
        let mut primary = stalled_primary();
        let mut replica =
            loading_replica(&primary, "--repl-diskless-load flush-before-load --appendonly yes --appendfsync always");
        if ending == "promotion" {
            break_sync(&mut primary, &mut replica);
            replica.ask("REPLICAOF NO ONE");
            wait_for_reply(&mut replica.client, "MSET a 1 b 2", "OK");
        } else if ending == "sync" {
            resume(&mut primary);
            replica.assert_copy_of(&mut primary);
        }
        replica.server.kill();
        replica.launch();
        assert_eq!(replica.ask("DBSIZE"), keys, "{ending}");
    }
}

#[test]
fn the_stream_beyond_the_backlog_counts_as_the_memory_of_replicas() {
    let mut primary = stalled_primary();
    primary.ask("CONFIG SET repl-backlog-size 16384");
    let link = request(&primary, "PSYNC ? -1");
    primary.client.ask(&["SET", "k", &"v".repeat(200_000)]).unwrap();
    assert!(info_number(&mut primary.client, "mem_clients_slaves") > 180_000);
    drop(link);
    wait_for_info(&mut primary.client, "mem_clients_slaves", "0");
}

#[test]
fn a_replica_that_has_flushed_its_data_lets_its_own_replicas_wait() {
    let mut primary = Peer::ours("");
    primary.ask("DEBUG POPULATE 2000");
    let (mut middle, mut last) = (primary.replica("--repl-diskless-load flushdb"), Peer::ours(""));
    last.ask("SET k old");
    middle.ask("CONFIG SET repl-diskless-sync-delay 1000");
    last.follow(middle.port());
    middle.wait_for("connected_slaves", "1");
    for request in ["CONFIG SET rdb-key-save-delay 1000000000", "DEBUG CHANGE-REPL-ID", "CLIENT KILL TYPE replica"] {
        primary.ask(request);
    }
    wait_until("the flush", || middle.info("loading") == "1" && !middle.ask("INFO keyspace").contains("db0"));
    assert_eq!(middle.ask("CONFIG SET repl-diskless-sync-delay 0"), "OK");
    std::thread::sleep(std::time::Duration::from_millis(300));
    assert_eq!([last.info("master_link_status"), last.ask("GET k")], ["down", "old"]);
    resume(&mut primary);
    last.assert_copy_of(&mut primary);
    assert_eq!(middle.info("sync_full"), "1");
}

#[test]
#[ignore = "needs the oracles"]
fn a_primary_without_psync_is_followed_with_sync() {
    for (program, diskless) in [("ours", "yes"), ("redis-7.0", "yes"), ("redis-7.0", "no")] {
        let mut primary = Peer::of(program, &format!("--rename-command PSYNC hidden --repl-diskless-sync {diskless}"));
        let mut replica = Peer::ours("");
        primary.ask("SET before 1");
        replica.follow(primary.port());
        for count in ["1", "2"] {
            replica.wait_for("master_link_status", "up");
            primary.ask("INCR n");
            wait_for_reply(&mut replica.client, "MGET before n", &format!("1 {count}"));
            replica.ask("CLIENT KILL TYPE master");
        }
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_refused_replica_asks_again_only_after_a_pause() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::of("redis-7.0", ""));
    primary.ask("HSETEX h EX 1000 FIELDS 1 a b");
    let begin = std::time::Instant::now();
    replica.follow(primary.port());
    wait_until("two attempts", || info_number(&mut primary.client, "sync_full") >= 2);
    assert!(info_number(&mut primary.client, "sync_full") <= begin.elapsed().as_secs() + 1);
}

#[test]
fn the_link_is_down_as_soon_as_client_kill_has_answered() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    primary.ask("CONFIG SET requirepass secret");
    assert_eq!(replica.ask("CLIENT KILL TYPE master\r\nINFO replication"), "1");
    assert_has(&simurgh_tests::kit::read(&mut replica.client), "master_link_status:down");
}

#[test]
fn a_demoted_primary_without_a_backlog_lets_its_first_replica_wait() {
    let (mut middle, mut last) = (Peer::ours("--repl-diskless-sync-delay 1000"), Peer::ours(""));
    let mut primary = Peer::ours("--repl-diskless-sync-delay 1000");
    for (peer, value) in [(&mut primary, "new"), (&mut middle, "demoted"), (&mut last, "old")] {
        peer.ask(&format!("SET k {value}"));
    }
    last.follow(middle.port());
    middle.wait_for("connected_slaves", "1");
    middle.follow(primary.port());
    assert_eq!(middle.ask("CONFIG SET repl-diskless-sync-delay 0"), "OK");
    std::thread::sleep(std::time::Duration::from_millis(300));
    assert_eq!([last.info("master_link_status"), last.ask("GET k")], ["down", "old"]);
    assert_eq!(primary.ask("CONFIG SET repl-diskless-sync-delay 0"), "OK");
    last.assert_copy_of(&mut primary);
}
