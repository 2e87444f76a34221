//! `simurgh follow`, and the move without downtime that `docs/operating.md` describes.

use crate::group::Peer;
use simurgh_tests::server::our_tool;

fn follow(login: &str, source: &Peer, target: &Peer) -> Result<String, String> {
    let source = format!("redis://{login}{}", source.server.address);
    let (is_good, text) = our_tool(&["follow", &source, &target.server.address.to_string()]);
    if is_good { Ok(text) } else { Err(text) }
}

#[test]
fn data_moves_in_and_out_with_a_password() {
    for (old, new) in [("redis-7.0", "ours"), ("ours", "valkey-9.1")] {
        let (mut old, mut new) = (Peer::of(old, ""), Peer::of(new, ""));
        let requests = "SET a 1 EX 1000;RPUSH b 1 2;SADD c x y z;ZADD d 0.1 x;SELECT 3;HSET e x 1 y 2;XADD f * x 1;PFADD g x;\
                        CONFIG SET requirepass secret;AUTH secret";
        requests.split(';').for_each(|request| drop(old.ask(request)));
        assert!(follow("", &old, &new).unwrap_err().contains("NOAUTH"));
        let text = follow(":secret@", &old, &new).unwrap();
        assert!(text.contains("7 equal, 0 skipped") && text.contains("safe to switch"), "{text}");
        assert_eq!(old.ask("FAILOVER"), "OK");
        new.wait_for("role", "master");
        assert_eq!(new.ask("INCR a"), "2");
        old.catch_up(&mut new);
    }
}

#[test]
fn swapped_arguments_delete_nothing_and_a_difference_is_named() {
    let (mut old, mut new) = (Peer::ours(""), Peer::ours("--replica-read-only no"));
    old.ask("HSET key field 1");
    assert!(follow("", &new, &old).unwrap_err().contains("holds data"));
    assert!(follow("", &new, &new).unwrap_err().contains("the same server"));
    follow("", &old, &new).unwrap();
    assert_eq!(new.ask("HINCRBY key field 1"), "2");
    assert!(follow("", &old, &new).unwrap_err().contains("the key 'key' in database 0 differs"));
}
