//! Random changes and queries, against a naive matcher that reads the keys.

use crate::node::{Node, Spread, Value};
use crate::notation::blob;
use proptest::prelude::*;
use proptest::sample::select;
use simurgh_protocol::resp::Protocol;

const SCHEMA: &str = "FT.CREATE i SCHEMA t TEXT WITHSUFFIXTRIE u TEXT WEIGHT 2 SORTABLE g TAG INDEXMISSING n NUMERIC l GEO \
                      v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
const WORDS: &[&str] = &["ab", "abc", "bc", "cd", "dogs", "dog", "a_very_long_word_that_is_not_inline"];
const FIELD_LISTS: &[&[&str]] = &[&["t"], &["u"], &["t", "u"]];
const NOW_MS: i64 = 5;

#[derive(Clone, Debug)]
enum Query {
    Word(&'static [&'static str], &'static str),
    Prefix(&'static str),
    Suffix(&'static str),
    Phrase(&'static str, &'static str, usize),
    Tags(&'static str, &'static str),
    Range(i32, i32),
    /// Within so many degrees of the equator's point at 180°.
    Circle(i32),
    Missing,
    Not(Box<Query>),
    Optional(Box<Query>),
    And(Vec<Query>),
    Or(Vec<Query>),
}

/// The fields of a key that have not expired.
struct Fields(Vec<(String, String)>);

impl Fields {
    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|field| field.0 == name).map(|field| field.1.as_str())
    }

    fn words(&self, names: &[&str]) -> Vec<&str> {
        names.iter().filter_map(|name| self.get(name)).flat_map(|text| text.split(' ')).collect()
    }
}

impl Query {
    fn text(&self) -> String {
        let join = |children: &[Self], sign| children.iter().map(Self::text).collect::<Vec<_>>().join(sign);
        match self {
            Self::Word(fields, word) => format!("@{}:{word}", fields.join("|")),
            Self::Prefix(word) => format!("{word}*"),
            Self::Suffix(word) => format!("*{word}"),
            Self::Phrase(first, second, slop) => format!("@t:({first} {second})=>{{$slop:{slop};$inorder:true}}"),
            Self::Tags(first, second) => format!("@g:{{{first}|{second}}}"),
            Self::Range(low, high) => format!("@n:[({low} {high}]"),
            Self::Circle(degrees) => format!("@l:[180 0 {} km]", 111 * degrees + 50),
            Self::Missing => "ismissing(@g)".into(),
            Self::Not(child) => format!("-({})", child.text()),
            Self::Optional(child) => format!("~({})", child.text()),
            Self::And(children) => format!("({})", join(children, " ")),
            Self::Or(children) => format!("({})", join(children, "|")),
        }
    }

    fn matches(&self, fields: &Fields) -> bool {
        let number = |name| fields.get(name).map(|text| text.split(',').next().unwrap().parse::<i32>().unwrap());
        match self {
            Self::Word(names, word) => fields.words(names).contains(word),
            Self::Prefix(start) => fields.words(&["t", "u"]).iter().any(|word| word.starts_with(start)),
            Self::Suffix(end) => fields.words(&["t", "u"]).iter().any(|word| word.ends_with(end)),
            Self::Phrase(first, second, slop) => {
                let words = fields.words(&["t"]);
                (0..words.len())
                    .any(|at| words[at] == *first && words[at + 1..].iter().take(slop + 1).any(|word| word == second))
            }
            Self::Tags(first, second) => {
                fields.get("g").is_some_and(|tags| tags.split(',').any(|tag| [*first, *second].contains(&tag)))
            }
            Self::Range(low, high) => number("n").is_some_and(|number| *low < number && number <= *high),
            Self::Circle(degrees) => number("l").is_some_and(|longitude| 180 - longitude.abs() <= *degrees),
            Self::Missing => fields.get("g").is_none(),
            Self::Not(child) => !child.matches(fields),
            Self::Optional(_) => true,
            Self::And(children) => children.iter().all(|child| child.matches(fields)),
            Self::Or(children) => children.iter().any(|child| child.matches(fields)),
        }
    }
}

