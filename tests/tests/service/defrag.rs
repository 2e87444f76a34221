//! Active defragmentation gives back the pages that churn has left almost empty.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, info_number, start, wait_until};

/// How to add and to remove element number `i` with the text `t`.
const KINDS: [(&str, &str); 5] = [
    ("'SET', 'k' .. i, t", "'DEL', 'k' .. i"),
    ("'HSET', 'hash', i, t", "'HDEL', 'hash', i"),
    ("'SADD', 'set', t .. i", "'SREM', 'set', t .. i"),
    ("'ZADD', 'sorted', i, t .. i", "'ZREM', 'sorted', t .. i"),
    ("'RPUSH', 'l' .. i, t, i", "'DEL', 'l' .. i"),
];

fn run_for_each(client: &mut TestClient, condition: &str, request: &str, bytes: usize) {
    let script =
        format!("local t = ('x'):rep({bytes}) for i = 1, 20000 do if {condition} then redis.call({request}) end end");
    ask_ok(client, &["EVAL", &script, "0"]);
}

#[test]
#[ignore = "needs the release build"]
fn scattered_values_of_each_type_move_together_and_stay_the_same() {
    let options = "--appendonly no --threads 2 --enable-debug-command yes --active-defrag-ignore-bytes 2mb \
                   --active-defrag-cycle-min 50 --active-defrag-cycle-max 75 --string-compression no";
    let server = start(&options.split_whitespace().collect::<Vec<_>>());
    let mut client = connect(&server);
    // Each kind has a size class of its own, so none fills the gaps of another.
    let sized = || KINDS.into_iter().zip([460, 580, 700, 830, 960]);
    sized().for_each(|((add, _), bytes)| run_for_each(&mut client, "true", add, bytes));
    sized().for_each(|((_, remove), bytes)| run_for_each(&mut client, "i % 4 > 0", remove, bytes));
    let (digest, wasted) = (ask(&mut client, "DEBUG DIGEST"), info_number(&mut client, "allocator_frag_bytes"));
    assert!(wasted > 40 << 20, "{wasted}");
    assert_eq!(info_number(&mut client, "active_defrag_hits"), 0);

    ask_ok(&mut client, "CONFIG SET activedefrag yes");
    wait_until("the waste is gone", || info_number(&mut client, "allocator_frag_bytes") < wasted / 5);
    assert!(info_number(&mut client, "active_defrag_hits") > 10_000);
    assert!(info_number(&mut client, "active_defrag_key_hits") > 4000);
    assert_eq!(ask(&mut client, "DEBUG DIGEST"), digest);
    assert_eq!(ask(&mut client, "DEBUG AUDIT"), "OK");
    ask_ok(&mut client, "CONFIG SET activedefrag no");
    wait_until("the walk ends", || info_number(&mut client, "active_defrag_running") == 0);
}
