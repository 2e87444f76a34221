//! Upgrades of primaries and replicas.

use super::fixture::*;
use simurgh_tests::failing_disk;
use simurgh_tests::kit::*;
use simurgh_tests::server::{Program, Server, free_address};

pub fn pair(primary: &str, replica: &str) -> (Server, Server) {
    let primary = start_program(primary, &["--repl-diskless-sync-delay", "0"]);
    let port = primary.address.port().to_string();
    let replica = start_program(replica, &["--replicaof", "127.0.0.1", &port, "--replica-read-only", "no"]);
    wait_for_info(&mut connect(&replica), "master_link_status", "up");
    (primary, replica)
}

pub fn replicate_a_write(primary: &Server, replica: &Server) {
    let [mut writer, mut reader] = [primary, replica].map(connect);
    ask_ok(&mut writer, "SELECT 5");
    ask_ok(&mut reader, "SELECT 5");
    wait_for_reply(&mut reader, "GET n", &ask_ok(&mut writer, "INCR n"));
}

#[test]
#[ignore = "needs the oracles"]
fn a_primary_keeps_its_id_and_its_replica_needs_no_full_sync() {
    let (primary, replica) = pair("ours", "redis-8.2");
    let id = info(&mut connect(&primary), "master_replid");
    let check = || {
        replicate_a_write(&primary, &replica);
        assert_eq!(["master_replid", "sync_full"].map(|name| info(&mut connect(&primary), name)), [&id, "0"]);
    };
    upgrade(&primary);
    check();
    roll_back(&primary, check);
    check();
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_continues_and_keeps_its_local_writes() {
    let (primary, replica) = pair("redis-8.2", "ours");
    replicate_a_write(&primary, &replica);
    upgrade(&replica);
    roll_back(&replica, || {
        ask_ok(&mut connect(&replica), "SET local 1");
        replicate_a_write(&primary, &replica);
    });
    replicate_a_write(&primary, &replica);
    assert_eq!(ask(&mut connect(&replica), "GET local"), "1");
    assert_eq!(info(&mut connect(&primary), "sync_full"), "1");
}

#[test]
fn a_promotion_during_the_probation_survives_the_rollback() {
    let (primary, replica) = pair("ours", "ours");
    roll_back(&replica, || drop(ask_ok(&mut connect(&replica), "REPLICAOF NO ONE")));
    assert_eq!(info(&mut connect(&replica), "role"), "master");
    assert_ne!(info(&mut connect(&replica), "master_replid"), info(&mut connect(&primary), "master_replid"));
}

#[test]
fn a_full_sync_ends_the_probation() {
    let (primary, replica) = (start(&[]), start(&["--appendonly", "no"]));
    let mut run = UpgradeRun::of_script(&replica, REAL, ENDLESS);
    run.reach("Handed over");
    ask_ok(&mut connect(&replica), &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    run.succeeds("probation has ended early");
    replicate_a_write(&primary, &replica);
}

#[test]
fn an_upgrade_does_not_wait_for_a_name_lookup() {
    let server =
        Server::start_on_failing_disk(&Program::Ours, &["--bind", "localhost"], &failing_disk::shim().unwrap())
            .unwrap();
    server.fail("lookup -1").unwrap();
    let mut client = connect(&server);
    ask_ok(&mut client, &format!("REPLICAOF localhost {}", free_address().unwrap().port()));
    wait_until("the lookup", || server.has_logged("hangs"));
    roll_back(&server, || ());
    upgrade(&server);
    assert_eq!(info(&mut connect(&server), "master_host"), "localhost");
}

#[test]
fn a_writable_replica_still_frees_its_local_keys() {
    let (_primary, replica) = pair("ours", "ours");
    ask_ok(&mut connect(&replica), "SET lasting 1 EX 1000");
    roll_back(&replica, || ());
    assert_eq!(info(&mut connect(&replica), "slave_expires_tracked_keys"), "1");
    ask_ok(&mut connect(&replica), "SET brief 1 PX 3000");
    upgrade(&replica);
    wait_for_reply(&mut connect(&replica), "DBSIZE", "1");
    assert_eq!(info(&mut connect(&replica), "slave_expires_tracked_keys"), "1");
}

#[test]
fn a_replica_that_lacks_a_write_is_repaired_after_an_upgrade_and_after_a_new_link() {
    let primary = start_program("ours", &["--repl-diskless-sync-delay", "0", "--enable-debug-command", "yes"]);
    let replica = start_program("ours", &["--replicaof", "127.0.0.1", &primary.address.port().to_string()]);
    let mut writer = connect(&primary);
    replicate_a_write(&primary, &replica);
    let follow_anew = || {
        ask_ok(&mut connect(&replica), &format!("REPLICAOF localhost {}", primary.address.port()));
    };
    ask_ok(&mut writer, "DEBUG REPLICATE nosuch");
    wait_for_info(&mut writer, "sync_full", "2");
    for (change, full_syncs) in [(&(|| drop(upgrade(&replica))) as &dyn Fn(), "3"), (&follow_anew, "4")] {
        replicate_a_write(&primary, &replica);
        // This one comes too soon after the last repair to cause another.
        ask_ok(&mut writer, "DEBUG REPLICATE nosuch");
        wait_for_info(&mut connect(&replica), "replica_dropped_writes", "1");
        change();
        wait_for_info(&mut writer, "sync_full", full_syncs);
        wait_for_info(&mut connect(&replica), "replica_dropped_writes", "0");
    }
}