fn query() -> impl Strategy<Value = Query> {
    let leaf = prop_oneof![
        (select(FIELD_LISTS), select(WORDS)).prop_map(|(fields, word)| Query::Word(fields, word)),
        select(WORDS).prop_map(Query::Prefix),
        select(WORDS).prop_map(Query::Suffix),
        (select(WORDS), select(WORDS), 0..3usize).prop_map(|(first, second, slop)| Query::Phrase(first, second, slop)),
        (select(WORDS), select(WORDS)).prop_map(|(first, second)| Query::Tags(first, second)),
        (-6..3, -3..6).prop_map(|(low, high)| Query::Range(low, high)),
        (0..6).prop_map(Query::Circle),
        Just(Query::Missing),
    ];
    leaf.prop_recursive(3, 8, 3, |inner| {
        prop_oneof![
            inner.clone().prop_map(|child| Query::Not(Box::new(child))),
            inner.clone().prop_map(|child| Query::Optional(Box::new(child))),
            prop::collection::vec(inner.clone(), 2..4).prop_map(Query::And),
            prop::collection::vec(inner, 2..4).prop_map(Query::Or),
        ]
    })
}

/// A request that changes a key.
fn change() -> impl Strategy<Value = String> {
    let text = |sign| prop::collection::vec(select(WORDS), 1..6).prop_map(move |words| words.join(sign));
    let rest = prop_oneof![
        6 => (text(" "), -5..5, 0..9u8).prop_map(|(text, n, v)| format!("HSET K t \"{text}\" n {n} v {}", blob(&[v.into()]))),
        3 => (text(" "), select(&[175, 178, 180, -179, -176][..])).prop_map(|(text, x)| format!("HSET K u \"{text}\" l {x},0")),
        3 => text(",").prop_map(|tags| format!("HSET K g {tags}")),
        2 => Just("DEL K".to_owned()),
        1 => (3..8).prop_map(|time| format!("PEXPIREAT K {time}")),
        2 => (3..8, select(&["t", "u", "g", "n", "l", "v"][..])).prop_map(|(time, name)| format!("HPEXPIREAT K {time} FIELDS 1 {name}")),
    ];
    (rest, 0..40).prop_map(|(request, key)| request.replacen(" K", &format!(" k{key}"), 1))
}

fn expected(node: &Node, query: &Query) -> String {
    let mut keys = Vec::new();
    for (key, (value, expiry)) in &node.keys {
        let Value::Hash(fields) = value else { continue };
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let live = fields.iter().filter(|field| field.2.is_none_or(|time| time > NOW_MS));
        if expiry.is_none_or(|time| time > NOW_MS)
            && query.matches(&Fields(live.map(|field| (text(&field.0), text(&field.1))).collect()))
        {
            keys.push(text(key));
        }
    }
    keys.sort_by_key(|key| key.len());
    keys.insert(0, format!(":{}", keys.len()));
    format!("[{}]", keys.join(", "))
}

fn node_after(changes: &[String]) -> Node {
    Node { now_ms: NOW_MS, ..Node::after(&format!("{SCHEMA}\n{}", changes.join("\n"))) }
}

