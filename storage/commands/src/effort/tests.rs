//! Which requests are long, for each kind of effort.

use super::is_long;
use crate::context::Context;
use crate::fixture::Fixture;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, DataCommand, Effort, Lookup, lookup};
use simurgh_protocol::resp::Range;

fn holds(fixture: &mut Fixture, line: &str, check: fn(DataCommand, &mut Context<'_>, &Args<'_>) -> bool) -> bool {
    let range_of =
        |word: &str| Range { start: (word.as_ptr().addr() - line.as_ptr().addr()) as u32, length: word.len() as u32 };
    let ranges: Vec<Range> = line.split_whitespace().map(range_of).collect();
    let args = Args::new(line.as_bytes(), &ranges);
    let Lookup::Found(Command::Data(command)) = lookup(args.at(0), args.get(1)) else { panic!("{line}") };
    fixture.with(|cx| check(command, cx, &args))
}

fn run(fixture: &mut Fixture, lines: &str) {
    for line in lines.split_terminator(';') {
        assert!(
            holds(fixture, line, |command, cx, args| crate::execute::execute(command, cx, args, None)),
            "{line:.80}"
        );
    }
}

fn many(words: fn(usize) -> String) -> String {
    (1..=40_000).map(words).collect::<Vec<_>>().join(" ")
}

/// The data after `lines`, with which the `long` requests are long and the `quick` ones are not.
fn check(lines: &str, long: &str, quick: &str) -> Fixture {
    let mut fixture = Fixture::new();
    run(&mut fixture, lines);
    for (requests, expected) in [(long, true), (quick, false)] {
        for line in requests.split(';') {
            assert_eq!(holds(&mut fixture, line, is_long), expected, "{line:.80}");
            estimate_damaged(&mut fixture, line);
        }
    }
    fixture
}

/// No estimate panics on a request that is cut short or has an extreme argument.
fn estimate_damaged(fixture: &mut Fixture, line: &str) {
    let words: Vec<&str> = line.split_whitespace().take(12).collect();
    for at in 2..words.len() {
        holds(fixture, &words[..at].join(" "), is_long);
        for extreme in ["0", "-1", "9223372036854775807", "-9223372036854775808", "18446744073709551615", "+", "k"] {
            let mut damaged = words.clone();
            damaged[at] = extreme;
            holds(fixture, &damaged.join(" "), is_long);
        }
    }
}

#[test]
fn sets_count_their_sources_and_limits() {
    check(
        &format!("SADD k {}; SADD s a", many(|n| format!("m{n}"))),
        "SMEMBERS k; SUNION s k; SDIFFSTORE s k s; SINTERCARD 2 k k LIMIT 0; SUNION k LIMIT 1; SPOP k 39000; \
         SRANDMEMBER s -50000; SSCAN k 0 COUNT 50000; COPY k c; SORT k LIMIT 0 1; ZINTERSTORE d 1 k",
        "SMEMBERS s; SUNIONSTORE k s; ZUNIONSTORE k 1 s; SDIFF s k; SINTER k s; SINTER k none; SINTERCARD 2 k k LIMIT 5; \
         SPOP k; SPOP k 5; SRANDMEMBER s 50000; SSCAN k 0 COUNT 100; DEL k; SMEMBERS k k",
    );
}

#[test]
fn sorted_sets_count_the_members_between_their_bounds() {
    check(
        &format!("ZADD k {}", many(|n| format!("{n} m{n:05}"))),
        "ZRANGESTORE d k 0 -1; ZRANGEBYSCORE k 5 39000; ZREVRANGEBYSCORE k 39000 (5; ZRANGE k 39000 5 BYSCORE REV; \
         ZRANGEBYSCORE k -inf +inf LIMIT 0 -1; ZRANGEBYLEX k [m0 (m39; ZREVRANGEBYLEX k + -; ZREVRANGE k 0 -1; \
         ZREMRANGEBYRANK k 0 -2; ZREMRANGEBYSCORE k 0 39000; ZREMRANGEBYLEX k - +; ZPOPMIN k 39000; \
         BZMPOP 0 2 none k MIN COUNT 39000",
        "ZRANGESTORE k d 0 -1; ZRANGE k 0 9; ZRANGEBYSCORE k -inf +inf LIMIT 0 1; ZRANGEBYSCORE k 39000 5; \
         ZRANGEBYSCORE k -inf +inf LIMIT 39000 50000; ZREMRANGEBYSCORE k -inf 10; BZMPOP 0 1 none MIN COUNT 39000",
    );
}

