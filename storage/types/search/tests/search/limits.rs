//! Limits of size, depth, work and memory, and hostile input.

use crate::cases::FILES;
use crate::node::{Cursors, Node, Spread};
use crate::notation::{shown, words};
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
    for case in FILES.iter().flat_map(|file| file.split("\n== ").skip(1)) {
        let mut node = Node::default();
        for request in case.lines().filter_map(|line| line.strip_prefix("> ")) {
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
