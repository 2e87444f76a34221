//! JSON documents. All have the same members, so that most paths match.
//!
//! The differential run avoids what `docs/applications/json.md` lists as differences: it empties no document, and no
//! path of a write matches a value inside another match.

use super::{CommandGenerator, Compare, RequestWords, words};

const DOCUMENTS: &[&str] = &[
    r#"{"n":1,"s":"red","b":true,"a":[1,"x",2.5],"o":{"n":-2.5,"s":"","b":false,"a":[]}}"#,
    r#"{"n":0.25,"s":"a\"\u00e9\n","b":false,"a":[[1],{"k":1},null,3],"o":{"n":7,"s":"x","b":true,"a":[3,3]}}"#,
    r#"{ "n": "1", "s": 2, "b": null, "a": [0], "o": { "n": 3, "s": "blue", "b": 1, "a": [true] } }"#,
];

const VALUES: &[&str] = &["1", "3", "-7", "2.5", "true", "null", r#""x""#, r#""""#, "[]", "[1,2]", r#"{"k":1}"#];

/// Paths that only reads have, in both runs.
const SEARCHES: &[&str] =
    &["$", ".", "$.*", "$..*", "$.a[*]", "$.a[0]", ".a[0]", "$.a[1:3]", "$.a[?(@>1)]", "$['n','s']", "$.o", ".o"];

/// Paths that only a swarm has.
const WILD_PATHS: &[&str] = &["$", "$.*", "$..*", "$..[0]", "$.a[0,0]", "$..[?@>1]", "$.o.*", "$.new.x", "$["];

/// Longer than a packed value.
const LONG_TEXT_BYTES: usize = 4200;

impl CommandGenerator {
    pub(super) fn json(&mut self) -> (RequestWords, Compare) {
        let key = self.key_of("json");
        let mut all = match self.random.below(40) {
            0..6 => self.json_document(&key),
            6..13 => self.json_store(&key),
            13..20 => self.json_array_change(&key),
            20..26 => self.json_scalar_change(&key),
            26..29 => self.json_removal(&key),
            // Each server counts its own bytes.
            29 => words(&[b"JSON.DEBUG", b"MEMORY", &key, if self.swarm.is_some() { b"$.*" } else { b"$.none" }]),
            _ => self.json_read(&key),
        };
        // These spellings run a command by the rules of another server.
        if self.swarm.is_some() && all[0].starts_with(b"JSON") && self.random.one_in(8) {
            all[0][..4].copy_from_slice(&self.from(&["jsoN", "JsoN", "JSoN", "jSOn"]));
        }
        (all, Compare::Bytes)
    }

    pub(super) fn json_document(&mut self, key: &[u8]) -> RequestWords {
        words(&[b"JSON.SET", key, &self.from(&["$", "."]), &self.from(DOCUMENTS)])
    }

    /// A path to a member, which mostly has the wanted name.
    fn json_path(&mut self, name: &str) -> Vec<u8> {
        if self.swarm.is_some() && self.random.one_in(6) {
            return self.from(WILD_PATHS);
        }
        let name = if self.random.one_in(8) { self.from(&["n", "s", "b", "a", "none"]) } else { name.into() };
        [self.from(&["$.", "$.", "$.o.", "$..", ".", ".o."]), name].concat()
    }

    fn json_value(&mut self) -> Vec<u8> {
        if self.swarm.is_some() && self.random.one_in(8) {
            return format!("\"{}\"", "x".repeat(LONG_TEXT_BYTES)).into_bytes();
        }
        self.from(VALUES)
    }

    fn json_store(&mut self, key: &[u8]) -> RequestWords {
        let path = match self.swarm {
            Some(_) => self.json_path("new"),
            None => self.from(&["$.n", ".s", "$.o.b", "$.new", ".o.new", "$.none.x"]),
        };
        let value = self.json_value();
        match self.random.below(7) {
            0 => words(&[b"JSON.SET", key, &path, &value, &self.from(&["NX", "XX"])]),
            1 => words(&[b"JSON.MERGE", key, b"$", &self.from(&[r#"{"n":4,"o":{"a":[9]}}"#, r#"{"new":{"k":2}}"#])]),
            2 => words(&[
                b"JSON.MSET",
                key,
                b"$",
                &self.from(DOCUMENTS),
                &self.key_of("json"),
                b"$",
                &self.from(DOCUMENTS),
            ]),
            3 if self.swarm.is_some() => {
                words(&[b"JSON.MERGE", key, &path, &self.from(&["null", r#"{"n":null,"k":1}"#])])
            }
            4 if self.swarm.is_some() => words(&[b"JSON.MSET", key, &path, &value, &self.key(), b"$.n", b"1"]),
            5 if self.swarm.is_some() => words(&[b"JSON.SET", key, &path, b"[0.1,2]", b"FPHA", b"FP16"]),
            _ => words(&[b"JSON.SET", key, &path, &value]),
        }
    }

    fn json_array_change(&mut self, key: &[u8]) -> RequestWords {
        let (path, index) = (self.json_path("a"), self.from(&["0", "1", "-1", "2", "9", "-9"]));
        match self.random.below(6) {
            0..3 => words(&[b"JSON.ARRAPPEND", key, &path, &self.json_value(), &self.from(VALUES)]),
            // The oracle keeps what it has changed before an index is out of bounds.
            3 if self.swarm.is_none() => words(&[b"JSON.ARRINSERT", key, b"$.a", &index, &self.json_value()]),
            3 => words(&[b"JSON.ARRINSERT", key, &path, &index, &self.json_value()]),
            4 => words(&[b"JSON.ARRPOP", key, &path, &index]),
            _ => words(&[b"JSON.ARRTRIM", key, &path, &index, &self.from(&["-1", "1", "5"])]),
        }
    }

    fn json_scalar_change(&mut self, key: &[u8]) -> RequestWords {
        match self.random.below(6) {
            0 | 1 => words(&[b"JSON.NUMINCRBY", key, &self.json_path("n"), &self.from(&["1", "-3", "0.5"])]),
            2 => words(&[b"JSON.NUMMULTBY", key, &self.json_path("n"), &self.from(&["2", "-1", "0.5"])]),
            3 => words(&[b"JSON.NUMPOWBY", key, &self.json_path("n"), &self.from(&["0", "1"])]),
            4 => words(&[b"JSON.TOGGLE", key, &self.json_path("b")]),
            _ => words(&[b"JSON.STRAPPEND", key, &self.json_path("s"), &self.from(&[r#""z""#, r#""\t""#])]),
        }
    }

    fn json_removal(&mut self, key: &[u8]) -> RequestWords {
        let name = self.from(&["JSON.DEL", "JSON.FORGET"]);
        match self.random.below(4) {
            0 => words(&[b"JSON.CLEAR", key, &self.json_path("a")]),
            1 => words(&[&name, key, &self.json_path("s")]),
            _ => words(&[&name, key, &self.from(&["$.a[0]", ".a[1]", "$.o.a[*]", "$.none", "$"])]),
        }
    }

    fn json_read(&mut self, key: &[u8]) -> RequestWords {
        let path = if self.random.one_in(2) { self.from(SEARCHES) } else { self.json_path("a") };
        match self.random.below(8) {
            0 | 1 => words(&[b"JSON.GET", key, &path]),
            2 => words(&[b"JSON.GET", key, b"INDENT", b" ", b"NEWLINE", b"\n", &path]),
            3 => words(&[b"JSON.MGET", key, &self.key_of("json"), &path]),
            4 => words(&[b"JSON.ARRINDEX", key, &path, &self.from(VALUES)]),
            _ => {
                let names = ["JSON.TYPE", "JSON.RESP", "JSON.ARRLEN", "JSON.STRLEN", "JSON.OBJLEN", "JSON.OBJKEYS"];
                words(&[&self.from(&names), key, &path])
            }
        }
    }
}
