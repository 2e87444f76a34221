//! Partial resyncs after a restart of either side, and what a replica's own files hold.

use super::group::Peer;
use simurgh_tests::kit::{assert_has, run_background_job, wait_for_reply};

const ALWAYS: &str = "--appendonly yes --appendfsync always --repl-ping-replica-period 1000";

#[test]
fn a_replica_continues_in_the_same_database_after_any_restart() {
    for (options, is_killed, rewrites) in
        [(ALWAYS, true, false), (ALWAYS, false, true), ("--save 1000 1", false, false)]
    {
        let mut primary = Peer::ours("");
        let mut replica = primary.replica(options);
        primary.ask("SELECT 7");
        for _ in 0..2 {
            primary.ask("INCR n");
            replica.catch_up(&mut primary);
            if rewrites {
                run_background_job(&mut replica.client, "BGREWRITEAOF");
            }
            if is_killed {
                replica.server.kill()
            } else {
                assert!(replica.server.terminate().unwrap().success())
            }
            primary.ask("INCR n");
            replica.launch();
            replica.assert_copy_of(&mut primary);
        }
        assert_eq!(primary.info("sync_full"), "1", "{options}");
    }
}

#[test]
fn a_killed_primary_serves_a_lagging_replica_from_its_file() {
    let mut primary = Peer::ours(ALWAYS);
    let mut replica = primary.replica(ALWAYS);
    primary.ask("INCR n");
    replica.catch_up(&mut primary);
    replica.server.terminate().unwrap();
    (0..20).for_each(|_| drop(primary.ask("INCR n")));
    let id = primary.info("master_replid");
    primary.server.kill();
    primary.launch();
    primary.ask("INCR n");
    replica.launch();
    replica.assert_copy_of(&mut primary);
    assert_eq!([primary.info("sync_full"), primary.info("master_replid2")], ["0".to_owned(), id]);
}

#[test]
fn a_key_that_expires_while_the_primary_is_down_is_deleted_on_the_replica() {
    let mut primary = Peer::ours("--save 1000 1");
    let mut replica = primary.replica("");
    primary.ask("DEBUG SET-ACTIVE-EXPIRE 0");
    primary.ask("SET k v PX 1");
    primary.server.terminate().unwrap();
    assert_eq!(replica.ask("DBSIZE"), "1");
    primary.launch();
    wait_for_reply(&mut replica.client, "DBSIZE", "0");
    assert_eq!(primary.info("sync_full"), "0");
}

#[test]
fn a_primary_that_lost_writes_continues_no_replica_that_has_them() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica(ALWAYS);
    primary.ask("SAVE");
    primary.ask("SET lost 1");
    replica.catch_up(&mut primary);
    replica.server.terminate().unwrap();
    primary.server.kill();
    primary.launch();
    primary.ask("SET next 1");
    replica.launch();
    replica.assert_copy_of(&mut primary);
    assert_eq!(primary.info("sync_full"), "1");
}

#[test]
fn a_promoted_replica_takes_writes_only_when_its_file_holds_the_synced_data() {
    let (mut primary, mut replica) = (Peer::ours(""), Peer::ours(ALWAYS));
    primary.ask("SET synced 1");
    replica.ask("SET old 1");
    replica.ask("CONFIG SET rdb-key-save-delay 100000000");
    replica.follow(primary.port());
    wait_for_reply(&mut replica.client, "GET synced", "1");
    replica.ask("REPLICAOF NO ONE");
    assert_has(&replica.ask("SET own 1"), "LOADING");
    replica.ask("CONFIG SET rdb-key-save-delay 0");
    wait_for_reply(&mut replica.client, "SET own 1", "OK");
    replica.server.kill();
    replica.launch();
    assert_eq!(replica.ask("MGET old synced own"), "Nil 1 1");
}

#[test]
#[ignore = "needs the oracles"]
fn a_full_sync_replaces_a_snapshot_that_no_save_point_renews() {
    let (mut primary, mut replica) = (Peer::of("redis-7.0", ""), Peer::ours(""));
    primary.ask("SET new 1");
    assert_eq!(["CONFIG SET save ''", "SET old 1", "SAVE"].map(|request| replica.ask(request)), ["OK"; 3]);
    replica.follow(primary.port());
    replica.catch_up(&mut primary);
    replica.server.kill();
    replica.launch();
    assert_eq!(replica.ask("KEYS *"), "new");
}