fn requests(query: &Query) -> Vec<String> {
    let (text, vector) = (query.text(), format!("PARAMS 2 b {} DIALECT 2", blob(&[3.5])));
    vec![
        format!("FT.SEARCH i \"{text}\" WITHSCORES LIMIT 2 4 SCORER BM25STD.NORM DIALECT 2"),
        format!("FT.SEARCH i \"{text}\" WITHSCORES NOCONTENT SCORER TFIDF SORTBY t DESC LIMIT 1 3 DIALECT 2"),
        format!("FT.SEARCH i \"({text})=>[KNN 6 @v $b]\" WITHSCORES SORTBY n LIMIT 1 3 RETURN 2 n __v_score {vector}"),
        format!("FT.SEARCH i \"({text})=>[KNN 4 @v $b]\" SORTBY t LIMIT 2 5 RETURN 1 t {vector}"),
        format!("FT.AGGREGATE i \"{text}\" ADDSCORES GROUPBY 1 @g REDUCE SUM 1 @__score REDUCE TOLIST 1 @u DIALECT 2"),
        format!("FT.AGGREGATE i \"{text}\" LOAD 1 __key LIMIT 1 2 DIALECT 2"),
        format!("FT.AGGREGATE i \"{text}\" LOAD 1 __key GROUPBY 1 @n REDUCE TOLIST 1 @__key DIALECT 2"),
        format!("FT.SEARCH i \"{text}\" WITHSCORES NOCONTENT LIMIT 0 2 DIALECT 2"),
        format!("FT.SEARCH i \"{text}\" NOCONTENT SORTBY n LIMIT 1 2 DIALECT 2"),
        format!("FT.SEARCH i \"{text}\" NOCONTENT SORTBY n DESC LIMIT 0 2 DIALECT 2"),
        format!(
            "FT.HYBRID i SEARCH \"{text}\" VSIM @v $b KNN 2 K 4 COMBINE LINEAR 2 WINDOW 5 LOAD 2 @t @__score {vector}"
        ),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn a_query_finds_what_a_scan_finds_also_on_a_clone(changes in prop::collection::vec(change(), 0..150), queries in prop::collection::vec(query(), 12)) {
        let (earlier, later) = changes.split_at(changes.len() / 2);
        let mut node = node_after(earlier);
        let mut clone = node.clone();
        later.iter().for_each(|change| drop(node.ask(change)));
        for node in [&mut node, &mut clone] {
            let index = &node.indexes[&b"i"[..]];
            prop_assert_eq!((index.audit(), index.digest()), (Ok(()), node.build(b"i").digest()));
            for query in &queries {
                let request = format!("FT.SEARCH i \"{}\" NOCONTENT VERBATIM SCORER DOCSCORE LIMIT 0 99 DIALECT 2", query.text());
                prop_assert_eq!(node.ask(&request), expected(node, query), "{}", request);
            }
        }
    }

    /// A request for the matched terms is scored by the code that can also explain.
    #[test]
    fn both_ways_to_score_agree(changes in prop::collection::vec(change(), 60), queries in prop::collection::vec(query(), 8)) {
        let mut node = node_after(&changes);
        for text in queries.iter().map(Query::text) {
            let [quick, general] = ["", "APPLY matched_terms() AS terms"].map(|step| {
                let query = format!("({text})=>{{$weight:0.3}}");
                node.ask(&format!("FT.AGGREGATE i \"{query}\" ADDSCORES LOAD 1 __key {step} GROUPBY 2 @__key @__score DIALECT 2"))
            });
            prop_assert!(quick.starts_with('['), "{}: {}", text, quick);
            prop_assert_eq!(quick, general, "{}", text);
        }
    }

    #[test]
    fn merged_parts_and_a_fresh_build_of_the_live_keys_answer_the_same(changes in prop::collection::vec(change(), 60..120), query in query()) {
        let mut node = node_after(&changes);
        let mut fresh = node.clone();
        fresh.keys.retain(|_, (_, expiry)| expiry.is_none_or(|time| time > NOW_MS));
        fresh.indexes.insert(b"i".to_vec(), fresh.build(b"i"));
        for request in requests(&query) {
            let whole = node.ask_as(&request, Protocol::Resp2, Spread::Whole);
            prop_assert!(whole.starts_with('['), "{}: {}", request, whole);
            prop_assert_eq!(&node.ask_as(&request, Protocol::Resp2, Spread::Slots), &whole, "{}", request);
            prop_assert_eq!(&node.ask_as(&request, Protocol::Resp2, Spread::Moving), &whole, "{}", request);
            prop_assert_eq!(&fresh.ask_as(&request, Protocol::Resp2, Spread::Whole), &whole, "{}", request);
        }
    }
}

#[test]
fn separate_indexes_merge_into_the_answer_of_one() {
    let changes: Vec<_> = (0..30usize)
        .map(|key| {
            format!("HSET k{key} t \"{} {}\" g {} n {}", WORDS[key % 7], WORDS[key % 3], WORDS[key % 4], key % 5)
        })
        .collect();
    let (mut whole, halves) = (node_after(&changes), [node_after(&changes[..11]), node_after(&changes[11..])]);
    for request in requests(&Query::Or(vec![Query::Prefix("ab"), Query::Word(&["t"], "dogs")])) {
        assert_eq!(
            Node::ask_all(&halves, &request),
            whole.ask_as(&request, Protocol::Resp2, Spread::Whole),
            "{request}"
        );
    }
}

#[test]
fn memory_returns_after_churn() {
    let mut node = Node::after(SCHEMA);
    let bytes = |node: &Node| node.indexes[&b"i"[..]].bytes();
    let (empty, mut peaks) = (bytes(&node), Vec::new());
    for key in 0..1300 {
        if key < 1000 {
            node.ask(&format!("HSET k{key} t \"common w{key}\" g t{key} n {key}"));
        }
        node.ask(&format!("DEL k{}", key - 300));
        peaks.push(bytes(&node));
    }
    assert!(peaks[999] < peaks[299] * 3 / 2, "{} after {}", peaks[999], peaks[299]);
    assert_eq!((bytes(&node), node.indexes[&b"i"[..]].audit()), (empty, Ok(())));
}
