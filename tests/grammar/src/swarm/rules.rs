//! The rules that only a swarm has: commands whose results depend on the clock or on chance, which the differential run
//! cannot compare, and well-formed commands that keep short-lived keys alive.

use super::dump;
use crate::scope::KeyKind;
use crate::{CommandGenerator, RequestWords, words};

/// Few elements. The digits among them lead the patterns of SORT to the shared keys.
const ELEMENTS: &[&str] = &["1", "2", "3", "4", "5", "1", "2", "3", "10", "1.5"];

impl CommandGenerator {
    /// Adds to a key. Now and then it deletes the key instead, so that a value of the wrong type does not stay.
    pub(super) fn swarm_filling(&mut self) -> RequestWords {
        let (key, element) = (self.key(), self.from(ELEMENTS));
        if self.random.one_in(16) {
            return words(&[&self.from(&["DEL", "UNLINK"]), &key]);
        }
        match self.scope().subject {
            KeyKind::String => words(&[b"SET", &key, &element]),
            KeyKind::Array => words(&[b"ARINSERT", &key, &element, &self.value()]),
            KeyKind::HyperLogLog => words(&[b"PFADD", &key, &self.value()]),
            KeyKind::Hash => words(&[b"HSET", &key, &self.field(), &element, &self.field(), &self.value()]),
            KeyKind::List => words(&[b"RPUSH", &key, &element, &self.from(ELEMENTS)]),
            KeyKind::Set => words(&[b"SADD", &key, &element, &self.from(ELEMENTS)]),
            KeyKind::SortedSet => words(&[b"ZADD", &key, &self.from(ELEMENTS), &element]),
            KeyKind::Stream => {
                let id: &[u8] = if self.scope().has_clock_ids { b"*" } else { b"5-*" };
                words(&[b"XADD", &key, id, b"f", &element])
            }
            KeyKind::VectorSet => self.vector_addition(&key),
            KeyKind::Json => self.json_document(&key),
            KeyKind::Series => self.series_addition(&key),
            KeyKind::Suggestions => self.suggestion_addition(&key),
            KeyKind::Sketch(kind) => self.new_sketch(kind, &key),
        }
    }

    pub(super) fn swarm_expiry(&mut self) -> RequestWords {
        let (key, span) = (self.key(), self.milliseconds_span());
        let is_string = self.scope().subject == KeyKind::String;
        match self.random.below(10) {
            0 | 1 if is_string => words(&[b"SET", &key, &self.value(), b"PX", &span]),
            2 if is_string => words(&[b"PSETEX", &key, &span, &self.value()]),
            3 if is_string => words(&[b"GETEX", &key, b"PX", &span]),
            4 | 5 => words(&[b"PEXPIREAT", &key, &self.instant_in_milliseconds()]),
            6 => words(&[b"PEXPIRE", &key, &span, &self.from(&["NX", "XX", "GT", "LT"])]),
            _ => words(&[b"PEXPIRE", &key, &span]),
        }
    }

    pub(super) fn swarm_field_expiry(&mut self) -> RequestWords {
        let (key, span, field) = (self.key(), self.milliseconds_span(), self.field());
        match self.random.below(6) {
            0 | 1 => words(&[b"HSETEX", &key, b"PX", &span, b"FIELDS", b"1", &field, &self.from(ELEMENTS)]),
            2 => words(&[b"HGETEX", &key, b"PX", &span, b"FIELDS", b"1", &field]),
            3 => words(&[b"HPEXPIREAT", &key, &self.instant_in_milliseconds(), b"FIELDS", b"1", &field]),
            _ => words(&[b"HPEXPIRE", &key, &span, b"FIELDS", b"3", &field, b"f", b"g"]),
        }
    }

    pub(super) fn swarm_generic(&mut self) -> RequestWords {
        let key = self.key();
        match self.random.below(24) {
            0..4 => {
                let name = self.random.pick(&["DEL", "UNLINK"]);
                self.keys_after(name)
            }
            4..10 => {
                let name = self.random.pick(&["EXISTS", "TOUCH"]);
                self.keys_after(name)
            }
            10..18 => words(&[&self.from(&["TYPE", "DUMP", "PTTL", "PERSIST"]), &key]),
            18..22 => words(&[b"OBJECT", &self.from(&["ENCODING", "FREQ", "IDLETIME", "REFCOUNT"]), &key]),
            22 => words(&[b"MEMORY", b"USAGE", &key]),
            _ => words(&[b"OBJECT", b"HELP"]),
        }
    }

