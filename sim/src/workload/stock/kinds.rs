//! The commands that make and change each type. `$` stands for the key, `#` for a number that grows, and `?` for one of an element.

/// One type of value.
#[derive(Debug)]
pub struct Kind {
    pub name: &'static str,
    /// Commands, with `;` between them, that run before the first element and behind the last.
    pub around: [&'static str; 2],
    /// The command that adds elements, and the words of each. If there are none, the command runs for each element.
    pub adds: (&'static str, &'static str),
    pub changes: &'static [&'static str],
    /// A command that shows what the digest lacks.
    pub shows: &'static str,
}

const fn plain(name: &'static str, adds: (&'static str, &'static str), changes: &'static [&'static str]) -> Kind {
    Kind { name, around: ["", ""], adds, changes, shows: "" }
}

pub const KINDS: &[Kind] = &[
    plain(
        "string",
        ("APPEND $ text-?-", ""),
        &["APPEND $ #", "SETRANGE $ ? #", "SETBIT $ ?00 1", "BITFIELD $ INCRBY u8 ? 1"],
    ),
    plain("number", ("INCRBY $ ?", ""), &["INCR $", "DECRBY $ ?"]),
    plain(
        "list",
        ("RPUSH $", "e?"),
        &["LPUSH $ #", "RPOP $", "LSET $ ? #", "LREM $ 0 e?", "LINSERT $ AFTER e? #", "LTRIM $ 1 -2"],
    ),
    plain("hash", ("HSET $", "f? v?"), &["HSET $ f? #", "HSET $ n# #", "HDEL $ f?", "HINCRBY $ count ?"]),
    plain("set", ("SADD $", "m?"), &["SADD $ n#", "SREM $ m?", "SPOP $ 2"]),
    plain("intset", ("SADD $", "?"), &["SADD $ #", "SREM $ ?"]),
    plain("zset", ("ZADD $", "?.5 m?"), &["ZINCRBY $ ? m?", "ZADD $ ? n#", "ZPOPMIN $ 2", "ZREMRANGEBYRANK $ 2 9"]),
    plain("hyperloglog", ("PFADD $", "m?"), &["PFADD $ n#"]),
    plain("bloom", ("BF.MADD $", "m?"), &["BF.ADD $ n#"]),
    plain("array", ("ARSET $ 0", "e?"), &["ARSET $ ?0 #", "ARDEL $ ?"]),
    plain("vectors", ("VADD $ VALUES 2 ? 1 m?", ""), &["VADD $ VALUES 2 1 ? n#", "VREM $ m?"]),
    Kind {
        around: ["JSON.SET $ . {\"a\":[],\"n\":0}", ""],
        ..plain(
            "json",
            ("JSON.ARRAPPEND $ .a", "?"),
            &["JSON.NUMINCRBY $ .n ?", "JSON.SET $ .k? \"#\"", "JSON.ARRPOP $ .a"],
        )
    },
    Kind {
        around: ["TS.CREATE $ CHUNK_SIZE 48 DUPLICATE_POLICY SUM RETENTION 0 IGNORE 0 0 UNCOMPRESSED", ""],
        ..plain(
            "series",
            ("TS.MADD", "$ ?0 ?"),
            &["TS.ADD $ #000 ?", "TS.ADD $ ?5 1", "TS.DEL $ ?0 ?9", "TS.ALTER $ RETENTION #00"],
        )
    },
    Kind {
        around: ["XGROUP CREATE $ g 0 MKSTREAM", "XREADGROUP GROUP g c COUNT 20 STREAMS $ >"],
        shows: "XPENDING $ g",
        ..plain(
            "stream",
            ("XADD $ 1-? f ?", ""),
            &[
                "XADD $ 2-* f #",
                "XREADGROUP GROUP g d COUNT 3 STREAMS $ >",
                "XACK $ g 1-?",
                "XCLAIM $ g d 0 1-?",
                "XDEL $ 1-?",
            ],
        )
    },
];
