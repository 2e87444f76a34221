//! Waiting commands hear of keys that the server removes by itself.

use super::fixture::start_threaded;
use simurgh_tests::kit::{ask, connect, connect_resp3, info, read, send_pipeline, wait_until};

fn readers_of_a_group_are_told_after(removal: &[&str]) {
    let server = start_threaded(&["--maxmemory-policy", "allkeys-random"]);
    let [mut client, mut plain, mut first, mut second] = [(); 4].map(|()| connect_resp3(&server));
    ask(&mut client, &["XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM"]);
    send_pipeline(&mut plain, &[&["XREAD", "BLOCK", "0", "STREAMS", "stream", "$"]]);
    wait_until("XREAD waits", || info(&mut connect(&server), "blocked_clients") == "1");
    for reader in [&mut first, &mut second] {
        send_pipeline(reader, &[&["XREADGROUP", "GROUP", "group", "name", "BLOCK", "0", "STREAMS", "stream", ">"]]);
    }
    wait_until("all wait", || info(&mut connect(&server), "blocked_clients") == "3");
    ask(&mut client, removal);
    for reader in [&mut first, &mut second] {
        let reply = read(reader);
        assert!(reply.starts_with("NOGROUP"), "{reply}");
    }
    assert_eq!(info(&mut connect(&server), "blocked_clients"), "1", "XREAD waits for a new stream");
}

#[test]
fn readers_of_a_group_are_told_when_its_stream_expires() {
    readers_of_a_group_are_told_after(&["PEXPIRE", "stream", "100"]);
}

#[test]
fn readers_of_a_group_are_told_when_its_stream_is_evicted() {
    readers_of_a_group_are_told_after(&["CONFIG", "SET", "maxmemory", "1"]);
}