    pub(super) fn swarm_moving(&mut self) -> RequestWords {
        let (key, other, database) = (self.key(), self.key(), self.from(&["0", "1", "1"]));
        match self.random.below(10) {
            0..3 => words(&[b"RENAME", &key, &other]),
            3 => words(&[b"RENAMENX", &key, &other]),
            4 => words(&[b"COPY", &key, &other]),
            5 => words(&[b"COPY", &key, &other, b"REPLACE"]),
            6 => words(&[b"COPY", &key, &other, b"DB", &database, b"REPLACE"]),
            7 | 8 => words(&[b"MOVE", &key, &database]),
            _ => words(&[b"SWAPDB", b"0", &database]),
        }
    }

    pub(super) fn swarm_walk(&mut self) -> RequestWords {
        let pattern = self.from(&["*", "*", "*swarm*", "*[12]", "none"]);
        match self.random.below(10) {
            0..5 => self.swarm_scan(&pattern),
            5..7 => words(&[b"KEYS", &pattern]),
            7 | 8 => words(&[b"RANDOMKEY"]),
            _ => words(&[b"DBSIZE"]),
        }
    }

    fn swarm_scan(&mut self, pattern: &[u8]) -> RequestWords {
        let cursor = if self.random.one_in(5) { self.random.bits() >> self.random.below(64) } else { 0 };
        let mut all = words(&[b"SCAN", cursor.to_string().as_bytes()]);
        if self.random.one_in(3) {
            all.extend(words(&[b"MATCH", pattern]));
        }
        if !self.random.one_in(4) {
            all.extend(words(&[b"COUNT", &self.from(&["1", "3", "100", "1000", "10000"])]));
        }
        if self.random.one_in(5) {
            all.extend(words(&[b"TYPE", &self.from(&["string", "list", "hash", "set", "zset", "stream"])]));
        }
        all
    }

    pub(super) fn swarm_flush(&mut self) -> RequestWords {
        let mut all = words(&[&self.from(&["FLUSHDB", "FLUSHALL"])]);
        if self.random.one_in(2) {
            all.push(self.from(&["SYNC", "ASYNC", "ASYNC"]));
        }
        all
    }

    pub(super) fn swarm_publish(&mut self) -> RequestWords {
        words(&[&self.from(&["PUBLISH", "PUBLISH", "SPUBLISH"]), &self.key(), &self.value()])
    }

    pub(super) fn swarm_restore(&mut self) -> RequestWords {
        let key = self.key();
        if self.random.one_in(4) {
            return words(&[b"DUMP", &key]);
        }
        let field_expiry_ms = self.scope().now_ms + 1 + self.random.below(self.scope().span_max_ms) as i64;
        let payload = dump::value(self.scope().subject, self.random.one_in(2).then_some(field_expiry_ms));
        let mut all = match self.random.below(3) {
            0 => words(&[b"RESTORE", &key, b"0", &payload]),
            1 => words(&[b"RESTORE", &key, &self.milliseconds_span(), &payload]),
            _ => words(&[b"RESTORE", &key, &self.instant_in_milliseconds(), &payload, b"ABSTTL"]),
        };
        if !self.random.one_in(4) {
            all.push(b"REPLACE".to_vec());
        }
        if self.random.one_in(4) {
            all.extend(words(&[&self.from(&["IDLETIME", "FREQ"]), &self.from(&["0", "5", "200"])]));
        }
        all
    }

    /// What Redis 8.10 and Valkey 9.1 add to strings.
    pub(super) fn swarm_conditional_string(&mut self) -> RequestWords {
        let (key, element) = (self.key(), self.from(ELEMENTS));
        match self.random.below(8) {
            0 => words(&[b"DELIFEQ", &key, &element]),
            1 => words(&[b"DELEX", &key, &self.from(&["IFEQ", "IFNE"]), &element]),
            2 => words(&[b"SET", &key, &self.from(ELEMENTS), &self.from(&["IFEQ", "IFNE"]), &element]),
            3 => words(&[b"DIGEST", &key]),
            4 | 5 => self.msetex(),
            _ => self.increx(key),
        }
    }

    pub(super) fn swarm_hyperloglog(&mut self) -> RequestWords {
        // The self-test takes as long as thousands of other requests.
        if self.random.one_in(2000) { words(&[b"PFSELFTEST"]) } else { self.hyperloglog().0 }
    }

