//! Values that are too large for one RESTORE reach a storage engine in slices.

use super::{save, server_with};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, failing_tool, tool};

/// Each key but `small` has about a megabyte.
const FILL: &str = "for n = 1, 1000 do
    local text = n .. string.rep('x', 1000)
    redis.call('RPUSH', 'list', text)
    redis.call('SADD', 'set', text)
    redis.call('ZADD', 'board', n / 7, text)
    redis.call('HSET', 'hash', n, text)
    redis.call('XADD', 'stream', n, 'f', text)
    redis.call('APPEND', 'text', text)
end";

#[test]
fn values_of_every_paged_type_arrive_whole_or_leave_an_existing_key_alone() {
    let source = server_with(&[], &["SET small 1"]);
    let target = server_with(&["--storage-engine", "fjall", "--maxmemory", "1mb"], &["SET set mine"]);
    let (mut original, mut copy) = (connect(&source), connect(&target));
    ask_ok(&mut original, &["EVAL", FILL, "0"]);
    for command in [
        "PEXPIREAT list 9000000000000",
        "HPEXPIREAT hash 9000000000001 FIELDS 1 7",
        "XGROUP CREATE stream readers 0",
        "XREADGROUP GROUP readers first COUNT 3 STREAMS stream >",
        "XDEL stream 2 1000",
    ] {
        ask_ok(&mut original, command);
    }
    let (file, address) = (save(&source), target.address.to_string());
    ask_ok(&mut copy, "ACL SETUSER default -renamenx");
    assert_has(&failing_tool(&["import", &file, &address, "--dry-run"]), "cannot take a large hash in slices: NOPERM");
    ask_ok(&mut copy, "ACL SETUSER default +renamenx");
    assert_has(&tool(&["import", &file, &address]), "Imported 6 keys");
    assert_eq!([ask(&mut copy, "GET set"), ask(&mut copy, "DBSIZE")], ["mine", "7"]);
    assert_has(&tool(&["import", &file, &address, "--replace"]), "Imported 7 keys");
    for command in ["DEBUG DIGEST", "XINFO GROUPS stream", "XADD stream 1000 f v", "TTL text"] {
        assert_eq!(ask(&mut copy, command), ask(&mut original, command), "{command}");
    }
}
