//! What the oracle lacks or does otherwise, so that no case can be recorded.

use crate::node::{Cursors, Node, Spread};
use crate::notation::{blob, shown, words};
use simurgh_protocol::resp::Protocol;
use simurgh_search::Catalog;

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
fn a_word_has_its_stem_in_each_language() {
    let documents =
        "HSET a t kinder l english\nHSET b t kinder l german\nHSET c t kinder l german\nHSET d t kinder l english";
    let mut node = Node::after(&format!("FT.CREATE i LANGUAGE_FIELD l SCHEMA t TEXT\n{documents}"));
    assert_eq!(node.ask("FT.SEARCH i kindern NOCONTENT LANGUAGE german"), "[:2, b, c]");
}

#[test]
fn chinese_is_found_by_words_prefixes_and_synonyms() {
    let documents =
        "HSET a t 黑色的智能手机，苹果ｉＰｈｏｎｅ l chinese\nHSET b t 果苹色黑 l chinese\nFT.SYNUPDATE i g 电话 手机";
    for language in ["LANGUAGE chinese", "LANGUAGE_FIELD l"] {
        let mut node = Node::after(&format!("FT.CREATE i {language} SCHEMA t TEXT\n{documents}"));
        let queries =
            "苹果 苹果黑色 黑色的苹果 苹果，黑色 苹果* *手机 苹果iph* iphone '智能手机' %智熊手机% w'智?手机' 电话";
        for query in queries.split(' ') {
            assert_eq!(node.ask(&format!("FT.SEARCH i {query} NOCONTENT DIALECT 2")), "[:1, a]", "{query}");
        }
        assert_eq!(node.ask("FT.SEARCH i 黑果 NOCONTENT"), "[:0]");
    }
    let mut node = Node::after("FT.CREATE i LANGUAGE chinese SCHEMA t TEXT\nHSET a t 果和苹果");
    let marked = "果和<b>苹果</b>".as_bytes().escape_ascii();
    assert_eq!(node.ask("FT.SEARCH i 苹果 HIGHLIGHT"), format!("[:1, a, [t, {marked}]]"));
}

/// The scores follow from the formula, with b = 0.75.
#[test]
fn the_default_scorer_prefers_the_shorter_text() {
    let mut node =
        Node::after("FT.CREATE i SCHEMA t TEXT NOSTEM\nHSET short t shoe\nHSET long t \"shoe rack shoe horn\"");
    let reply = node.ask("FT.SEARCH i shoe NOCONTENT WITHSCORES");
    assert!(reply.starts_with("[:2, short, 0.241") && reply.contains("long, 0.214"), "{reply}");
    let explained = node.ask("FT.SEARCH i shoe NOCONTENT WITHSCORES EXPLAINSCORE");
    assert!(explained.contains("shoe: (0.24 = Weight 1.00 * IDF 0.18 * (F 1.00"), "{explained}");
    let old = node.ask("FT.SEARCH i shoe NOCONTENT WITHSCORES EXPLAINSCORE SCORER BM25");
    assert!(old.contains("(1 - b 0.5 + b 0.5 * Average Len 2.50)"), "{old}");
    assert!(node.ask("FT.AGGREGATE i shoe ADDSCORES SORTBY 2 @__score DESC").contains("[__score, 0.241"));
}

#[test]
fn from_dialect_2_on_a_field_must_exist_and_fit() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC\nHSET a g hidden");
    for (query, error) in [
        ("-@status:{hidden}", "Unknown field at offset 1 near status"),
        ("@t|u:x", "Unknown field at offset 3 near u"),
        ("ismissing(@u)", "Unknown field at offset 10 near u"),
        ("@g:x", "Expected a TEXT field at offset 0 near g"),
        ("\"@g:(@n:[0 1])\"", "Syntax error at offset 4 near n"),
        ("@t>1", "Expected a NUMERIC field at offset 0 near t"),
        ("@n>>1", "Syntax error at offset 3 near n"),
        ("* FILTER g 1 2", "Field is not a numeric field, field: g"),
    ] {
        assert_eq!(node.ask(&format!("FT.SEARCH i {query} DIALECT 2")), format!("-{error}"));
    }
    assert_eq!(node.ask("FT.SEARCH i -@status:{hidden} NOCONTENT DIALECT 1"), "[:1, a]");
}

