//! Search on untidy documents, for the differential run: capitals, escapes, long numbers, empty and missing values, stop words
//! and several scripts.
//!
//! Every reply is compared to the byte, so each has an order without ties: the field `rank` is the number of its key. The
//! requests avoid what `docs/applications/search.md` lists as different from RediSearch 2.10.

use crate::RequestWords;
use crate::random::TestRandom;

const KEYS: u64 = 12;

/// The name of each field, and the rest of its declaration.
const FIELDS: &[(&str, &str)] = &[
    ("rank", "NUMERIC SORTABLE"),
    ("title", "TEXT SORTABLE"),
    ("body", "TEXT NOSTEM INDEXEMPTY INDEXMISSING"),
    ("tag", "TAG SEPARATOR , INDEXEMPTY INDEXMISSING SORTABLE"),
    ("code", "TAG SEPARATOR ; CASESENSITIVE"),
    ("id", "NUMERIC INDEXMISSING SORTABLE"),
    ("at", "NUMERIC"),
    ("v", "VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"),
];

/// The oracle has small letters only for ASCII, so no other capital is here. It damages characters of four bytes in a SORTABLE
/// field. A value of more than 64 bytes would take the order from the fields of a hash.
const SENTENCES: &[&str] = &[
    "The Quick brown fox jumps over the lazy DOGS.",
    "Running shoes, size 42: it is NOT for sale!",
    "O'Reilly's e-mail is john.doe@example.com",
    r"AB\-12 and x\.y cost 3\.14, snake_case 1384779469626363907",
    "Die straße ist schön, und das café öffnet früh",
    "быстрая лиса прыгает",
    "η γρήγορη αλεπού τρέχει",
    "روباه قهوه‌ای سریع می‌دود",
    "तेज़ लोमड़ी कूदती है",
    "黑色的智能手机，苹果 きつね ☕",
    "to be or not to be",
    "  dog\tRUN  runs ",
    "",
];

/// As a query spells them. None has a stem other than itself, which the oracle would also seek in `body`.
const WORDS: &[&str] = &[
    "quick",
    "FOX",
    "Dog",
    "run",
    "shoe",
    "size",
    "42",
    "john",
    "doe",
    "mail",
    r"ab\-12",
    r"AB\-12",
    r"x\.y",
    r"3\.14",
    "1384779469626363907",
    "schön",
    "café",
    "лиса",
    "αλεπού",
    "سریع",
    "लोमड़ी",
    "きつね",
    "☕",
    "absent",
];
const INFLECTED: &[&str] = &["Dogs", "running", "SHOES", "jumping", "snake_case", "straße"];
const STOP_WORDS: &[&str] = &["the", "IS", "not", "To"];
const FRAGMENTS: &[&str] = &["qu", "RUN", "do", "oe", r"ab\-", r"B\-1", "13847", "sch", "ли", "ού", "きつ", "_ca"];
const PHRASES: &[&str] = &["quick brown", "Brown FOX", "fox brown", "john doe", "e mail", "быстрая лиса", "dog run"];

const TAGS: &[&str] = &[
    "Acme",
    "acme",
    "ab-12",
    "AB-13",
    "two words",
    "john.doe@example.com",
    "a\tb",
    r"c\dir",
    "50%",
    "(x|y)",
    "$5",
    "{a}",
    "the",
    "1.5",
    "-20",
    "1384779469626363907",
    "straße",
    "лиса",
    "苹果",
    "☕",
    "it's",
    "a*",
];

const NUMBERS: &[&str] = &[
    "0",
    "1",
    "-1",
    "1.50",
    "1e3",
    "-0.000001",
    "0.1",
    "1735689600.123456",
    "9007199254740993",
    "1384779469626363907",
    "-1384779469626363907",
    "123456789012.345",
];

const CONTENTS: &[&str] =
    &["NOCONTENT", "RETURN 3 title tag id", "RETURN 4 at code AS c", "RETURN 1 body WITHSORTKEYS LIMIT 1 3"];

/// Each gives its rows an order.
const PIPELINES: &[&str] = &[
    "LOAD 4 @title @tag @id @at SORTBY 2 @rank ASC MAX 20",
    "SORTBY 4 @title ASC @rank ASC MAX 20",
    "SORTBY 4 @id DESC @rank ASC MAX 20",
    "GROUPBY 1 @title REDUCE MIN 1 @rank AS first REDUCE COUNT 0 AS count SORTBY 2 @first ASC MAX 20",
    "GROUPBY 1 @tag REDUCE MIN 1 @rank AS first SORTBY 2 @first ASC MAX 20",
    "GROUPBY 1 @id REDUCE MAX 1 @rank AS last SORTBY 2 @last ASC MAX 20",
    "FILTER exists(@tag) APPLY strlen(@tag) AS length SORTBY 2 @rank ASC MAX 20",
    "FILTER exists(@id) APPLY @id/3 AS third APPLY to_str(@id) AS text SORTBY 2 @rank ASC MAX 20",
];