    pub(super) fn swarm_random_pop(&mut self) -> RequestWords {
        let mut all = words(&[b"SPOP", &self.key()]);
        if self.random.one_in(2) {
            all.push(self.from(&["1", "2", "3", "100"]));
        }
        all
    }

    /// SORT with at most one GET, because more would multiply a list that is stored in its own place.
    pub(crate) fn swarm_sort(&mut self) -> RequestWords {
        let prefix = self.scope().prefix.clone();
        let patterns = [&format!("{prefix}*"), &format!("{prefix}*->f"), "#"];
        let stores = self.random.one_in(2);
        let name: &[u8] = if stores || self.random.one_in(2) { b"SORT" } else { b"SORT_RO" };
        let mut all = words(&[name, &self.key()]);
        for option in ["BY", "GET"] {
            if self.random.one_in(3) {
                all.extend(words(&[option.as_bytes(), &self.from(&patterns)]));
            }
        }
        if self.random.one_in(4) {
            all.extend(words(&[b"LIMIT", &self.from(&["0", "1"]), &self.from(&["0", "2", "-1"])]));
        }
        for option in ["ALPHA", "DESC"] {
            if self.random.one_in(2) {
                all.push(option.into());
            }
        }
        if stores {
            self.scope_mut().subject = KeyKind::List;
            all.extend(words(&[b"STORE", &self.key()]));
        }
        all
    }

    fn timeout_in_seconds(&mut self) -> Vec<u8> {
        self.from(&["0.002", "0.005", "0.01", "0.02", "0.05", "0.1"])
    }

    pub(super) fn swarm_blocking_list(&mut self) -> RequestWords {
        let (key, other, timeout) = (self.key(), self.key(), self.timeout_in_seconds());
        let (from, to) = (self.from(&["LEFT", "RIGHT"]), self.from(&["LEFT", "RIGHT"]));
        let count = self.from(&["1", "2", "5", "100"]);
        match self.random.below(8) {
            0 | 1 => words(&[&self.from(&["BLPOP", "BRPOP"]), &key, &timeout]),
            2 => words(&[&self.from(&["BLPOP", "BRPOP"]), &key, &other, &timeout]),
            3 => words(&[b"BLMOVE", &key, &other, &from, &to, &timeout]),
            4 => words(&[b"BRPOPLPUSH", &key, &other, &timeout]),
            5 => {
                let (amount, order) = (self.from(&["COUNT", "EXACTLY"]), self.from(&["OBO", "BULK"]));
                words(&[b"BLMOVEM", &key, &other, &from, &to, &timeout, &amount, &count, &order])
            }
            _ => words(&[b"BLMPOP", &timeout, b"2", &key, &other, &from, b"COUNT", &count]),
        }
    }

    pub(super) fn swarm_blocking_sorted_set(&mut self) -> RequestWords {
        let (key, other, timeout) = (self.key(), self.key(), self.timeout_in_seconds());
        match self.random.below(4) {
            0 => words(&[&self.from(&["BZPOPMIN", "BZPOPMAX"]), &key, &timeout]),
            1 => words(&[&self.from(&["BZPOPMIN", "BZPOPMAX"]), &key, &other, &timeout]),
            _ => {
                let (end, count) = (self.from(&["MIN", "MAX"]), self.from(&["1", "2", "100"]));
                words(&[b"BZMPOP", &timeout, b"2", &key, &other, &end, b"COUNT", &count])
            }
        }
    }

    /// What the consumers of a stream do all day.
    pub(super) fn swarm_consumer(&mut self) -> RequestWords {
        let (key, consumer) = (self.key(), self.from(&["c1", "c2"]));
        let timeout = self.from(&["1", "5", "10", "20", "50", "100"]);
        match self.random.below(10) {
            0..3 => words(&[b"XGROUP", b"CREATE", &key, b"g", &self.from(&["0", "$"]), b"MKSTREAM"]),
            3..7 => words(&[b"XREADGROUP", b"GROUP", b"g", &consumer, b"BLOCK", &timeout, b"STREAMS", &key, b">"]),
            7 => words(&[b"XREAD", b"BLOCK", &timeout, b"STREAMS", &key, &self.from(&["$", "$", "+"])]),
            8 => words(&[b"XREAD", b"BLOCK", &timeout, b"STREAMS", &key, &self.key(), b"$", b"$"]),
            _ => words(&[b"XAUTOCLAIM", &key, b"g", &consumer, &self.from(&["0", "2"]), b"0"]),
        }
    }
}
