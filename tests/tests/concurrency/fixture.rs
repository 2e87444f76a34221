//! A server with many shards, and ways to keep a script running until the test lets it go on.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, connect_resp3, is_silent, read, send_pipeline, start, wait_until};
use simurgh_tests::server::Server;

/// Lua: `pause(name)` says so in the server's log, then spins until a client subscribes to `name`.
pub const PAUSE: &str = "local function pause(name) redis.log(redis.LOG_WARNING, 'paused at ' .. name) \
    while redis.call('PUBSUB', 'NUMSUB', name)[2] == 0 do end end";

pub fn start_threaded(options: &[&str]) -> Server {
    start(&[&["--threads", "4"], options].concat())
}

pub fn wait_for_pause(server: &Server, name: &str) {
    wait_until("the script pauses", || server.has_logged(&format!("paused at {name}")));
}

/// Lets a paused script go on, as long as the returned client lives.
#[must_use]
pub fn resume(server: &Server, name: &str) -> TestClient {
    let mut client = connect_resp3(server);
    assert_eq!(ask(&mut client, &["SUBSCRIBE", name]), format!("subscribe {name} 1"));
    client
}

/// A key in another shard than `key`.
pub fn key_apart_from(server: &Server, key: &str) -> String {
    let mut holder = connect_resp3(server);
    send_pipeline(&mut holder, &[&["EVAL_RO", &format!("{PAUSE} pause('probe') return 1"), "1", key]]);
    wait_for_pause(server, "probe");
    let found = (0..100).map(|number| format!("other{number}")).find(|other| {
        let mut client = connect_resp3(server);
        send_pipeline(&mut client, &[&["EXISTS", other]]);
        !is_silent(&mut client) && read(&mut client) == "0"
    });
    let _resumed = resume(server, "probe");
    assert_eq!(read(&mut holder), "1");
    found.expect("the server has several shards")
}
