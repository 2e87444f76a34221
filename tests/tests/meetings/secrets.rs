//! Passwords in a request that another request quotes.

use super::fixture::server_with;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, read};

#[test]
fn a_quoted_request_shows_no_password_in_monitor_or_the_slow_log() {
    let (server, mut client) = server_with("--appendonly no --slowlog-log-slower-than 0");
    let mut monitor = connect(&server);
    ask_ok(&mut monitor, "MONITOR");
    for request in [
        "COMMAND GETKEYS MIGRATE host 1 k 0 0 AUTH secret",
        "COMMAND GETKEYSANDFLAGS MIGRATE host 1 k 0 0 AUTH2 user secret",
        "COMMAND GETKEYS AUTH secret",
        "COMMAND GETKEYS HELLO 3 AUTH user secret",
        "COMMAND GETKEYS CONFIG SET requirepass secret",
        "COMMAND GETKEYS ACL SETUSER app >secret",
        "COMMAND GETKEYS COMMAND GETKEYS AUTH secret",
        "COMMAND GETKEYS ATUH secret",
    ] {
        ask(&mut client, request);
        let line = read(&mut monitor);
        assert!(line.contains("(redacted)") && !line.contains("secret"), "{line}");
    }
    ask_ok(&mut client, "COMMAND GETKEYS SET key value");
    assert_has(&read(&mut monitor), r#""SET" "key" "value""#);
    let logged = ask(&mut client, "SLOWLOG GET -1");
    assert!(logged.contains("AUTH (redacted)") && !logged.contains("secret"), "{logged}");
}
