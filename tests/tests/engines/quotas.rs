//! The `maxmemory` of a user counts its cold keys.

use super::kit::{cool, for_each, restart, start_engine, value_of};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, wait_for_reply, wait_until};
use simurgh_tests::server::Server;

/// Signs in as a user that may have 1 MB under `app:`, once its keys are counted.
fn limited(server: &Server) -> TestClient {
    let mut client = connect(server);
    ask_ok(&mut client, "ACL SETUSER app on nopass ~app:* +@all maxmemory=1m");
    wait_until("the count", || ask(&mut client, "INFO users").contains("memory_counting:0"));
    ask_ok(&mut client, "AUTH app any");
    client
}

/// Writes 600 KB, and leaves no key in memory.
fn write_cold(client: &mut TestClient, prefix: &str) {
    for_each(client, 300, |number| format!("SET {prefix}:{number} {}", value_of(number, 1000)));
    for_each(client, 300, |number| format!("RPUSH {prefix}:list {}", value_of(number, 1000)));
    cool(client);
}

#[test]
fn cold_keys_count_from_before_the_limit_and_after_it_until_they_are_gone() {
    const FULL: &str = "USERLIMIT maxmemory=1000000 is exceeded";
    let (mut server, mut admin) = start_engine(&["--save", "", "--appendonly", "yes"]);
    ["app:a", "other", "apple"].iter().for_each(|prefix| write_cold(&mut admin, prefix));
    let mut app = limited(&server);
    assert_eq!(ask(&mut app, "SET app:new 1"), "OK");
    ask_ok(&mut admin, "SELECT 3");
    write_cold(&mut admin, "app:b");
    wait_for_reply(&mut app, "SET app:new 1", FULL);

    admin = restart(&mut server);
    app = limited(&server);
    assert_has(&ask(&mut app, "SET app:new 1"), FULL);
    assert_eq!(ask(&mut app, "DEL app:a:list"), "1");
    wait_for_reply(&mut app, "SET app:new 1", "OK");

    write_cold(&mut admin, "app:c");
    wait_for_reply(&mut app, "SET app:new 1", FULL);
    ask_ok(&mut admin, "FLUSHALL");
    wait_for_reply(&mut app, "SET app:new 1", "OK");
}