#[test]
fn a_negated_word_leaves_out_its_other_forms() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT\nHSET a t city\nHSET b t cities");
    assert_eq!(node.ask("FT.SEARCH i -city NOCONTENT"), "[:0]");
    assert_eq!(node.ask("FT.SEARCH i -'city' NOCONTENT DIALECT 2"), "[:1, b]");
}

#[test]
fn a_group_without_numbers_has_no_sum_and_no_extremes() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT n NUMERIC\nHSET a t x");
    let reducers = "REDUCE SUM 1 @n AS s REDUCE MIN 1 @n AS a REDUCE MAX 1 @n AS z";
    assert_eq!(node.ask(&format!("FT.AGGREGATE i * GROUPBY 0 {reducers}")), "[:1, [s, nan, a, inf, z, -inf]]");
}

#[test]
fn a_skipped_scan_is_kept_in_the_commands_of_a_catalog() {
    let node = Node::after("FT.CREATE i SCHEMA t TEXT\nFT.ALTER i SKIPINITIALSCAN SCHEMA ADD g TAG");
    let commands = node.catalog.commands();
    let created = Catalog::default().apply(&commands[0]).unwrap();
    let altered = created.catalog.apply(&commands[1]).unwrap().index.unwrap();
    assert!(altered.follows_without_scan(created.index.as_deref()) && !altered.follows_without_scan(None));
    assert!(!node.catalog.only(b"i").commands()[1].contains(&b"SKIPINITIALSCAN".to_vec()));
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
    assert_eq!(ask("FT.CURSOR READ i 1 COUNT 2"), "[[:1, [n, 2], [n, 3]], :0]");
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

/// redisvl's hybrid queries make all their words optional.
#[test]
fn an_optional_word_scores_with_its_stem() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT\nHSET a t heart\nHSET b t lungs");
    assert_eq!(node.ask("FT.SEARCH i ~lung NOCONTENT DIALECT 2"), "[:2, b, a]");
}

#[test]
fn a_word_for_fields_without_stems_gets_none() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT u TEXT NOSTEM\nHSET a t run u run");
    assert_eq!(node.ask("FT.SEARCH i @t:running NOCONTENT"), "[:1, a]");
    assert_eq!(node.ask("FT.SEARCH i @u:running NOCONTENT"), "[:0]");
}

#[test]
fn traditional_and_simplified_characters_find_each_other() {
    let mut node = Node::after("FT.CREATE i LANGUAGE chinese SCHEMA t TEXT\nHSET a t 那时的苹果\nHSET b t 那時的蘋果");
    for query in ["苹果", "蘋果", "那時*"] {
        assert_eq!(node.ask(&format!("FT.SEARCH i {query} NOCONTENT")), "[:2, a, b]", "{query}");
    }
    let marked = "那時的<b>蘋果</b>".as_bytes().escape_ascii();
    assert_eq!(node.ask("FT.SEARCH i 苹果 INKEYS 1 b HIGHLIGHT"), format!("[:1, b, [t, {marked}]]"));
}

/// RediSearch 8.4 has these totals. In RESP3, 2.10 has those of RESP2.
#[test]
fn the_total_of_rows_that_stream_is_their_number_in_resp3() {
    let mut node = Node::after("FT.CREATE i SCHEMA n NUMERIC\nHSET a n 1\nHSET b n 2\nHSET c n 3");
    for (steps, total) in
        [("", 3), ("LIMIT 0 2", 2), ("LIMIT 1 1", 2), ("WITHCURSOR COUNT 2", 2), ("SORTBY 1 @n MAX 1", 3)]
    {
        let reply = node.ask_as(&format!("FT.AGGREGATE i * {steps}"), Protocol::Resp3, Spread::Whole);
        assert!(reply.contains(&format!("+\"total_results\" => :{total},")), "{steps}: {reply}");
    }
}

