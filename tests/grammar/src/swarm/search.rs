//! Search: indexes over the swarm's hashes and JSON documents, queries of them, and dictionaries of suggestions.
//!
//! Each index has a prefix of the swarm's keys. Otherwise `FT.DROPINDEX DD` would delete keys that other clients rely on.

use crate::scope::KeyKind;
use crate::{CommandGenerator, RequestWords, words};

/// The fields of a schema: the name in a hash, the path in a JSON document, and the rest of the declaration.
const FIELDS: &[(&str, &str, &str)] = &[
    ("f", "$.s", "AS t TEXT"),
    ("f", "$..s", "AS t TEXT WITHSUFFIXTRIE PHONETIC dm:en SORTABLE"),
    ("g", "$.n", "AS n NUMERIC SORTABLE"),
    ("g", "$.a[*]", "AS n NUMERIC INDEXMISSING"),
    ("h", "$.o.s", "AS c TAG"),
    ("h", "$.s", "AS c TAG INDEXEMPTY INDEXMISSING SORTABLE"),
    ("place", "$.place", "AS p GEO"),
    ("shape", "$.shape", "AS s GEOSHAPE FLAT"),
    ("v", "$.v", "AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE"),
    ("v", "$.v", "AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 M 2"),
];

const INDEX_OPTIONS: &[&str] = &[
    "",
    "",
    "",
    "",
    "SKIPINITIALSCAN",
    "TEMPORARY 1",
    "NOOFFSETS NOFREQS",
    "STOPWORDS 1 red",
    "LANGUAGE german SCORE 0.5",
    "SCORE_FIELD g",
];

const TEXTS: &[&str] = &["red", "red fox", "running foxes", "blue fox runs", "the", ""];
const PLACES: &[&str] = &["13.4,52.5", "13.5,52.4", "2.3,48.8", "200,0"];
const SHAPES: &[&str] = &["POINT(1 1)", "POINT(5 5)", "POLYGON((0 0, 2 0, 2 2, 0 0))"];
const COMPONENTS: [f32; 4] = [0.0, 1.0, -2.5, 7.0];

const QUERIES: &[&str] = &[
    "*",
    "*",
    "*",
    "fox",
    "red | run",
    "-blue",
    "\"red fox\"",
    "fo*",
    "*ox*",
    "%fix%",
    "@n:[1 3]",
    "@n:[-inf +inf] ~red",
    "@c:{red|1|x}",
    "ismissing(@c)",
    "@p:[13.4 52.5 50 km]",
    "@s:[WITHIN $area]",
    "*=>[KNN 2 @v $vector AS d]",
    "(@n:[0 2])=>[KNN 3 @v $vector]",
    "@v:[VECTOR_RANGE 9 $vector]",
    "(",
];

const SEARCH_OPTIONS: &[&str] = &[
    "NOCONTENT",
    "WITHSCORES",
    "VERBATIM",
    "RETURN 2 t n",
    "SORTBY n DESC",
    "LIMIT 0 0",
    "LIMIT 1 2",
    "HIGHLIGHT",
    "SUMMARIZE",
    "SCORER TFIDF",
    "TIMEOUT 1",
];

const STEPS: &[&str] = &[
    "LOAD *",
    "LOAD 2 @t @n",
    "LOAD 1 @n APPLY @n*2 AS twice FILTER @twice>2",
    "GROUPBY 1 @c REDUCE COUNT 0 AS count REDUCE TOLIST 1 @t",
    "GROUPBY 0 REDUCE AVG 1 @n REDUCE RANDOM_SAMPLE 2 @n 1 REDUCE COUNT_DISTINCT 1 @c",
    "SORTBY 2 @n ASC MAX 2",
    "LOAD 1 @__key WITHCURSOR COUNT 1 MAXIDLE 50",
];

/// Only a script can use the id of a cursor, because no client of the swarm reads its replies.
const CURSOR_SCRIPT: &str = "local first = redis.call('FT.AGGREGATE', ARGV[1], '*', 'WITHCURSOR', 'COUNT', 1) \
    return redis.call('FT.CURSOR', ARGV[2], ARGV[1], first[2])";

