//! What the oracle lacks or does otherwise, so that no case can be recorded.

use crate::node::{Cursors, Node, Spread};
use crate::notation::{blob, shown, words};
use simurgh_protocol::resp::Protocol;

#[test]
fn ties_go_by_the_length_of_keys_and_then_by_their_bytes() {
    let mut node = Node::after("FT.CREATE i SCHEMA n NUMERIC\nHSET k10 n 1\nHSET k9 n 1\nHSET k2 n 1");
    for options in ["", "SORTBY n", "SORTBY n DESC"] {
        assert_eq!(node.ask(&format!("FT.SEARCH i * NOCONTENT {options}")), "[:3, k2, k9, k10]");
    }
    let index = &node.indexes[&b"i"[..]];
    assert!(index.keys_after(Some(b"k2")).eq(index.keys_after(Some(b"k3"))));
    assert_eq!(index.keys_after(Some(b"k9")).collect::<Vec<_>>(), [b"k10"]);
}

#[test]
fn text_is_split_and_folded_as_the_manual_says() {
    let mut node =
        Node::after("FT.CREATE i SCHEMA t TEXT u TEXT\nHSET a t \"ÉCOLE\\nlord of the rings\" u \"rings lord\"");
    for (query, total) in
        [("école", 1), ("'lord of the rings'", 1), ("@u:'lord rings'", 0), ("'lord lord'", 0), ("*ring", 0)]
    {
        assert_eq!(node.ask(&format!("FT.SEARCH i \"{query}\" LIMIT 0 0 DIALECT 2")), format!("[:{total}]"), "{query}");
    }
}

#[test]
fn chinese_is_found_as_a_phrase_of_characters() {
    let mut node = Node::after("FT.CREATE i LANGUAGE chinese SCHEMA t TEXT\nHSET a t 我喜欢编程\nHSET b t 程编");
    assert_eq!(node.ask("FT.SEARCH i 编程 NOCONTENT"), "[:1, a]");
}

#[test]
fn a_synonym_needs_no_new_index_and_the_filter_of_knn_is_expanded() {
    let schema = "FT.CREATE i SCHEMA t TEXT v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2";
    let mut node = Node::after(&format!("{schema}\nHSET a t boy v x\nFT.SYNUPDATE i g SKIPINITIALSCAN boy child"));
    assert_eq!(
        node.ask("FT.SEARCH i \"child=>[KNN 1 @v $b AS d]\" RETURN 1 d PARAMS 2 b z DIALECT 2"),
        "[:1, a, [d, 4]]"
    );
}

#[test]
fn the_variants_of_bm25_are_scaled() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT\nHSET a t \"x x\"\nHSET b t y");
    let mut score = |options: &str| {
        let reply = node.ask(&format!("FT.SEARCH i x NOCONTENT WITHSCORES {options}"));
        reply.trim_end_matches(']').rsplit(' ').next().unwrap().parse::<f64>().unwrap()
    };
    assert_eq!(score("SCORER BM25STD.NORM"), 1.0);
    assert!((score("SCORER BM25STD.TANH BM25STD_TANH_FACTOR 2") - (score("") / 2.0).tanh()).abs() < 1e-12);
}

#[test]
fn a_cursor_keeps_its_rows_after_the_keys_are_gone() {
    let (mut node, mut cursors) =
        (Node::after("FT.CREATE i SCHEMA n NUMERIC\nHSET a n 1\nHSET b n 2\nHSET c n 3"), Cursors::new());
    let mut ask = |request| {
        shown(node.run(&words(request), Protocol::Resp2, Spread::Whole, &mut cursors).bytes()).replace('"', "")
    };
    assert_eq!(ask("FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 1"), "[[:1, [n, 1]], :1]");
    ask("FT.DROPINDEX i DD");
    assert_eq!(ask("FT.CURSOR READ i 1 COUNT 2"), "[[:0, [n, 2], [n, 3]], :0]");
    assert_eq!(ask("FT.CURSOR READ i 1"), "-Cursor not found");
}

#[test]
fn info_and_profile_tell_what_happened() {
    let mut node =
        Node::after("FT.CREATE i SCHEMA t TEXT SORTABLE n NUMERIC\nHSET a t hello n 1\nHSET b t help\nHSET c n x");
    let info = node.ask("FT.INFO i ALLSHARDS");
    let failure =
        "+indexing failures, :1, +last indexing error, +Invalid numeric value: 'x', +last indexing error key, c";
    for part in ["+num_docs, :2", "+num_terms, :2", "+type, +TEXT, +WEIGHT, 1, +SORTABLE]", failure] {
        assert!(info.contains(part), "{part} in {info}");
    }
    let profile =
        node.ask_as("FT.PROFILE i SEARCH LIMITED QUERY \"hel* @n:[0 1]\" NOCONTENT", Protocol::Resp3, Spread::Slots);
    assert_eq!(profile.matches("The number of iterators in the union is 2").count(), 3, "{profile}");
    assert!(profile.starts_with("{+Results => {+attributes => [], +\"total_results\" => :1"), "{profile}");
}

#[test]
fn a_hint_gives_a_new_index_its_links() {
    let mut node = Node::after(
        "FT.CREATE i SCHEMA v VECTOR SVS-VAMANA 8 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 GRAPH_MAX_DEGREE 8",
    );
    (0..40u8).for_each(|key| drop(node.ask(&format!("HSET k{key} v {}", blob(&[key.into()])))));
    let (mut saver, mut hint) = (node.indexes[&b"i"[..]].hint_savers().remove(0), Vec::new());
    while saver.write_some(100, &mut hint) {}
    node.ask(&format!("HSET k7 v {}", blob(&[0.5])));
    let mut index = node.build(b"i");
    assert_eq!(index.pending_vectors(), 40);
    let mut adoption = index.begin_adoption(saver.field(), hint).unwrap();
    while index.adopt_some(&mut adoption, 100).unwrap() {}
    assert_eq!(index.pending_vectors(), 1);
    while index.maintain(100) {}
    assert_eq!((index.pending_vectors(), index.audit(), index.digest()), (0, Ok(()), node.indexes[&b"i"[..]].digest()));
}