#[test]
fn an_area_counts_the_members_near_it() {
    check(
        &format!("GEOADD k {}", many(|n| format!("10.{n:05} 50 m{n}"))),
        "GEOSEARCHSTORE d k FROMLONLAT 10 50 BYRADIUS 99 km; GEORADIUS k 10 50 99 km COUNT 1; GEORADIUS_RO k 10 50 99 km; \
         GEORADIUSBYMEMBER k m1 99 km STORE d; GEORADIUSBYMEMBER_RO k m1 99 km; GEOSEARCH k FROMMEMBER m1 BYBOX 99 99 km",
        "GEORADIUS k 10 50 10 m; GEORADIUS k 10 50 99 km COUNT 1 ANY; GEORADIUS k -70 0 99 km",
    );
}

#[test]
fn a_search_in_a_list_is_quick_if_it_ends_early() {
    check(
        &format!("RPUSH k {}", many(|n| n.to_string())),
        "LRANGE k 0 -1; LREM k 0 1; LREM k 2 1; LREM k -1 1; LPOS k none; LPOS k 1 RANK 2; LINSERT k AFTER 39000 x; \
         LPOP k 39000; LMOVEM k d LEFT LEFT EXACTLY 39000 BULK",
        "LRANGE k 0 99; LREM k 1 7; LREM k -1 39990; LPOS k none MAXLEN 100; LPOS k 39990 RANK -1; LINSERT k AFTER 5 x; \
         LTRIM k 0 38000; LPOP k",
    );
}

#[test]
fn streams_count_entries_and_pending_entries() {
    let groups = "XGROUP CREATE k new 0; XGROUP CREATE k old 0; XREADGROUP GROUP old c STREAMS k >";
    check(
        &(many(|n| format!("XADD k {n} f v;")) + groups),
        "XRANGE k 5 39000; XREVRANGE k + - COUNT 39000; XREAD BLOCK 0 STREAMS none k 0 0; XTRIM k MINID 39000 DELREF; \
         XREADGROUP GROUP new c STREAMS k >; XREADGROUP GROUP old c STREAMS k 0; XADD k DELREF MAXLEN 1 * f v; \
         XPENDING k old - + 39000; XAUTOCLAIM k old d 0 0 COUNT 9000; XGROUP DESTROY k old; XGROUP DELCONSUMER k old c; \
         XINFO STREAM k FULL COUNT 0; XPENDING k old IDLE 900000 - + 10",
        "XRANGE k 39000 +; XRANGE k + -; XRANGE k - + COUNT 9; XREAD BLOCK 0 STREAMS k $; XREAD COUNT 9 STREAMS k 0; \
         XREADGROUP GROUP old c BLOCK 0 STREAMS k >; XADD k MAXLEN ~ 1 * f v; XADD k MAXLEN 40000 * f v; XPENDING k old; \
         XTRIM k MAXLEN 0 ACKED; XGROUP DESTROY k new; XINFO STREAM k FULL; XPENDING k old IDLE 0 - + 10; \
         XPENDING k old IDLE 0 -; XREADGROUP GROUP old c STREAMS k 39990",
    );
}

#[test]
fn strings_count_bytes() {
    check(
        "SETRANGE k 9000000 x; SETRANGE s 999 x; SETRANGE full 8388607 x",
        "BITCOUNT k; BITOP NOT d k; BITPOS k 1; GETRANGE k 0 -2; LCS s s; DIGEST k; APPEND full x; SETRANGE k 90000000 x; \
         SETBIT d 4000000000 1; BITFIELD d SET u8 #90000000 1",
        "GET k; BITCOUNT k 0 9000000 BIT; BITOP NOT k s; BITPOS k 0; GETRANGE k 0 99; LCS k none; APPEND k x; \
         SETBIT k 71000000 1; BITFIELD d GET u8 #90000000",
    );
}

#[test]
fn arrays_and_sketches_count_their_contents() {
    check(
        &format!("ARSET k 0 {}; CMS.INITBYDIM c 100000 5; CMS.INITBYDIM s 100 5", many(|n| n.to_string())),
        "AROP k 39000 0 SUM; ARGREP k - + EXACT x; ARGETRANGE none 0 50000; ARDELRANGE k 0 1 5 39000; ARRING k 39000 x; \
         ARLASTITEMS k 39000; DUMP k; CMS.MERGE c 1 c",
        "ARSCAN k 0 50000 LIMIT 5; AROP k 39000 900000 SUM; ARRING k 40000 x; CMS.MERGE s 1 s; CMS.QUERY c x",
    );
}

