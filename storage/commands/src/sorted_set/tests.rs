//! The replies and records of sorted set commands.

use super::*;
use crate::fixture::Fixture;

#[test]
fn only_changes_are_recorded() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.run(zadd, &["ZADD", "k", "1", "a"]).1, ["ZADD k 1 a"]);
    assert!(fixture.run(zadd, &["ZADD", "k", "1", "a"]).1.is_empty());
    assert!(fixture.run(zadd, &["ZADD", "k", "NX", "2", "a"]).1.is_empty());
    assert!(fixture.run(zadd, &["ZADD", "k", "5", "b", "x", "c"]).1.is_empty());
    assert_eq!(fixture.reply(zcard, &["ZCARD", "k"]), ":1 ");
    assert_eq!(fixture.run(zadd, &["ZADD", "k", "INCR", "2", "a"]).1, ["ZADD k INCR 2 a"]);
    assert!(fixture.run(zincrby, &["ZINCRBY", "k", "0", "a"]).1.is_empty());
    assert!(fixture.run(zrem, &["ZREM", "k", "b"]).1.is_empty());
    assert!(fixture.run(zrangestore, &["ZRANGESTORE", "d", "none", "0", "1"]).1.is_empty());
    assert_eq!(fixture.run(zrangestore, &["ZRANGESTORE", "d", "k", "0", "1"]).1, ["ZRANGESTORE d k 0 1"]);
    assert_eq!(fixture.run(zrangestore, &["ZRANGESTORE", "d", "k", "5", "1"]).1, ["ZRANGESTORE d k 5 1"]);
    assert_eq!(fixture.run(zremrangebyrank, &["ZREMRANGEBYRANK", "k", "0", "0"]).1, ["ZREMRANGEBYRANK k 0 0"]);
    assert!(fixture.run(zremrangebyrank, &["ZREMRANGEBYRANK", "k", "0", "0"]).1.is_empty());
}

#[test]
fn large_sets_answer_like_small_ones() {
    let (mut small, mut large) = (Fixture::new(), Fixture::new());
    large.settings.packing.sorted_set_entries = 0;
    for fixture in [&mut small, &mut large] {
        fixture.reply(zadd, &["ZADD", "k", "1", "a", "2", "b", "2", "c", "3.5", "d", "inf", "e"]);
        fixture.reply(zadd, &["ZADD", "l", "0", "a", "0", "b", "0", "c", "0", "d"]);
    }
    for (handler, words) in [
        (zrange as crate::fixture::Handler, &["ZRANGE", "k", "1", "3", "WITHSCORES"][..]),
        (zrange, &["ZRANGE", "k", "(1", "3.5", "BYSCORE", "LIMIT", "1", "5"]),
        (zrevrangebyscore, &["ZREVRANGEBYSCORE", "k", "+inf", "2", "LIMIT", "1", "2"]),
        (zrangebylex, &["ZRANGEBYLEX", "l", "(a", "[c"]),
        (zrevrangebylex, &["ZREVRANGEBYLEX", "l", "+", "(a", "LIMIT", "0", "2"]),
        (zlexcount, &["ZLEXCOUNT", "l", "[b", "+"]),
        (zcount, &["ZCOUNT", "k", "2", "(inf"]),
        (zrevrank, &["ZREVRANK", "k", "b", "WITHSCORE"]),
        (zremrangebyscore, &["ZREMRANGEBYSCORE", "k", "2", "3"]),
        (zremrangebylex, &["ZREMRANGEBYLEX", "l", "[b", "(d"]),
        (zrange, &["ZRANGE", "k", "0", "-1", "REV"]),
        (zrange, &["ZRANGE", "l", "0", "-1"]),
    ] {
        let (one, other) = (small.run(handler, words), large.run(handler, words));
        assert_eq!(one, other, "{words:?}");
        assert!(![":0 ", "*0 "].contains(&one.0.as_str()), "{words:?} finds nothing");
    }
}

#[test]
fn a_write_by_member_is_recorded_by_rank_while_the_scores_differ() {
    let mut fixture = Fixture::new();
    fixture.reply(zadd, &["ZADD", "k", "0", "a", "0", "b", "0", "c", "0", "d"]);
    assert_eq!(fixture.run(zremrangebylex, &["ZREMRANGEBYLEX", "k", "[a", "[a"]).1, ["ZREMRANGEBYLEX k [a [a"]);
    fixture.reply(zadd, &["ZADD", "k", "1", "e"]);
    assert_eq!(fixture.run(zrangestore, &["ZRANGESTORE", "d", "k", "[c", "+", "BYLEX"]).1, ["ZRANGESTORE d k 1 3"]);
    assert_eq!(fixture.run(zrangestore, &["ZRANGESTORE", "d", "k", "[x", "+", "BYLEX"]).1, ["ZRANGESTORE d k 1 0"]);
    assert!(fixture.run(zrangestore, &["ZRANGESTORE", "d", "k", "[x", "+", "BYLEX"]).1.is_empty());
    assert_eq!(fixture.run(zremrangebylex, &["ZREMRANGEBYLEX", "k", "[c", "[d"]).1, ["ZREMRANGEBYRANK k 1 2"]);
}