#[test]
fn the_explanation_of_a_normalized_score_ends_in_that_score() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT NOSTEM\nHSET a t shoe\nHSET b t \"shoe rack shoe horn\"");
    let reply = node.ask("FT.SEARCH i shoe NOCONTENT WITHSCORES EXPLAINSCORE SCORER BM25STD.NORM");
    assert!(reply.contains("Final BM25STD.NORM: 0.89 = Original Score: 0.21 / Max Score: 0.24"), "{reply}");
}

#[test]
fn compression_halves_the_vectors_of_an_index() {
    let bytes_and_reply = |options: &str| {
        let mut node = Node::after(&format!(
            "FT.CREATE i SCHEMA v VECTOR SVS-VAMANA {options} TYPE FLOAT32 DIM 512 DISTANCE_METRIC L2"
        ));
        (0..100u8).for_each(|key| drop(node.ask(&format!("HSET k{key} v {}", blob(&[key.into(); 512])))));
        let nearest =
            node.ask(&format!("FT.SEARCH i \"*=>[KNN 2 @v $b]\" NOCONTENT PARAMS 2 b {} DIALECT 2", blob(&[7.3; 512])));
        assert_eq!(nearest, "[:2, k7, k8]");
        (node.indexes[&b"i"[..]].bytes(), node.ask("FT.INFO i"))
    };
    let ((whole, _), (halved, info)) = (bytes_and_reply("6"), bytes_and_reply("8 COMPRESSION LVQ8"));
    assert!(halved * 3 < whole * 2, "{halved} of {whole}");
    assert!(info.contains("+FLOAT32") && info.contains("+compression, +BFLOAT16"), "{info}");
}

#[test]
fn long_ids_stay_apart_beside_all_fields() {
    let mut node =
        Node::after("FT.CREATE i SCHEMA x NUMERIC\nHSET a x 1384779469626363908\nHSET b x 1384779469626363907");
    for (steps, expected) in [
        ("GROUPBY 0 REDUCE COUNT_DISTINCT 1 @x AS d", "[:1, [d, 2]]"),
        ("FILTER \"@x=='1384779469626363907'\"", "[:2, [x, 1384779469626363907]]"),
        ("SORTBY 1 @x MAX 1 APPLY upper(@x) AS y", "[:2, [x, 1384779469626363907, y, 1384779469626363907]]"),
    ] {
        assert_eq!(node.ask(&format!("FT.AGGREGATE i * LOAD * {steps}")), expected, "{steps}");
    }
}

#[test]
fn only_the_words_of_alternatives_that_match_are_marked() {
    let mut node = Node::after("FT.CREATE i SCHEMA t TEXT\nHSET a t \"dogs and cats\"");
    for (query, marked) in [
        ("(dog zebra)|cat", "dogs and <b>cats</b>"),
        ("'lazy dogs'|ca*", "dogs and <b>cats</b>"),
        ("dog ~(cat zebra)", "<b>dogs</b> and cats"),
        ("(dog cat)|zebra", "<b>dogs</b> and <b>cats</b>"),
    ] {
        assert_eq!(
            node.ask(&format!("FT.SEARCH i \"{query}\" HIGHLIGHT DIALECT 2")),
            format!("[:1, a, [t, {marked}]]")
        );
    }
}

#[test]
fn a_text_is_marked_in_its_own_language() {
    let mut node = Node::after("FT.CREATE i LANGUAGE_FIELD l SCHEMA t TEXT\nHSET a t Kinder l german");
    assert_eq!(node.ask("FT.SEARCH i kind RETURN 1 t HIGHLIGHT"), "[:1, a, [t, <b>Kinder</b>]]");
}

#[test]
fn a_sortable_truth_keeps_its_text_in_dialect_3() {
    let mut node = Node::after("FT.CREATE i ON JSON SCHEMA $ AS h TAG SORTABLE\nJSON.SET a $ true\nJSON.SET b $ null");
    assert_eq!(node.ask("FT.SEARCH i * RETURN 1 h DIALECT 3"), "[:2, a, [h, true], b, []]");
}

#[test]
fn a_number_beyond_the_range_is_not_indexed() {
    let mut node = Node::after("FT.CREATE i SCHEMA n NUMERIC\nHSET a n 1e400\nHSET b n inf");
    assert_eq!(node.ask("FT.SEARCH i * NOCONTENT"), "[:1, b]");
}
