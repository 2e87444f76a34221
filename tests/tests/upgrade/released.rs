//! Upgrades and replication between the previous release and this build.

use super::fixture::*;
use super::load::{finish, progress, start_writers};
use super::replication::{pair, replicate_a_write};
use simurgh_tests::client::TestClient;
use simurgh_tests::everything::{Abilities, contents, fill, same};
use simurgh_tests::kit::*;
use simurgh_tests::server::{Program, RELEASED, Server};
use std::path::PathBuf;
use std::process::Command;

const ALL: Abilities = Abilities { field_expiry: true, functions: true };
const DEBUG: [&str; 2] = ["--enable-debug-command", "yes"];

fn released_binary() -> PathBuf {
    Program::parse(RELEASED).unwrap().path().unwrap()
}

/// Offers this build to a server, with the tool of the previous release.
fn upgrade_with_released_tool(server: &Server) {
    let mut command = Command::new(released_binary());
    command.arg("upgrade").arg(our_binary()).arg("--no-verify").args(SHORT.split(' ')).current_dir(server.folder());
    UpgradeRun::of_command(command).succeeds("has passed its probation");
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn under_load_the_release_takes_over_again_and_is_then_replaced() {
    for append_only in ["yes", "no"] {
        let options = [&["--appendonly", append_only, "--appendfsync", "always"][..], &DEBUG].concat();
        let mut server = start_program(RELEASED, &options);
        let (writers, first) = (start_writers(&server), serving_process(&server));
        progress(&writers);
        roll_back(&server, || {
            assert_ne!(serving_process(&server), first);
            progress(&writers);
        });
        assert_eq!(serving_process(&server), first);
        let connections = progress(&writers);
        upgrade_with_released_tool(&server);
        assert_ne!(serving_process(&server), first);
        // The released process remains as the stand-in of every later one.
        upgrade(&server);
        assert_eq!(progress(&writers), connections, "a good upgrade closes no connection");
        drop(writers.map(finish));
        if append_only == "yes" {
            let digest = ask(&mut connect(&server), "DEBUG DIGEST");
            crash_and_restart(&mut server);
            assert_eq!(ask(&mut connect(&server), "DEBUG DIGEST"), digest, "the release reads what this build wrote");
        }
    }
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn data_settings_and_connections_pass_from_the_release_and_back() {
    let server = start_program(RELEASED, &[]);
    let [mut client, mut waiting, mut subscriber, mut queued]: [TestClient; 4] =
        std::array::from_fn(|_| connect(&server));
    fill(&mut client, ALL).unwrap();
    let before = contents(&mut client, ALL).unwrap();
    for request in ["CONFIG SET maxmemory 1gb", "ACL SETUSER app on >secret ~* &* +@all", "CLIENT SETNAME kept"] {
        ask_ok(&mut client, request);
    }
    let script = ask_ok(&mut client, &["SCRIPT", "LOAD", "return 7"]);
    send(&mut waiting, "BLPOP awaited 600");
    ask_ok(&mut subscriber, "SUBSCRIBE news");
    ask_ok(&mut queued, "MULTI");
    ask_ok(&mut queued, "ECHO queued");
    wait_for_info(&mut client, "blocked_clients", "1");
    let check = |client: &mut TestClient| {
        assert_eq!(ask(client, "CONFIG GET maxmemory"), "maxmemory 1073741824");
        assert_eq!(ask(client, "AUTH app secret"), "OK");
        assert_eq!(ask(client, &["EVALSHA", &script, "0"]), "7");
        assert_eq!(ask(client, "FCALL one 0"), "1");
        assert!(contents(client, ALL).unwrap() == before);
    };

    upgrade(&server);
    assert_eq!(ask(&mut client, "CLIENT GETNAME"), "kept");
    check(&mut client);
    assert_eq!(ask(&mut queued, "EXEC"), "queued");
    wait_for_reply(&mut client, "PUBLISH news today", "1");
    assert_eq!(read(&mut subscriber), "message news today");
    ask_ok(&mut client, "RPUSH awaited item");
    assert_eq!(read(&mut waiting), "awaited item");

    UpgradeRun::start(&server, released_binary(), &format!("--no-verify {SHORT}")).succeeds("has passed");
    check(&mut client);
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn the_release_and_this_build_replicate_both_ways_and_over_an_upgrade() {
    for (primary, replica) in [(RELEASED, "ours"), ("ours", RELEASED)] {
        let is_primary_old = primary == RELEASED;
        let (primary, replica) = pair(primary, replica);
        let assert_same = |one: &Server, other: &Server| {
            replicate_a_write(one, other);
            same(&mut connect(one), &mut connect(other), ALL).unwrap();
        };
        fill(&mut connect(&primary), ALL).unwrap();
        assert_same(&primary, &replica);

        // A failover makes the stream flow the other way, and an empty replica needs a full sync.
        ask_ok(&mut connect(&replica), "CONFIG SET repl-diskless-sync-delay 0");
        ask_ok(&mut connect(&primary), "FAILOVER");
        wait_for_info(&mut connect(&replica), "role", "master");
        let (primary, replica) = (replica, primary);
        assert_same(&primary, &replica);
        for request in ["REPLICAOF NO ONE", "FLUSHALL", &format!("REPLICAOF 127.0.0.1 {}", primary.address.port())] {
            ask_ok(&mut connect(&replica), request);
        }
        wait_for_info(&mut connect(&replica), "master_link_status", "up");
        assert_same(&primary, &replica);
        assert_eq!(info(&mut connect(&primary), "sync_full"), "1");

        let syncs_after = if is_primary_old { "1" } else { "0" };
        upgrade(if is_primary_old { &replica } else { &primary });
        replicate_a_write(&primary, &replica);
        assert_eq!(info(&mut connect(&primary), "sync_full"), syncs_after, "an upgrade needs no full sync");
    }
}

#[test]
#[ignore = "needs the binary of an earlier release"]
fn the_release_takes_its_engine_back_after_a_checkpoint_with_new_pages() {
    let server = start_program(RELEASED, &["--storage-engine", "fjall", "--maxmemory", "16mb"]);
    ask_ok(&mut connect(&server), "SETBIT seen 8 1");
    run_background_job(&mut connect(&server), "BGREWRITEAOF");
    roll_back(&server, || {
        ask_ok(&mut connect(&server), "SETBIT seen 800000000 1");
        run_background_job(&mut connect(&server), "BGREWRITEAOF");
        ask_ok(&mut connect(&server), "SETBIT seen 8000000 1");
    });
    assert_eq!(ask(&mut connect(&server), "BITCOUNT seen"), "3");
    upgrade(&server);
    assert_eq!(ask(&mut connect(&server), "BITCOUNT seen"), "3");
}
