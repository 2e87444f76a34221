//! Limits of size, depth, work and memory, and hostile input.

use crate::node::{Cursors, Node, Spread};
use crate::notation::{sessions, shown, words};
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use simurgh_search::{Answer, Budget, Catalog, Cursor, Hits, Index, OnTimeout, Part, Request, SearchError};
use std::sync::LazyLock;

static LARGE: LazyLock<Node> = LazyLock::new(|| {
    let documents = (0..6000).map(|key| format!("\nHSET k{key} t \"common w{}\" n {key}", key % 300));
    Node::after(&format!("FT.CREATE i SCHEMA t TEXT NOSTEM n NUMERIC{}", documents.collect::<String>()))
});

/// The reply in RESP3 with a budget that says no to its first question.
fn ask_briefly(request: &str, allows_partial: bool) -> Result<String, SearchError> {
    let (mut may_go_on, mut reply) = (|| false, Reply::new(Protocol::Resp3));
    let budget = &mut Budget::new(&mut may_go_on).allowing_partial(allows_partial);
    LARGE.query(&words(request), Spread::Whole, budget, &mut Cursors::new(), &mut reply).map(|()| shown(reply.bytes()))
}

#[test]
fn a_long_query_is_interrupted_or_cut_short() {
    assert_eq!(ask_briefly("FT.SEARCH i common", false), Err(SearchError::Interrupted));
    assert_eq!(ask_briefly("FT.AGGREGATE i *", false), Err(SearchError::Interrupted));
    assert!(
        ask_briefly("FT.SEARCH i common", true).unwrap().ends_with("+warning => [+\"Timeout limit was reached\"]}")
    );
}

#[test]
fn both_searches_of_a_hybrid_query_are_cut_short() {
    let documents: String = (0..6000).map(|key| format!("\nHSET k{key} t x v x")).collect();
    let schema = "FT.CREATE i SCHEMA t TEXT NOSTEM v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2";
    let (node, mut may_go_on, mut reply) = (Node::after(&format!("{schema}{documents}")), || false, Reply::default());
    let budget = &mut Budget::new(&mut may_go_on).allowing_partial(true);
    let request = words("FT.HYBRID i SEARCH x VSIM @v $v PARAMS 2 v x");
    node.query(&request, Spread::Whole, budget, &mut Cursors::new(), &mut reply).unwrap();
    let reply = shown(reply.bytes());
    assert!(reply.contains("reached (SEARCH)") && reply.contains("reached (VSIM)"), "{reply}");
}

/// The server lets other clients in at each question.
#[test]
fn a_query_that_may_be_cut_short_asks_in_every_phase() {
    let questions = |allows_partial| {
        let mut count = 0;
        let mut may_go_on = || {
            count += 1;
            true
        };
        let budget = &mut Budget::new(&mut may_go_on).allowing_partial(allows_partial);
        let request = words("FT.AGGREGATE i * LOAD 1 @t SORTBY 1 @t MAX 6000");
        LARGE.query(&request, Spread::Whole, budget, &mut Cursors::new(), &mut Reply::default()).unwrap();
        count
    };
    assert_eq!(questions(true), questions(false));
}

#[test]
fn a_selective_intersection_costs_only_its_smallest_operand() {
    for query in ["common w7 @n:[0 inf]", "common @n:[100 119] -w1", "(common|w1) @n:[(0 20]"] {
        let reply = ask_briefly(&format!("FT.SEARCH i \"{query}\" DIALECT 2"), false).unwrap();
        assert!(reply.contains("+\"total_results\" => :20,"), "{query}: {reply}");
    }
}

#[test]
fn too_many_expansions_are_an_error_or_a_warning() {
    let mut node = LARGE.clone();
    node.settings.expansions_max = 10;
    assert!(node.ask("FT.SEARCH i w1*").starts_with("-Max prefix expansions limit was reached"));
    node.settings.on_timeout = OnTimeout::Return;
    assert_eq!(node.ask("FT.SEARCH i w1* LIMIT 0 0"), "[:200]");
}

#[test]
fn memory_is_limited() {
    let mut node = LARGE.clone();
    node.settings.query_bytes_max = 100_000;
    assert_eq!(node.ask("FT.SEARCH i * NOCONTENT SORTBY n DESC LIMIT 0 1"), "[:6000, k5999]");
    assert_eq!(node.ask("FT.SEARCH i * LIMIT 0 5000"), "-The query needs more memory than it may take");
}

#[test]
fn many_matches_are_grouped_and_sorted_without_being_kept() {
    let mut node = LARGE.clone();
    node.settings.query_bytes_max = 60_000;
    for (request, reply) in [
        ("FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS sum", "[:1, [sum, 17997000]]"),
        ("FT.AGGREGATE i -w0 GROUPBY 0 REDUCE COUNT_DISTINCTISH 1 @t AS texts", "[:1, [texts, 299]]"),
        ("FT.AGGREGATE i common LOAD 1 __key LIMIT 5999 9", "[:6000, [__key, k5999]]"),
        ("FT.SEARCH i common NOCONTENT SORTBY t DESC LIMIT 19 2", "[:6000, k5799, k98]"),
    ] {
        assert_eq!(node.ask(request), reply, "{request}");
    }
}

