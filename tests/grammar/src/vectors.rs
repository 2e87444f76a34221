//! Vector sets. The last byte of a key decides its quantization, so that most additions fit their set.
//!
//! In the differential run a set has at most ten elements: every search then returns all of them, whatever the graph is.

use super::{CommandGenerator, Compare, RequestWords, words};

const COMPONENTS: &[&str] = &["0", "1", "-1", "2", "0.5", "-3.25", "7", "0.001", "100"];

const ATTRIBUTES: &[&str] = &[
    r#"{"n":1,"s":"red"}"#,
    r#"{"n":2.5,"s":"green","list":[1,"red"]}"#,
    r#"{"inner":{"n":9},"n":true,"s":null}"#,
    r#"{ "n" : "3" }"#,
    "no JSON",
];

const FILTERS: &[&str] = &[
    ".n",
    ".n > 1",
    ".n * 2 - 1 == 4 or .s == 'red'",
    "not (.n % 2)",
    ".s in .list",
    r#".s in ["red", "blue"] && .n ** 2 < 5"#,
    "'ee' in .s",
    ".s != null",
    ".n +",
];

const BOUNDS: &[&str] = &["-", "-", "+", "+", "[e1", "(e2", "[e5", "(e7", "e1"];

/// The kind of set that keeps floats, and also reduces them.
const FLOATS: u8 = 2;

fn kind_of(key: &[u8]) -> u8 {
    key[key.len() - 1] % 3
}

impl CommandGenerator {
    pub(super) fn vector_set(&mut self) -> (RequestWords, Compare) {
        let (key, name) = (self.own_key(&["vec1", "vec2", "vec3"]), self.element_name());
        let all = match self.random.below(30) {
            0..10 => self.vector_addition(&key),
            10..15 => return (self.vector_search(&key), Compare::AnyOrder),
            15..19 => words(&[b"VREM", &key, &name]),
            19 => words(&[b"VSETATTR", &key, &name, b""]),
            20 => words(&[b"VSETATTR", &key, &name, &self.from(ATTRIBUTES)]),
            21 => words(&[b"VGETATTR", &key, &name]),
            22 => words(&[b"VISMEMBER", &key, &name]),
            23 => words(&[b"VEMB", &key, &name]),
            24 => words(&[b"VEMB", &key, &name, b"RAW"]),
            25 => words(&[&self.from(&["VCARD", "VDIM"]), &key]),
            26 => words(&[b"VRANGE", &key, &self.from(BOUNDS), &self.from(BOUNDS), &self.from(&["-1", "0", "3"])]),
            // Each server has its own graph and its own random numbers.
            27 => return (words(&[b"VINFO", &key]), Compare::Presence),
            28 => return (words(&[b"VLINKS", &key, &name]), Compare::Presence),
            _ => return (words(&[b"VRANDMEMBER", &key, &self.from(&["2", "-3", "0", "x"])]), Compare::Presence),
        };
        (all, Compare::Bytes)
    }

    fn element_name(&mut self) -> Vec<u8> {
        format!("e{}", self.random.below(if self.swarm.is_some() { 30 } else { 10 })).into_bytes()
    }

    /// Now and then it has the wrong dimension.
    fn vector(&mut self) -> RequestWords {
        let dimension = if self.random.one_in(30) { 4 } else { 3 };
        let components: RequestWords = (0..dimension).map(|_| self.from(COMPONENTS)).collect();
        if self.random.one_in(2) {
            return [words(&[b"VALUES", dimension.to_string().as_bytes()]), components].concat();
        }
        let float = |text: &Vec<u8>| String::from_utf8_lossy(text).parse::<f32>().unwrap_or(0.0).to_le_bytes();
        vec![b"FP32".to_vec(), components.iter().flat_map(float).collect()]
    }

    pub(super) fn vector_addition(&mut self, key: &[u8]) -> RequestWords {
        let is_stray = self.swarm.is_some() && self.random.one_in(20);
        let kind = if is_stray { self.random.below(3) as u8 } else { kind_of(key) };
        let mut all = words(&[b"VADD", key]);
        if kind == FLOATS {
            all.extend(words(&[b"REDUCE", b"2"]));
        }
        all.extend(self.vector());
        all.push(self.element_name());
        all.push([&b"BIN"[..], b"Q8", b"NOQUANT"][usize::from(kind)].to_vec());
        // A small M fills the lists of a small set. Redis may then leave an element without links.
        if self.swarm.is_some() {
            all.extend(words(&[b"M", b"4", b"EF", &self.from(&["1", "3", "200"])]));
        }
        if self.random.one_in(2) {
            all.extend(words(&[b"SETATTR", &self.from(ATTRIBUTES)]));
        }
        all.extend(self.random.one_in(8).then(|| b"CAS".to_vec()));
        all
    }

    fn vector_search(&mut self, key: &[u8]) -> RequestWords {
        let mut all = words(&[b"VSIM", key]);
        all.extend(if self.random.one_in(2) { vec![b"ELE".to_vec(), self.element_name()] } else { self.vector() });
        for _ in 0..self.random.below(4) {
            all.extend(match self.random.below(6) {
                0 => words(&[b"EPSILON", &self.from(&["0.11", "0.62", "0"])]),
                1 | 2 => words(&[b"FILTER", &self.from(FILTERS)]),
                3 if self.swarm.is_some() => words(&[b"COUNT", b"1", b"EF", b"1", b"FILTER-EF", b"3"]),
                // Redis's score of floats can be a little above 1.
                3 | 4 if kind_of(key) != FLOATS => words(&[b"WITHSCORES"]),
                _ => vec![self.from(&["WITHATTRIBS", "TRUTH", "NOTHREAD"])],
            });
        }
        all
    }
}