/// Creates one index, then writes and queries it.
pub(crate) fn requests(random: TestRandom, length: usize) -> Vec<RequestWords> {
    let mut generator = Generator { random, is_json: false, parameters: Vec::new() };
    generator.is_json = generator.random.one_in(2);
    let mut all = vec![generator.creation()];
    while all.len() < length {
        let is_write = all.len() < KEYS as usize || generator.random.one_in(6);
        all.push(if is_write { generator.write() } else { generator.read() });
    }
    all
}

fn split(line: &str) -> RequestWords {
    line.split_whitespace().map(Vec::from).collect()
}

/// With a backslash before all that would end a tag in a query.
fn escaped(text: &str) -> String {
    let escape = |sign: char| (sign.is_ascii() && !sign.is_ascii_alphanumeric()).then_some('\\');
    text.chars().flat_map(|sign| escape(sign).into_iter().chain([sign])).collect()
}

fn json_string(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('\t', r"\t"))
}

struct Generator {
    random: TestRandom,
    is_json: bool,
    /// Those of the query that is being made.
    parameters: Vec<String>,
}

impl Generator {
    fn creation(&self) -> RequestWords {
        let (kind, path) = if self.is_json { ("JSON", "$.") } else { ("HASH", "") };
        let fields: String = FIELDS.iter().map(|(name, rest)| format!(" {path}{name} AS {name} {rest}")).collect();
        split(&format!("FT.CREATE i ON {kind} SCHEMA {fields}"))
    }

    fn write(&mut self) -> RequestWords {
        let rank = self.random.below(KEYS);
        let key = format!("k{rank}");
        if self.random.one_in(12) {
            return split(&format!("DEL {key}"));
        }
        let mut values = vec![("rank", rank.to_string())];
        for name in ["title", "body", "tag", "code", "id", "at"] {
            if !self.random.one_in(4) {
                values.push((name, self.value(name)));
            }
        }
        if !self.is_json {
            let mut request = split(&format!("HSET {key} v"));
            request.push((rank as f32).to_le_bytes().to_vec());
            request.extend(values.into_iter().flat_map(|(name, value)| [name.into(), value.into()]));
            return request;
        }
        let member = |(name, value): (&str, String)| match name {
            "rank" | "id" | "at" => format!("\"{name}\":{value},"),
            _ => format!("\"{name}\":{},", json_string(&value)),
        };
        let members: String = values.into_iter().map(member).collect();
        vec!["JSON.SET".into(), key.into(), "$".into(), format!("{{{members}\"v\":[{rank}]}}").into()]
    }

    fn value(&mut self, field: &str) -> String {
        let separator = match field {
            "title" | "body" => return self.random.pick(SENTENCES).into(),
            "id" | "at" => return self.random.pick(NUMBERS).into(),
            "tag" => self.random.pick(&[",", " , "]),
            _ => ";",
        };
        let tags: Vec<_> = (0..self.random.below(4)).map(|_| self.random.pick(TAGS)).collect();
        tags.join(separator)
    }

    fn read(&mut self) -> RequestWords {
        // Among conditions on other fields, the oracle may refuse the empty text.
        let condition = if self.random.one_in(30) { "@body:(\"\")".into() } else { self.condition(2) };
        let (command, query, options) = match self.random.below(10) {
            0..5 => ("FT.SEARCH", condition, format!("SORTBY rank LIMIT 0 20 {}", self.random.pick(CONTENTS))),
            // The oracle gives all whole documents of a reply the order of fields that the first has, so these have one.
            5 => {
                self.parameters.clear();
                let field = self.random.pick(&["id", "at", "title", "tag", "code"]);
                let query = format!("@rank:[{}]", self.random.below(KEYS));
                if self.random.one_in(3) {
                    ("FT.AGGREGATE", query, "LOAD * FILTER exists(@id) SORTBY 2 @id ASC".into())
                } else {
                    ("FT.SEARCH", query, format!("SORTBY {field}"))
                }
            }
            6 => {
                self.parameters.clear();
                let filter = if self.random.one_in(3) { self.stop_words() } else { self.tag_condition() };
                let vector = self.parameter("\0\0\0\0");
                ("FT.SEARCH", format!("({filter})=>[KNN 5 @v {vector} AS d]"), "SORTBY d RETURN 1 d".into())
            }
            _ => ("FT.AGGREGATE", condition, self.random.pick(PIPELINES).into()),
        };
        let mut request = vec![command.into(), "i".into(), query.into()];
        request.extend(split(&format!("{options} TIMEOUT 0 DIALECT 2")));
        if !self.parameters.is_empty() {
            request.extend(split(&format!("PARAMS {}", 2 * self.parameters.len())));
            let named = self.parameters.drain(..).enumerate();
            request.extend(named.flat_map(|(number, value)| [format!("p{number}").into(), value.into()]));
        }
        request
    }

