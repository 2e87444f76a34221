//! What a start makes of a snapshot.

use super::fixture::server_with;
use simurgh_tests::kit::{ask, ask_ok, connect, info, run_background_job, start_program, wait_for_info};
use simurgh_tests::server::Server;

/// Replaces the data of a server by a snapshot.
fn restart_from(server: &mut Server, snapshot: &[u8]) {
    server.kill();
    std::fs::write(server.folder().join("dump.rdb"), snapshot).expect("the folder is writable");
    server.launch().expect("the server starts again");
}

#[test]
#[ignore = "needs the oracles"]
fn real_servers_do_not_take_two_snapshots_of_a_lone_server_for_the_same_data() {
    let (server, mut client) = server_with("--appendonly no");
    let [older, newer] = ["SET a 1", "SET b 1"].map(|write| {
        ask_ok(&mut client, write);
        ask_ok(&mut client, "SAVE");
        std::fs::read(server.folder().join("dump.rdb")).expect("it is saved")
    });
    for program in ["redis-8.2", "valkey-9.1"] {
        let mut primary = start_program(program, &["--repl-diskless-sync-delay", "0"]);
        restart_from(&mut primary, &newer);
        let mut replica = start_program(program, &["--replicaof", "127.0.0.1", &primary.address.port().to_string()]);
        wait_for_info(&mut connect(&replica), "master_link_status", "up");
        restart_from(&mut replica, &older);
        let mut reader = connect(&replica);
        wait_for_info(&mut reader, "master_link_status", "up");
        assert_eq!(ask(&mut reader, "GET b"), "1", "{program}");
    }
}

#[test]
fn flushall_survives_a_kill_while_the_first_base_is_written() {
    let (mut server, mut client) = server_with("--appendonly no --save 3600 1");
    let requests = ["MSET a 1 b 2", "SAVE", "CONFIG SET rdb-key-save-delay 100000000", "CONFIG SET appendonly yes"];
    for request in requests {
        ask_ok(&mut client, request);
    }
    assert_eq!(info(&mut client, "aof_base_missing"), "1");
    ask_ok(&mut client, "FLUSHALL");
    server.kill();
    server.launch().expect("the server starts again");
    assert_eq!(ask(&mut connect(&server), "DBSIZE"), "0");
}

#[test]
fn a_base_of_commands_keeps_an_imported_expiry_of_zero() {
    let (mut server, mut client) = server_with("--aof-use-rdb-preamble no");
    for request in ["CONFIG SET import-mode yes", "HSET hash f v", "EXPIREAT hash 0"] {
        ask_ok(&mut client, request);
    }
    assert_eq!(ask(&mut client, "DBSIZE"), "1");
    run_background_job(&mut client, "BGREWRITEAOF");
    server.kill();
    server.launch().expect("the server starts again");
    assert_eq!(ask(&mut connect(&server), "EXISTS hash"), "0");
}
