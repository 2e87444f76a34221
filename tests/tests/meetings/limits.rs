//! Limits on memory also hold for commands that Redis does not count as needing any.

use super::fixture::server_with;
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, wait_for_info};

#[test]
fn consumers_and_names_grow_only_into_the_reserve_of_their_user() {
    let (server, mut admin) = server_with("--appendonly no");
    ask_ok(&mut admin, "ACL SETUSER app on >pw ~app:* +@all maxmemory=1mb");
    wait_for_info(&mut admin, "memory_counting", "0");
    let mut client = connect(&server);
    ask_ok(&mut client, "AUTH app pw");
    ask_ok(&mut client, "XGROUP CREATE app:s g 0 MKSTREAM");
    let name = |number: usize| format!("app:{number}{}", "x".repeat(100_000));
    let mut consume = |number| ask(&mut client, &["XREADGROUP", "GROUP", "g", &name(number), "STREAMS", "app:s", ">"]);
    let refused = (0..100).find(|number| consume(*number).starts_with("USERLIMIT maxmemory"));
    assert!(refused.is_some(), "nothing was refused");
    let used: usize = ask(&mut admin, "MEMORY USAGE app:s").parse().expect("a number");
    assert!((5 << 18..2 << 20).contains(&used), "{used} bytes are not in the reserve");
    for request in [
        &["XCLAIM", "app:s", "g", &name(200), "0", "1-1"][..],
        &["XAUTOCLAIM", "app:s", "g", &name(200), "0", "0"],
        &["RENAME", "app:s", &name(200)],
        &["EVAL", "return redis.call('RENAME', KEYS[1], KEYS[2])", "2", "app:s", &name(200)],
    ] {
        assert_has(&ask(&mut client, request), "USERLIMIT maxmemory");
    }
    ask_ok(&mut client, "XGROUP DESTROY app:s g");
    ask_ok(&mut client, "RENAME app:s app:t");
}

#[test]
#[ignore = "needs the release build"]
fn the_messages_of_a_script_count_towards_its_limit() {
    let (server, mut primary) = server_with("--appendonly no --repl-diskless-sync-delay 0");
    // The replica leaves a backlog behind, so messages are recorded.
    let (_replica, mut replica) =
        server_with(&format!("--appendonly no --replicaof 127.0.0.1 {}", server.address.port()));
    wait_for_info(&mut replica, "master_link_status", "up");
    ask_ok(&mut replica, "REPLICAOF NO ONE");
    let script = "local s = string.rep('x', 2^20) s = s:rep(8) for i = 1, 68 do redis.call('PUBLISH', 'c', s) end";
    assert_has(&ask(&mut primary, &["EVAL", script, "0"]), "must fit into 512 MiB");
}