#[test]
fn series_count_the_samples_that_they_answer() {
    check(
        &format!("TS.CREATE k; TS.MADD {}", many(|time| format!("k {time} 1"))),
        "TS.READ k -; TS.NRANGE 2 k k - +; TS.NREVRANGE 1 k - +",
        "TS.READ k - MAX_COUNT 10; TS.READ k $ BLOCK 1 1; TS.NRANGE 2 k k 50000 + AGGREGATION min max 10",
    );
}

#[test]
fn vector_sets_count_their_searches() {
    let wide = "aaaa".repeat(2048);
    let add = |number| format!("VADD k VALUES 2 {number} 9 e{number} EF 1 SETATTR {{\"n\":{number}}};");
    let fields = [".n"; 40].join("+");
    check(
        &(0..6000).map(add).collect::<String>(),
        &format!(
            "VSIM k ELE e1 COUNT 5000; VSIM k ELE e1 FILTER {fields}; VADD k VALUES 2 1 1 x EF 100000; VRANDMEMBER k -50000; \
             VADD none REDUCE 1024 FP32 {wide} x"
        ),
        &format!(
            "VSIM k ELE e1; VSIM k VALUES 2 1 1 FILTER .n>1 FILTER-EF 50; VADD k VALUES 2 1 1 x; VREM k e1; VRANGE k - + 10; \
             VRANDMEMBER k 5; VEMB k e1; VLINKS k e1; VADD none FP32 {wide} x"
        ),
    );
}

#[test]
fn documents_count_what_their_paths_reach() {
    let (elements, nested) = (vec!["12345"; 100_000].join(","), "[".repeat(100) + &"]".repeat(100));
    check(
        &format!(r#"JSON.SET k $ {{"n":1,"a":[{elements}]}}; JSON.SET small $ [1]; JSON.SET deep $ {nested}"#),
        "JSON.GET k; JSON.GET k n a; JSON.TYPE k $..n; JSON.ARRINDEX k a 1; JSON.MGET small k $; \
         JSON.MSET small $ 1 k $..n 2; JSON.DEBUG MEMORY k $..n; JSON.TYPE deep $..*..*..*",
        "JSON.GET k $.n; JSON.GET k n a[7]; JSON.SET k $.a[7] 1; JSON.ARRAPPEND k a 1; JSON.ARRPOP k a; JSON.OBJLEN k; \
         JSON.MERGE k $ {}; JSON.MGET small k n; JSON.MSET small [0] 1 k n 2; JSON.DEBUG HELP; JSON.GET deep $..*",
    );
}

#[test]
fn many_arguments_and_large_elements_are_long() {
    let megabyte = "v".repeat(1 << 20);
    check(
        &format!("RPUSH k {megabyte};").repeat(9),
        &format!("MGET {}; PFCOUNT {}; RESTORE d 0 {megabyte}; LRANGE k 0 -1", "a ".repeat(9000), "a ".repeat(70)),
        &format!("MGET {}; PFCOUNT a b; RESTORE d 0 v; LRANGE k 0 0", "a ".repeat(1000)),
    );
}

#[test]
fn commands_on_all_keys_count_them() {
    check(
        &format!("MSET {}", many(|n| format!("k{n} v"))),
        "FLUSHALL; FLUSHDB SYNC; KEYS *; SCAN 0 COUNT 39000",
        "FLUSHALL ASYNC; SCAN 0; DBSIZE",
    );
}

#[test]
fn an_expired_key_counts_as_missing_and_stays() {
    let mut fixture = check("SETRANGE k 9000000 x; PEXPIRE k 5", "BITCOUNT k", "STRLEN k");
    fixture.now_ms += 10;
    assert!(!holds(&mut fixture, "BITCOUNT k", is_long));
    fixture.now_ms -= 10;
    assert!(holds(&mut fixture, "BITCOUNT k", is_long));
}

#[test]
fn the_commonest_commands_need_no_look_at_their_keys() {
    use DataCommand::{Get, Hset, Incr, Lpush, Set};
    assert_eq!([Get, Set, Incr, Hset, Lpush].map(DataCommand::effort), [Effort::Arguments; 5]);
}