#[test]
fn the_first_page_by_a_number_costs_only_that_page() {
    let reply = ask_briefly("FT.SEARCH i * NOCONTENT SORTBY n DESC LIMIT 0 1", false).unwrap();
    assert!(reply.contains(":6000,") && reply.contains("k5999"), "{reply}");

    let numbers = (0..9).map(|key| format!("\nJSON.SET k{key} $ [{},{}]", key % 3, 9 - key));
    let mut node = Node::after(&format!("FT.CREATE i ON JSON SCHEMA $[*] AS n NUMERIC{}", numbers.collect::<String>()));
    assert_eq!(node.ask("FT.SEARCH i * NOCONTENT SORTBY n DESC LIMIT 0 4"), "[:9, k2, k5, k8, k1]");
}

#[test]
fn an_aggregation_whose_time_is_up_answers_with_the_rows_so_far() {
    let reply = ask_briefly("FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT 0 AS rows", true).unwrap();
    assert!(
        reply.contains("Timeout limit was reached") && reply.contains("rows") && !reply.contains("6000"),
        "{reply}"
    );
}

#[test]
fn the_work_on_a_partial_answer_has_a_limit_too() {
    let (mut may_go_on, must_end) = (|| false, || true);
    let budget = &mut Budget::new(&mut may_go_on).allowing_partial(true).with_last_limit(&must_end);
    let request = words("FT.AGGREGATE i common LOAD 1 @t SORTBY 1 @t MAX 6000");
    let outcome = LARGE.query(&request, Spread::Whole, budget, &mut Cursors::new(), &mut Reply::default());
    assert_eq!(outcome, Err(SearchError::Interrupted));
}

#[test]
fn a_document_counts_as_often_as_it_is_asked_for() {
    let mut node = Node::after(&format!("FT.CREATE i SCHEMA t TAG\nHSET k t a other {}", "x".repeat(1000)));
    node.settings.query_bytes_max = 10_000;
    assert!(node.ask("FT.MGET i k k").starts_with("[[t, a"));
    assert_eq!(node.ask(&format!("FT.MGET i{}", " k".repeat(10))), "-The query needs more memory than it may take");
}

#[test]
fn depth_and_size_are_limited() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT\nHSET a t x");
    let nested = |depth| {
        format!("FT.SEARCH i \"{}x{}\" WITHSCORES EXPLAINSCORE DIALECT 2", "(x ".repeat(depth), ")".repeat(depth))
    };
    assert!(node.ask(&nested(199)).starts_with("[:1, a"));
    assert_eq!(node.ask(&nested(200)), "-The query is nested more than 200 deep");
    assert_eq!(node.ask(&format!("FT.SEARCH i {}x", "-".repeat(9999))), "-The query is nested more than 200 deep");
    assert_eq!(node.ask(&format!("FT.SEARCH i %{}%", "x".repeat(1025))), "-A pattern is limited to 1024 bytes");
    let fields: String = (0..32).map(|field| format!(" f{field} TEXT")).collect();
    assert_eq!(node.ask(&format!("FT.ALTER i SCHEMA ADD{fields}")), "-Schema is limited to 32 TEXT fields");
}

/// Each recorded request is cut after each word, and each byte of its query is left out. Any reply will do, but no panic.
#[test]
fn damaged_requests_get_one_reply() {
    for requests in sessions() {
        let mut node = Node::default();
        for request in requests {
            let whole = words(request);
            let cut = (1..whole.len()).map(|length| whole[..length].to_vec());
            let holed = (0..whole.get(2).map_or(0, Vec::len)).map(|byte| {
                let mut damaged = whole.clone();
                damaged[2].remove(byte);
                damaged
            });
            for damaged in cut.chain(holed).filter(|_| request.starts_with("FT.")) {
                shown(node.clone().run(&damaged, Protocol::Resp3, Spread::Whole, &mut Cursors::new()).bytes());
            }
            node.ask(request);
        }
    }
}

#[test]
fn a_damaged_part_gives_an_error_or_one_reply() {
    let node = Node::after("FT.CREATE i SCHEMA t TEXT\nHSET a t \"x y\"\nHSET b t x");
    let requests =
        ["FT.PROFILE i SEARCH QUERY x WITHSCORES EXPLAINSCORE SCORER DISMAX", "FT.AGGREGATE i x LOAD *", "FT.INFO i"];
    let (mut may_go_on, config) = (|| true, bincode::config::standard().with_limit::<100_000>());
    let budget = &mut Budget::new(&mut may_go_on);
    for request in requests.map(|request| Request::parse(&words(request), &node.catalog, &node.settings).unwrap()) {
        let bytes =
            bincode::serde::encode_to_vec(node.parts(&request, Spread::Slots, budget).unwrap(), config).unwrap();
        for (place, flip) in (0..bytes.len()).flat_map(|place| [(place, 1), (place, 0xfd)]) {
            let mut damaged = bytes.clone();
            damaged[place] ^= flip;
            let Ok((parts, _)) = bincode::serde::decode_from_slice::<Vec<Part>, _>(&damaged, config) else { continue };
            let mut reply = Reply::new(Protocol::Resp3);
            match request.finish(parts, budget) {
                Ok(answer) => drop(answer.write(&mut reply, &mut || 1)),
                Err(error) => error.reply(&mut reply),
            }
            shown(reply.bytes());
        }
    }
}

/// A server moves them between threads.
const _: fn() = || {
    fn is_shared<T: Send + Sync>() {}
    is_shared::<(Catalog, Index, Request, Hits, Part, Answer, Cursor)>();
};
