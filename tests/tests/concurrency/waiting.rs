//! Waiting commands hear of keys that the server removes by itself.

use crate::kit::{ask, connect, info, read, send, start, wait_until};

fn readers_of_a_group_are_told_after(removal: &[&str]) {
    let server = start(&["--maxmemory-policy", "allkeys-random"]);
    let [mut client, mut plain, mut first, mut second] = [(); 4].map(|()| connect(&server));
    ask(&mut client, &["XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM"]);
    send(&mut plain, &[&["XREAD", "BLOCK", "0", "STREAMS", "stream", "$"]]);
    wait_until("XREAD waits", || info(&server, "blocked_clients") == "1");
    for reader in [&mut first, &mut second] {
        send(reader, &[&["XREADGROUP", "GROUP", "group", "name", "BLOCK", "0", "STREAMS", "stream", ">"]]);
    }
    wait_until("all wait", || info(&server, "blocked_clients") == "3");
    ask(&mut client, removal);
    for reader in [&mut first, &mut second] {
        let reply = read(reader);
        assert!(reply.starts_with("NOGROUP"), "{reply}");
    }
    assert_eq!(info(&server, "blocked_clients"), "1", "XREAD waits for a new stream");
}

#[test]
fn readers_of_a_group_are_told_when_its_stream_expires() {
    readers_of_a_group_are_told_after(&["PEXPIRE", "stream", "100"]);
}

#[test]
fn readers_of_a_group_are_told_when_its_stream_is_evicted() {
    readers_of_a_group_are_told_after(&["CONFIG", "SET", "maxmemory", "1"]);
}