const SUGGESTIONS: &[&str] = &["he", "hello", "Hello", "help", "helm", "world", ""];

fn split(line: &str) -> RequestWords {
    line.split_whitespace().map(|word| word.as_bytes().to_vec()).collect()
}

impl CommandGenerator {
    pub(super) fn swarm_search(&mut self) -> RequestWords {
        match self.random.below(20) {
            0..3 => self.index_creation(),
            3..5 => self.definition_change(),
            5..10 => self.searchable_document(),
            10..17 => self.query(),
            17 => words(&[&self.from(&["FT.GET", "FT.MGET", "FT.DEL"]), self.index_name().as_bytes(), &self.key()]),
            _ => self.index_report(),
        }
    }

    pub(super) fn search_write(&mut self) -> RequestWords {
        match self.random.below(4) {
            _ if self.scope().subject == KeyKind::Suggestions => self.swarm_suggestion(),
            0 => self.index_creation(),
            1 | 2 => self.definition_change(),
            _ => self.searchable_document(),
        }
    }

    fn is_about_json(&self) -> bool {
        self.scope().subject == KeyKind::Json
    }

    fn index_name(&mut self) -> &'static str {
        let own = if self.is_about_json() { "of-json" } else { "of-hashes" };
        self.random.pick(&[own, own, own, own, "second", "alias"])
    }

    fn declaration(&self, (name, path, rest): &(&str, &str, &str)) -> String {
        format!(" {} {rest}", if self.is_about_json() { path } else { name })
    }

    fn index_creation(&mut self) -> RequestWords {
        let command = self.random.pick(&["FT.CREATE", "FT.CREATE", "FT.CREATE", "FT._CREATEIFNX"]);
        let (name, kind) = (self.index_name(), if self.is_about_json() { "JSON" } else { "HASH" });
        let prefix = self.scope().prefix.clone() + self.random.pick(&["", "", "", "1"]);
        let options = self.random.pick(INDEX_OPTIONS);
        let mut line = format!("{command} {name} ON {kind} PREFIX 1 {prefix} {options} SCHEMA");
        for (number, pair) in FIELDS.chunks(2).enumerate() {
            // One field at least, and never two of one name.
            if number == 0 || !self.random.one_in(4) {
                let choice = self.random.below(2) as usize;
                line += &self.declaration(&pair[choice]);
            }
        }
        split(&line)
    }

    fn definition_change(&mut self) -> RequestWords {
        let name = self.index_name();
        let field = self.random.below(FIELDS.len() as u64) as usize;
        let field = self.declaration(&FIELDS[field]);
        let mut one_of = |choices: &[&'static str]| self.random.pick(choices);
        split(&match one_of(&["alter", "alter", "drop", "alias", "unalias", "synonym", "dictionary"]) {
            "alter" => format!("{} {name} SCHEMA ADD {field}", one_of(&["FT.ALTER", "FT._ALTERIFNX"])),
            "drop" => {
                let forms = [
                    "FT.DROPINDEX #",
                    "FT.DROPINDEX # DD",
                    "FT.DROP #",
                    "FT._DROPINDEXIFX #",
                    "FT._DROPIFX # KEEPDOCS",
                ];
                one_of(&forms).replace('#', name)
            }
            "alias" => format!("{} alias {name}", one_of(&["FT.ALIASADD", "FT.ALIASUPDATE", "FT._ALIASADDIFNX"])),
            "unalias" => format!("{} alias", one_of(&["FT.ALIASDEL", "FT._ALIASDELIFX"])),
            "synonym" => format!("FT.SYNUPDATE {name} {} red {}", one_of(&["1", "2"]), one_of(&["blue", "fox"])),
            _ => format!("{} words {}", one_of(&["FT.DICTADD", "FT.DICTDEL"]), one_of(&["fix", "rod fax"])),
        })
    }

    fn components(&mut self) -> [f32; 2] {
        [(); 2].map(|()| COMPONENTS[self.random.below(4) as usize])
    }

    fn vector_bytes(&mut self) -> Vec<u8> {
        self.components().iter().flat_map(|component| component.to_le_bytes()).collect()
    }

    /// A document that fits the schemas, which those of the other rules seldom do.
    fn searchable_document(&mut self) -> RequestWords {
        let (key, number) = (self.key(), self.random.below(4));
        let [text, tag, place, shape] = [TEXTS, TEXTS, PLACES, SHAPES].map(|choices| self.random.pick(choices));
        if self.is_about_json() {
            let members = format!(r#""s":"{text}","n":{number},"a":[{number},2],"o":{{"s":"{tag}"}}"#);
            let rest = format!(r#""place":"{place}","shape":"{shape}","v":{:?}"#, self.components());
            return words(&[b"JSON.SET", &key, b"$", format!("{{{members},{rest}}}").as_bytes()]);
        }
        let mut all = words(&[b"HSET", &key, b"v", &self.vector_bytes(), b"g", number.to_string().as_bytes()]);
        all.extend(["f", text, "h", tag, "place", place, "shape", shape].map(Vec::from));
        all
    }

    fn query(&mut self) -> RequestWords {
        let (name, query) = (self.index_name(), self.random.pick(QUERIES));
        let [one, another] = [(); 2].map(|()| self.random.pick(SEARCH_OPTIONS));
        let steps = self.random.pick(STEPS);
        let (head, tail) = match self.random.below(16) {
            0..3 => (format!("FT.SEARCH {name}"), String::new()),
            3..8 => (format!("FT.SEARCH {name}"), format!("{one} {another}")),
            8..12 => (format!("FT.AGGREGATE {name}"), steps.to_owned()),
            12 => (format!("FT.PROFILE {name} {} QUERY", self.random.pick(&["SEARCH", "AGGREGATE"])), String::new()),
            13 => (format!("{} {name}", self.random.pick(&["FT.EXPLAIN", "FT.EXPLAINCLI"])), String::new()),
            _ => (format!("FT.HYBRID {name} SEARCH"), "VSIM @v $vector".to_owned()),
        };
        let mut all = [split(&head), vec![query.into()], split(&tail)].concat();
        let area = b"POLYGON((-1 -1, 3 -1, 3 3, -1 3, -1 -1))";
        all.extend(words(&[b"PARAMS", b"4", b"vector", &self.vector_bytes(), b"area", area]));
        if !head.starts_with("FT.HYBRID") {
            all.extend(words(&[b"DIALECT", &self.from(&["2", "2", "2", "3", "4", "1"])]));
        }
        all
    }

    fn index_report(&mut self) -> RequestWords {
        let name = self.index_name();
        if self.random.one_in(4) {
            return words(&[b"EVAL", CURSOR_SCRIPT.as_bytes(), b"0", name.as_bytes(), &self.from(&["READ", "DEL"])]);
        }
        let forms = [
            "FT.INFO #",
            "FT.TAGVALS # c",
            "FT.SPELLCHECK # fax DISTANCE 2 TERMS INCLUDE words",
            "FT.SYNDUMP #",
            "FT.DICTDUMP words",
            "FT._LIST",
            "FT.ALIASLIST #",
            "FT.CURSOR READ # 1",
            "FT.CURSOR DEL # 1",
        ];
        split(&self.random.pick(&forms).replace('#', name))
    }

    pub(super) fn swarm_suggestion(&mut self) -> RequestWords {
        let (key, text) = (self.key(), self.from(SUGGESTIONS));
        match self.random.below(8) {
            0..3 => self.suggestion_addition(&key),
            3 | 4 => words(&[b"FT.SUGDEL", &key, &text]),
            5 => words(&[b"FT.SUGLEN", &key]),
            _ => {
                let options = self.random.pick(&["", "FUZZY", "MAX 1 WITHSCORES", "WITHPAYLOADS"]);
                [words(&[b"FT.SUGGET", &key, &text]), split(options)].concat()
            }
        }
    }

    pub(super) fn suggestion_addition(&mut self, key: &[u8]) -> RequestWords {
        let head = words(&[b"FT.SUGADD", key, &self.from(SUGGESTIONS), &self.from(&["1", "0.1", "-2", "1e38"])]);
        [head, split(self.random.pick(&["", "", "INCR", "PAYLOAD p"]))].concat()
    }
}
