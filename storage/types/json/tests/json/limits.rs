//! The limits of depth, size and work, and what a large document costs.

use crate::keyspace::Keyspace;
use simurgh_extension::ClientLimits;

const TOO_LARGE: &str = "-ERR the document would exceed its maximum size (256 MiB, proto-max-bulk-len or maxmemory)";
const TOO_MUCH_WORK: &str = "-ERR the path needs too much work for a document of this size";
const REPLY_TOO_LARGE: &str = "-ERR the reply would be too large for a document of this size";

fn nested(depth: usize) -> String {
    "[".repeat(depth) + &"]".repeat(depth)
}

fn array(element: &str, count: usize) -> String {
    format!("[{}]", vec![element; count].join(","))
}

fn string(length: usize) -> String {
    format!("\"{}\"", "x".repeat(length))
}

#[test]
fn no_change_makes_a_document_too_deep_to_load() {
    let mut keyspace = Keyspace::with(&nested(127));
    assert_eq!(keyspace.ask(&["JSON.SET", "k", "$", &nested(128)]), "-recursion limit exceeded at line 1 column 128");
    keyspace.limits = None;
    let innermost = format!("${}", "[0]".repeat(126));
    for (command, value) in [("JSON.SET", "[[]]"), ("JSON.MERGE", r#"{"a":{}}"#)] {
        assert_eq!(keyspace.ask(&[command, "k", &innermost, value]), "nil");
    }
    // Redis Stack has no such limit, so its write must not be passed over.
    for (command, value) in [("jsoN.SET", "[[]]"), ("jsoN.MERGE", r#"{"a":{}}"#), ("JSON.ARRAPPEND", "[]")] {
        assert_eq!(keyspace.ask(&[command, "k", &innermost, value]), "-ERR recursion limit exceeded");
    }
    assert_eq!(keyspace.ask(&["JSON.ARRAPPEND", "k", &innermost, "1"]), "[:1]");
    assert_eq!(keyspace.ask(&["JSON.SET", "k", &innermost, "{}"]), "+OK");
    assert_eq!(keyspace.ask(&["JSON.MERGE", "k", &innermost, r#"{"a":1,"b":[]}"#]), "nil");
    assert_eq!(keyspace.get(&innermost), "[{}]");
}

#[test]
fn a_client_cannot_grow_a_document_beyond_the_limit() {
    let document = array("[]", 100);
    let mut keyspace = Keyspace::with(&document);
    keyspace.limits = Some(ClientLimits { bulk_max: 1 << 20, memory_max: 10_000 });
    for command in ["JSON.SET", "JSON.MSET", "JSON.MERGE", "JSON.ARRAPPEND"] {
        assert_eq!(keyspace.ask(&[command, "k", "$[*]", &string(200)]), TOO_LARGE);
        assert_eq!(keyspace.get("."), document);
    }
    keyspace.limits = None;
    assert_eq!(keyspace.ask(&["JSON.SET", "k", "$[*]", &string(200)]), "+OK");
    keyspace.limits = Some(ClientLimits { bulk_max: 10_000, memory_max: 0 });
    assert_eq!(keyspace.ask(&["JSON.STRAPPEND", "k", "$[0]", &string(1)]), TOO_LARGE);
    assert_eq!(keyspace.ask(&["JSON.SET", "k", "$[0]", "0"]), "+OK");
}

#[test]
fn a_path_that_multiplies_its_matches_is_refused() {
    let mut keyspace = Keyspace::with(&nested(120));
    assert_eq!(keyspace.get("$..*..*..*..*..*"), TOO_MUCH_WORK);
    assert_eq!(keyspace.ask(&["JSON.ARRAPPEND", "k", &format!("${}", "[0,0]".repeat(13)), "1"]), TOO_MUCH_WORK);
    let mut keyspace = Keyspace::with(&array(&string(100_000), 2));
    assert_eq!(keyspace.get("$[?@=~'(x{30}){30}y']"), TOO_MUCH_WORK);
    assert_eq!(keyspace.get(&format!("$[?@=~'(?i){}']", r"\\p{Any}".repeat(200))), TOO_MUCH_WORK);
    assert_eq!(keyspace.get("$[?@=~'(x{999}){999}']"), "-ERR the regular expression is too large");
}

#[test]
fn the_keys_of_a_request_share_its_work() {
    let mut keyspace = Keyspace::with(&nested(60));
    let path = "$..*..*..*[?@==1]";
    assert_eq!(keyspace.ask(&["JSON.MGET", "k", path]), r#"["[]"]"#);
    assert_eq!(keyspace.ask(&[&["JSON.MGET"], &["k"; 100][..], &[path]].concat()), TOO_MUCH_WORK);
    let part = ["k", "$[?count($..*..*..*)>0][0]", &nested(58)];
    assert_eq!(keyspace.ask(&[&["JSON.MSET"], &part[..]].concat()), "+OK");
    assert_eq!(keyspace.ask(&[&["JSON.MSET"], &part.repeat(100)[..]].concat()), TOO_MUCH_WORK);
}

#[test]
fn matches_cannot_take_gigabytes() {
    let mut keyspace = Keyspace::with(&format!("[{},{}]", array("0", 2100), string(2 << 20)));
    assert_eq!(keyspace.get(&format!("${}[*]", array("0", 2100))), "-ERR the path has more than 4194304 matches");
}

#[test]
fn no_change_makes_a_document_too_long_to_load() {
    let mut keyspace = Keyspace::with(&array("0", 3000));
    assert_eq!(keyspace.ask(&["JSON.SET", "k", "$[*]", &string(100_000)]), TOO_LARGE);
}

#[test]
fn a_usual_pattern_may_search_a_large_document() {
    let mut keyspace = Keyspace::with(&array("\"ffffffff-0000-0000-0000-000000000000\"", 3000));
    assert_eq!(keyspace.get("$[?@=~'^[0-9]{8}-[0-9]{4}-[0-9]{4}-[0-9]{4}-[0-9]{12}$']"), "[]");
}

#[test]
fn a_long_or_deep_path_is_refused() {
    let mut keyspace = Keyspace::with(&nested(120));
    assert_eq!(keyspace.get(&".a".repeat(40_000)), "-ERR the path is longer than 64 KiB");
    let restarts = format!("${}{}", ("[0]".repeat(100) + "[?$").repeat(5), "]".repeat(5));
    let chains = ["(", "!", "-", "@[?", "abs("].map(|opening| format!("$[?{}", opening.repeat(9000)));
    for path in chains.into_iter().chain([restarts, format!("${}", ".abs()".repeat(9000))]) {
        assert_eq!(keyspace.get(&path), "-ERR the path is nested too deeply");
    }
}

#[test]
fn a_reply_is_bounded_by_its_document() {
    let mut keyspace = Keyspace::with(&array(&string(100_000), 1));
    let repeated = format!("${}", array("0", 2000));
    assert_eq!(keyspace.get(&repeated), REPLY_TOO_LARGE);
    assert_eq!(keyspace.ask(&["JSON.RESP", "k", &repeated]), REPLY_TOO_LARGE);
    let (mut keyspace, indent) = (Keyspace::with(&nested(120)), " ".repeat(1 << 20));
    assert_eq!(keyspace.ask(&["JSON.GET", "k", "INDENT", &indent]), REPLY_TOO_LARGE);
    keyspace.reply.give_up_at(1000);
    keyspace.run(&["JSON.GET", "k", "INDENT", &indent]);
    assert!(keyspace.reply.is_stopped());
}

fn bytes(keyspace: &Keyspace) -> usize {
    keyspace.values[&b"k"[..]].as_ref().unwrap().bytes()
}

#[test]
fn floats_take_as_few_bytes_as_keep_them() {
    for (float, width) in [("0.1235", 3), ("0.10000000149011612", 4), ("0.012345679", 5), ("0.30000000000000004", 8)] {
        let used = bytes(&Keyspace::with(&array(float, 1536)));
        assert!((1536 * width..1536 * width * 3 / 2).contains(&used), "{used} bytes for {float}");
    }
}

#[test]
fn memory_returns_when_a_document_shrinks() {
    let mut keyspace = Keyspace::with(&array(&string(20), 6000));
    let full = bytes(&keyspace);
    for _ in 0..3 {
        keyspace.run(&["JSON.DEL", "k", "$[::2]"]);
    }
    assert!(bytes(&keyspace) < full / 6, "{} of {full} bytes", bytes(&keyspace));
    keyspace.run(&["JSON.ARRTRIM", "k", "$", "5", "6"]);
    assert_eq!(bytes(&keyspace), bytes(&Keyspace::with(&array(&string(20), 2))));
}

#[test]
fn only_a_large_part_is_freed_in_the_background() {
    let mut keyspace = Keyspace::with(&format!(r#"{{"n":1,"a":{}}}"#, array(&string(100), 3000)));
    keyspace.run(&["JSON.MERGE", "k", "$", r#"{"n":2}"#]);
    assert_eq!(keyspace.discarded, 0);
    keyspace.run(&["JSON.DEL", "k", "a"]);
    assert_eq!(keyspace.discarded, 1);
}

#[test]
fn a_long_filter_earns_its_work() {
    let mut keyspace = Keyspace::with(&array("500", 4000));
    let conditions: Vec<_> = (0..100).map(|id| format!("@=={id}")).collect();
    assert_eq!(keyspace.get(&format!("$[?({})]", conditions.join("||"))), "[]");
}
