//! A write keeps the promise that it was made under.

use super::fixture::{is_synced, pipeline, server_with};
use simurgh_tests::kit::{ask, ask_ok, connect, is_silent, read, send, wait_for_info, wait_until};
use std::time::Duration;

#[test]
fn a_later_request_does_not_weaken_the_promise_of_a_write() {
    let (server, mut client) = server_with("--appendfsync no");
    let pipelines: [&[&str]; 4] = [
        &["CLIENT DURABILITY always", "SET a 1", "CLIENT DURABILITY default"],
        &["CLIENT DURABILITY always", "SET a 2", "RESET"],
        &["CLIENT DURABILITY always", "MULTI", "SET a 3", "CLIENT DURABILITY default", "EXEC"],
        &["CLIENT DURABILITY NEXT always", "SET a 4", "GET a"],
    ];
    for requests in pipelines {
        pipeline(&mut client, requests);
        assert!(is_synced(&server), "{requests:?}");
        assert_eq!(ask(&mut client, "CLIENT DURABILITY"), "default", "{requests:?}");
    }
    ask_ok(&mut client, "SET a 5");
    assert!(!is_synced(&server), "without a promise nothing is synced");
}

#[test]
fn switching_the_file_off_behind_a_promised_write_answers_both() {
    let (_server, mut client) = server_with("--appendfsync always");
    let requests = ["DBSIZE", "SET a 1", "CONFIG SET appendonly no", "SET b 1"];
    assert_eq!(pipeline(&mut client, &requests), ["0", "OK", "OK", "OK"]);
}

#[test]
fn only_a_later_write_uses_up_the_promise_for_the_next_one() {
    let (server, mut client) = server_with("--appendfsync no");
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    pipeline(&mut client, &["PFADD visitors a", "SET brief 1 PX 1", "CLIENT DURABILITY NEXT always"]);
    std::thread::sleep(Duration::from_millis(5));
    assert_eq!(pipeline(&mut client, &["GET brief", "PFCOUNT visitors", "DEL absent"]), ["Nil", "1", "0"]);
    assert_eq!(ask(&mut client, "CLIENT DURABILITY"), "always");
    ask_ok(&mut client, "SET b 1");
    assert!(is_synced(&server));
    assert_eq!(ask(&mut client, "CLIENT DURABILITY"), "default");
}

#[test]
fn client_unpause_lets_no_write_past_the_final_snapshot() {
    let (mut server, mut client) = server_with("--appendonly no --rdb-key-save-delay 2000");
    ask_ok(&mut client, "DEBUG POPULATE 500");
    let mut stopper = connect(&server);
    send(&mut stopper, "SHUTDOWN SAVE");
    wait_for_info(&mut client, "rdb_bgsave_in_progress", "1");
    assert_eq!(ask(&mut client, "CLIENT UNPAUSE"), "OK");
    send(&mut client, "SET late 1");
    assert_eq!(read(&mut client), "closed");
    wait_until("the server ends", || !server.is_alive());
}

#[test]
fn a_stop_that_fails_leaves_the_pause_of_a_client_in_force() {
    let (server, mut client) = server_with("--appendonly no");
    std::fs::create_dir_all(server.folder().join("dump.rdb/in-the-way")).expect("the folder is writable");
    ask_ok(&mut client, "CLIENT PAUSE 60000 WRITE");
    assert!(ask(&mut client, "SHUTDOWN SAVE").starts_with("ERR"));
    let mut writer = connect(&server);
    send(&mut writer, "SET a 1");
    assert!(is_silent(&mut writer));
    ask_ok(&mut client, "CLIENT UNPAUSE");
    assert_ne!(read(&mut writer), "closed");
}
