//! FT.HYBRID, which the oracle lacks. The scores are worked out from the formulas of Redis's manual.

use crate::node::Node;
use crate::notation::blob;

fn ask(clauses: &str) -> String {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT g TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
    for (key, text, tag, place) in [("a", "red", "x", 3.0), ("b", "red red", "y", 1.0), ("c", "blue", "x", 0.0)] {
        node.ask(&format!("HSET {key} t \"{text}\" g {tag} v {}", blob(&[place])));
    }
    let reply = node.ask(&format!("FT.HYBRID i {clauses} PARAMS 2 b {}", blob(&[0.0])));
    reply.replace("[+total_results, ", "").replace(", +warnings, [], +execution_time, 0]", "")
}

#[test]
fn ranks_are_fused_within_the_window() {
    let reply = ask("SEARCH red SCORER DISMAX VSIM @v $b COMBINE RRF 4 CONSTANT 0 WINDOW 2");
    assert_eq!(reply, ":3, +results, [[__key, b, __score, 1.5], [__key, c, __score, 1], [__key, a, __score, 0.5]]");
}

#[test]
fn scores_are_weighted_and_named() {
    let search =
        "SEARCH red SCORER DISMAX YIELD_SCORE_AS s VSIM @v $b KNN 4 K 2 EF_RUNTIME 10 FILTER @g:{x} YIELD_SCORE_AS w";
    let reply = ask(&format!("{search} COMBINE LINEAR 6 ALPHA 1 BETA 10 YIELD_SCORE_AS f LOAD 1 @g"));
    assert_eq!(reply, ":3, +results, [[w, 1, f, 10, g, x], [s, 1, w, 0.1, f, 2, g, x], [s, 2, f, 2, g, y]]");
}

#[test]
fn a_range_passes_the_pipeline() {
    let reply = ask("SEARCH none VSIM @v $b RANGE 2 RADIUS 1 LOAD 1 @g SORTBY 2 @g DESC LIMIT 0 1");
    assert_eq!(reply, ":2, +results, [[g, y]]");
}

#[test]
fn the_total_counts_what_filters_and_groups_leave_before_the_limit() {
    assert!(ask("SEARCH red VSIM @v $b LOAD 1 @g FILTER @g=='x' LIMIT 0 1").starts_with(":2, +results, [[g, x]]"));
    assert!(ask("SEARCH red VSIM @v $b GROUPBY 0 REDUCE COUNT 0 AS n").starts_with(":1, "));
}

#[test]
fn a_vector_may_stand_in_place_and_stop_words_filter_nothing() {
    assert_eq!(ask(&format!("SEARCH red VSIM @v {} FILTER the", blob(&[0.0]))), ask("SEARCH red VSIM @v $b"));
}

#[test]
fn a_cursor_is_opened_for_each_search() {
    assert_eq!(ask("SEARCH red VSIM @v $b WITHCURSOR COUNT 1"), "[+SEARCH, :1, +VSIM, :2]");
}

#[test]
fn malformed_clauses_are_named() {
    assert_eq!(ask("SEARCH red FOO VSIM @v $b"), "-Unknown argument `FOO` in SEARCH");
    assert_eq!(ask("SEARCH red VSIM @t $b"), "-Expected a VECTOR field `t`");
    assert_eq!(ask("SEARCH red VSIM @v $b RANGE 0"), "-Missing required argument RADIUS");
    assert_eq!(ask("SEARCH red VSIM @v $b COMBINE RRF 2 ALPHA 1"), "-Unknown argument `ALPHA` in COMBINE");
}