    fn parameter(&mut self, value: &str) -> String {
        self.parameters.push(value.into());
        format!("$p{}", self.parameters.len() - 1)
    }

    fn literal_or_parameter(&mut self, choices: &[&str]) -> String {
        let text = self.random.pick(choices);
        if self.random.one_in(3) { self.parameter(text) } else { text.into() }
    }

    fn condition(&mut self, depth: u64) -> String {
        match self.random.below(if depth == 0 { 8 } else { 12 }) {
            0..3 => self.text_condition(),
            3..6 => self.tag_condition(),
            6 => self.number_condition(),
            7 => format!("ismissing(@{})", self.random.pick(&["body", "tag", "id"])),
            // The oracle gives a negated word no stem.
            8 if self.random.one_in(2) => format!("-({})", self.tag_condition()),
            8 => format!("-({})", self.number_condition()),
            9 => format!("({}) ({})", self.condition(depth - 1), self.condition(depth - 1)),
            10 => format!("({}) {}", self.condition(depth - 1), self.random.pick(STOP_WORDS)),
            _ => format!("({}) | ({})", self.condition(0), self.condition(0)),
        }
    }

    fn stop_words(&mut self) -> String {
        format!(
            "{}@title:({} | {})",
            self.random.pick(&["", "~"]),
            self.random.pick(STOP_WORDS),
            self.random.pick(STOP_WORDS)
        )
    }

    /// The oracle's patterns also see stems, so those that could match one keep to `body`.
    fn text_condition(&mut self) -> String {
        let field = self.random.pick(&["", "@title:", "@body:", "@title|body:"]);
        match self.random.below(9) {
            0..3 => format!("{field}({})", self.literal_or_parameter(WORDS)),
            3 => format!("@title:({})", self.literal_or_parameter(INFLECTED)),
            4 => format!("{field}({}*)", self.literal_or_parameter(FRAGMENTS)),
            5 => format!("@body:(*{}{})", self.literal_or_parameter(FRAGMENTS), self.random.pick(&["", "*"])),
            6 => format!("@body:(%{}%)", self.literal_or_parameter(&["quack", "DOG", "schon", r"ab\-13", "лист"])),
            7 => format!("@body:(w'{}')", self.random.pick(&["qu?ck", "RU*", "*o?s", "j*n", "*ис*"])),
            _ => format!("(\"{}\")", self.random.pick(PHRASES)),
        }
    }

    fn tag_condition(&mut self) -> String {
        let field = self.random.pick(&["tag", "code"]);
        let tag = self.random.pick(TAGS);
        // A shorter prefix matches nothing.
        let start: String = tag.chars().take(3).collect();
        let condition = match self.random.below(9) {
            0 | 1 => escaped(tag),
            2 => format!("{} | {}", escaped(tag), escaped(self.random.pick(TAGS))),
            3 => self.parameter(tag),
            4 => self.parameter(&escaped(tag)),
            5 => format!("\"{}\"", tag.replace('\\', r"\\")),
            6 => format!("{}*", escaped(&start)),
            7 => format!("{}\"{}\"*", self.random.pick(&["", "*"]), start.replace('\\', r"\\")),
            _ => return "@tag:{\"\"}".into(),
        };
        format!("@{field}:{{{condition}}}")
    }

    fn number_condition(&mut self) -> String {
        let field = self.random.pick(&["id", "at"]);
        let number = self.literal_or_parameter(NUMBERS);
        match self.random.below(4) {
            0 => format!("@{field}:[{number}]"),
            1 => format!("@{field}:[({number} +inf]"),
            2 => format!("@{field}:[-inf {number}]"),
            // Without the blank, the oracle would take a parenthesis for a part of a parameter's name.
            _ => format!("@{field}{}{number} ", self.random.pick(&["==", "!=", "<", ">="])),
        }
    }
}
