//! Reads that share their shards leave the same traces as other reads, and see no half of a write.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{self, connect, info_number, start};
use std::time::Duration;

const OPTIONS: &[&str] = &["--threads", "4", "--enable-debug-command", "yes"];

/// Sends the words as a library does, because an inline request never shares.
fn ask(client: &mut TestClient, request: &str) -> String {
    kit::ask_ok(client, &Vec::from_iter(request.split(' ')))
}

#[test]
fn a_read_that_meets_an_expired_key_removes_it_and_counts_once() {
    let server = start(OPTIONS);
    let mut client = connect(&server);
    for request in
        ["DEBUG SET-ACTIVE-EXPIRE 0", "SET kept v", "SET gone v PX 1", "HSET h f v g v", "HPEXPIRE h 1 FIELDS 1 f"]
    {
        ask(&mut client, request);
    }
    std::thread::sleep(Duration::from_millis(5));
    ask(&mut client, "GET kept");
    ask(&mut client, "CONFIG RESETSTAT");
    assert_eq!(ask(&mut client, "EXISTS kept never"), "1");
    assert_eq!(ask(&mut client, "EXISTS kept never gone"), "1");
    assert_eq!(ask(&mut client, "HEXISTS h f"), "0");
    let counts = ["keyspace_hits", "keyspace_misses", "expired_keys", "expired_subkeys"];
    assert_eq!(counts.map(|name| info_number(&mut client, name)), [3, 3, 1, 1]);
}

#[test]
fn a_read_counts_as_a_use_of_its_key() {
    let server = start(OPTIONS);
    let mut client = connect(&server);
    for request in [
        "CONFIG SET maxmemory-policy allkeys-density",
        "SET k v",
        "GET k",
        "MGET k k",
        "TTL k",
        "CLIENT NO-TOUCH ON",
        "GET k",
    ] {
        ask(&mut client, request);
    }
    assert_eq!(ask(&mut client, "OBJECT FREQ k"), "3");
}

#[test]
fn wide_readers_see_all_keys_of_a_write_or_none() {
    let server = start(OPTIONS);
    let keys = Vec::from_iter((0..20).map(|number| format!("key{number}")));
    let exists = format!("EXISTS {}", keys.join(" "));
    let writes = [format!("MSET {} v", keys.join(" v ")), format!("DEL {}", keys.join(" "))];
    std::thread::scope(|scope| {
        for mut reader in [(); 3].map(|()| connect(&server)) {
            let exists = &exists;
            scope.spawn(move || {
                for _ in 0..1000 {
                    let count = ask(&mut reader, exists);
                    assert!(count == "0" || count == "20", "{count} keys");
                }
            });
        }
        let mut writer = connect(&server);
        writes.iter().cycle().take(1000).for_each(|write| _ = ask(&mut writer, write));
    });
}

#[test]
fn a_reply_that_is_too_long_for_a_share_comes_whole() {
    let server = start(OPTIONS);
    let mut client = connect(&server);
    let value = "v".repeat(2 << 20);
    ask(&mut client, &format!("HSET h f {value}"));
    kit::send_pipeline(&mut client, &[&["HLEN", "h"], &["HGET", "h", "f"], &["HLEN", "h"]]);
    assert!([(); 3].map(|()| kit::read(&mut client)) == ["1", &value, "1"]);
    assert_eq!(info_number(&mut client, "keyspace_hits"), 3);
}
