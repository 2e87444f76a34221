//! `hide-user-data-from-log`.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, connect_raw, start, wait_for_info, wait_until};
use simurgh_tests::server::Server;
use std::io::Write;

/// Makes the server log the beginning of a request, which has `text`.
fn overflow_query_buffer(server: &Server, text: &str) {
    let count = || server.log().matches("max query buffer length").count();
    let (before, mut socket) = (count(), connect_raw(server.address));
    let request = format!("*3\r\n$3\r\nSET\r\n${}\r\n{text}\r\n$3000000\r\n{}", text.len(), "x".repeat(2_000_000));
    // The server closes the connection meanwhile.
    let _ = socket.write_all(request.as_bytes());
    wait_until("the client is closed", || count() > before);
}

#[test]
fn the_beginning_of_a_request_is_hidden_while_the_directive_is_set() {
    for format in ["text", "json"] {
        let server = start(&["--client-query-buffer-limit", "1mb", "--log-format", format]);
        overflow_query_buffer(&server, "shown");
        ask_ok(&mut connect(&server), "CONFIG SET hide-user-data-from-log yes");
        overflow_query_buffer(&server, "o'private' \"");
        let log = server.log();
        ["shown", "'*redacted*'"].iter().for_each(|text| assert_has(&log, text));
        assert!(!log.contains("private"), "{log}");
    }
}

#[test]
fn a_command_that_fails_on_a_replica_shows_no_argument() {
    let primary = start(&["--repl-diskless-sync-delay", "0"]);
    let replica = start(&["--hide-user-data-from-log", "yes", "--replica-read-only", "no"]);
    let (mut writer, mut reader) = (connect(&primary), connect(&replica));
    ask_ok(&mut writer, "XGROUP CREATE private:key private:group 0 MKSTREAM");
    ask_ok(&mut reader, &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    wait_for_info(&mut reader, "master_link_status", "up");
    assert_eq!(ask(&mut reader, "XGROUP DESTROY private:key private:group"), "1");
    // The error of this command repeats its key and its group.
    ask_ok(&mut writer, "XGROUP SETID private:key private:group 5");
    wait_until("the failure is logged", || replica.has_logged("The command XGROUP from the primary failed"));
    assert!(!replica.log().contains("private"), "{}", replica.log());
}
