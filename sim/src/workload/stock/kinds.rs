//! The commands that make, change and read each type.
//!
//! `$` stands for the key, and `#` for a number that grows. `?` and `!` are the numbers of two elements, and `%` is a count.

/// One type of value.
#[derive(Debug)]
pub struct Kind {
    pub name: &'static str,
    /// Commands, with `;` between them, that run before the first element and behind the last.
    pub around: [&'static str; 2],
    /// The command that adds elements, and the words of each. If there are none, the command runs for each element.
    pub adds: (&'static str, &'static str),
    /// Alternatives, with `|` between them.
    pub changes: &'static str,
    /// The same. Only a type that can be in pages has any.
    pub reads: &'static str,
    /// A command that shows what the digest lacks.
    pub shows: &'static str,
}

/// The changes that fit every type.
pub const COMMON_CHANGES: &str = "RENAME $ $:2;RENAME $:2 $|COPY $ $:2 REPLACE;RENAME $:2 $";

const fn whole(name: &'static str, adds: (&'static str, &'static str), changes: &'static str) -> Kind {
    Kind { name, around: ["", ""], adds, changes, reads: "", shows: "" }
}

pub const KINDS: &[Kind] = &[
    whole("number", ("INCRBY $ ?", ""), "INCR $|DECRBY $ ?"),
    whole("hyperloglog", ("PFADD $", "m?"), "PFADD $ n#"),
    whole("bloom", ("BF.MADD $", "m?"), "BF.ADD $ n#"),
    whole("array", ("ARSET $ 0", "e?"), "ARSET $ ?0 #|ARDEL $ ?"),
    whole("vectors", ("VADD $ VALUES 2 ? 1 m?", ""), "VADD $ VALUES 2 1 ? n#|VREM $ m?"),
    Kind {
        around: ["JSON.SET $ . {\"a\":[],\"n\":0}", ""],
        ..whole("json", ("JSON.ARRAPPEND $ .a", "?"), "JSON.NUMINCRBY $ .n ?|JSON.SET $ .k? \"#\"|JSON.ARRPOP $ .a")
    },
    Kind {
        changes: "APPEND $ #|SETRANGE $ ?! #|SETRANGE $ ?0 text-#-?|SETBIT $ ?!0 1|BITFIELD $ INCRBY u16 ?! 1|BITOP NOT $ $",
        reads: "GET $|STRLEN $|GETRANGE $ ? !0|GETRANGE $ -?0 -!|GETBIT $ ?!|BITCOUNT $|BITCOUNT $ ? -!|BITCOUNT $ ?0 !00 BIT|\
                BITPOS $ 1 ?0|BITPOS $ 0 ?0 !00 BIT|BITFIELD_RO $ GET i33 ?!",
        ..whole("string", ("APPEND $ some-longer-text-?-", ""), "")
    },
    Kind {
        changes: "LPUSH $ # e?|RPUSH $ # e?|RPOP $|LPOP $ %|RPOP $ %|LSET $ ? #|LSET $ -? #|LREM $ 0 e?|LREM $ -1 e?|\
                  LINSERT $ AFTER e? #|LINSERT $ BEFORE e? #|LTRIM $ % -%|LMOVE $ $ LEFT RIGHT|LMPOP 1 $ RIGHT COUNT %",
        reads: "LLEN $|LINDEX $ ?|LINDEX $ -?|LRANGE $ ? !|LRANGE $ -? -1|LPOS $ e?|LPOS $ e? RANK -1 COUNT 0 MAXLEN !|\
                SORT_RO $ ALPHA LIMIT ? %|SORT_RO $ ALPHA DESC LIMIT 0 %",
        ..whole("list", ("RPUSH $", "e?"), "")
    },
    Kind {
        changes: "HSET $ f? # n# #|HSETNX $ f? #|HDEL $ f? f!|HINCRBY $ count ?|HGETDEL $ FIELDS 2 f? f!|HPERSIST $ FIELDS 1 f?",
        reads: "HLEN $|HGET $ f?|HMGET $ f? n! f!|HEXISTS $ f?|HSTRLEN $ f?|HGETALL $|HVALS $|HRANDFIELD $ ?|HRANDFIELD $ -%|\
                HPEXPIRETIME $ FIELDS 2 f1 f?",
        ..whole("hash", ("HSET $", "f? v?"), "")
    },
    Kind {
        changes: "SADD $ n# m?|SREM $ m? m!|SPOP $ %|SMOVE $ $ m?|SUNIONSTORE $ $ $:2",
        reads: "SCARD $|SISMEMBER $ m?|SMISMEMBER $ m? n! m!|SMEMBERS $|SRANDMEMBER $ ?|SRANDMEMBER $ -%|SINTER $ $|SDIFF $ $:2|\
                SINTERCARD 2 $ $ LIMIT ?|SORT_RO $ ALPHA LIMIT ? %|ZINTERCARD 2 $ $",
        ..whole("set", ("SADD $", "m?"), "")
    },
    Kind { reads: "SISMEMBER $ ?|SORT_RO $ LIMIT ? %", ..whole("intset", ("SADD $", "?"), "SADD $ #|SREM $ ?") },
    Kind {
        changes: "ZINCRBY $ ? m!|ZADD $ ? n# !.5 m?|ZADD $ GT CH ! m?|ZREM $ m? m!|ZPOPMIN $ %|ZPOPMAX $ %|ZREMRANGEBYRANK $ ? !|\
                  ZREMRANGEBYSCORE $ (? ?.9|ZRANGESTORE $ $ % -1|ZUNIONSTORE $ 1 $ WEIGHTS -1",
        reads: "ZCARD $|ZSCORE $ m?|ZMSCORE $ m? m!|ZRANK $ m?|ZREVRANK $ m? WITHSCORE|ZCOUNT $ (?.5 !.5|ZRANGE $ ? ! WITHSCORES|\
                ZRANGE $ -? -! REV|ZRANGE $ ?.5 +inf BYSCORE LIMIT % %|ZRANGE $ (?.5 -inf BYSCORE REV LIMIT % !|ZRANDMEMBER $ ?|\
                ZINTER 2 $ $ WITHSCORES|ZDIFF 2 $ $:2",
        ..whole("zset", ("ZADD $", "?.5 m?"), "")
    },
    Kind {
        around: ["TS.CREATE $ CHUNK_SIZE 48 DUPLICATE_POLICY SUM RETENTION 0 IGNORE 0 0 UNCOMPRESSED", ""],
        changes: "TS.ADD $ #000 ?|TS.ADD $ ?5 1|TS.ADD $ ?0 !|TS.DEL $ ?0 !9|TS.ALTER $ RETENTION #00",
        reads: "TS.GET $|TS.RANGE $ ?0 !0|TS.REVRANGE $ - ?0 COUNT %|TS.RANGE $ ?0 + AGGREGATION sum %0",
        ..whole("series", ("TS.MADD", "$ ?0 ?"), "")
    },
    Kind {
        around: ["XGROUP CREATE $ g 0 MKSTREAM", "XREADGROUP GROUP g c COUNT 30 STREAMS $ >"],
        changes: "XADD $ 2-* f #|XREADGROUP GROUP g d COUNT % STREAMS $ >|XREADGROUP GROUP g c COUNT % STREAMS $ 1-?|\
                  XACK $ g 1-? 1-!|XCLAIM $ g d 0 1-?|XAUTOCLAIM $ g c 0 1-? COUNT %|XDEL $ 1-? 1-!|XTRIM $ MINID 1-%|\
                  XGROUP DELCONSUMER $ g d",
        reads: "XLEN $|XRANGE $ 1-? 1-!|XRANGE $ (1-? + COUNT %|XREVRANGE $ 1-? - COUNT %|XREAD COUNT % STREAMS $ 1-?|XINFO GROUPS $",
        shows: "XPENDING $ g",
        ..whole("stream", ("XADD $ 1-? f ?", ""), "")
    },
];
