//! Tests of the histograms of key sizes.

use crate::fixture::Fixture;
use crate::{generic, hash, keyspace, list, set, sorted_set, string};
use simurgh_keyspace::key_sizes::*;

fn shown(fixture: &Fixture) -> String {
    let mut sum = KeySizes::default();
    fixture.shards.iter().for_each(|shard| shard.database(0).sizes().add_to(&mut sum));
    sum.lines().map(|(name, text)| format!("{name}:{text}")).collect::<Vec<_>>().join(" ")
}

#[test]
fn counts_follow_every_change() {
    let mut fixture = Fixture::new();
    fixture.reply(string::set, &["SET", "a", "12345"]);
    fixture.reply(string::set, &["SET", "e", ""]);
    assert_eq!(shown(&fixture), "strings_sizes:0=1,4=1");
    fixture.reply(string::append, &["APPEND", "a", "678"]);
    fixture.reply(list::rpush, &["RPUSH", "l", "1", "2", "3"]);
    fixture.reply(set::sadd, &["SADD", "s", "1", "2"]);
    fixture.reply(sorted_set::zadd, &["ZADD", "z", "1", "m"]);
    fixture.reply(hash::hset, &["HSET", "h", "f", "v"]);
    let all = "strings_sizes:0=1,8=1 lists_items:2=1 sets_items:2=1 zsets_items:1=1 hashes_items:1=1";
    assert_eq!(shown(&fixture), all);
    fixture.reply(list::lpop, &["LPOP", "l", "3"]);
    fixture.reply(generic::rename, &["RENAME", "s", "z"]);
    assert_eq!(shown(&fixture), "strings_sizes:0=1,8=1 sets_items:2=1 hashes_items:1=1");
    fixture.reply(string::set, &["SET", "h", "x"]);
    fixture.reply(string::incr, &["INCR", "n"]);
    fixture.reply(generic::del, &["DEL", "z", "e"]);
    assert_eq!(shown(&fixture), "strings_sizes:1=2,8=1");
    fixture.reply(keyspace::flushall, &["FLUSHALL"]);
    assert_eq!(shown(&fixture), "");
}
