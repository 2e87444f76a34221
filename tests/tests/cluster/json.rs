//! JSON documents in a cluster.

use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, start_program, tool};
use simurgh_tests::nodes::LocalCluster;

#[test]
#[ignore = "needs the oracles"]
fn imported_documents_are_read_and_written_together_within_a_slot() {
    let redis = start_program("redis-stack", &[]);
    ask_ok(&mut connect(&redis), "JSON.MSET a $ [1] {a}2 $ [2] b $ [3]");
    ask_ok(&mut connect(&redis), "SAVE");
    let cluster = LocalCluster::start(2, 2);
    let file = redis.folder().join("dump.rdb");
    assert_has(&tool(&["import", &file.to_string_lossy(), &cluster.address(1)]), "Imported 3 keys");

    let mut router = cluster.router();
    assert_eq!(router.ask("JSON.MSET {a}2 $[0] 4 {a}3 $ [5]"), "OK");
    assert_eq!(router.ask("JSON.MGET a {a}2 {a}3 $[0]"), "[1] [4] [5]");
    assert_eq!(router.ask("JSON.GET b"), "[3]");
    let ask_both = |request: &str| [1, 2].map(|node| ask(&mut cluster.client(node), request));
    for request in ["JSON.MGET a b $", "JSON.MSET a $ 0 b $ 0"] {
        assert!(ask_both(request).iter().all(|reply| reply.starts_with("CROSSSLOT")), "{request}");
    }
    let replies = ask_both("JSON.DEBUG MEMORY b");
    assert_eq!(replies.iter().filter(|reply| reply.starts_with("MOVED 3300")).count(), 1);
}
