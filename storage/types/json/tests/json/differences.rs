//! The deliberate differences from the recorded server, which `docs/applications/json.md` lists.

use crate::keyspace::Keyspace;

/// Runs a request, whose words have no blanks, on the document at key `k`.
#[track_caller]
fn check(before: &str, request: &str, reply: &str, after: &str) {
    let mut keyspace = Keyspace::with(before);
    assert_eq!(keyspace.ask(&request.split(' ').collect::<Vec<_>>()), reply);
    assert_eq!(keyspace.get("."), after);
}

#[track_caller]
fn refused(document: &str, request: &str, error: &str) {
    check(document, request, error, document);
}

const GONE: &str = "$-1";

#[test]
fn the_key_goes_with_the_last_item_of_the_root() {
    check(r#"{"a":1}"#, "JSON.DEL k $.a", ":1", GONE);
    check("[0,1,2,3,4,5,6,7,8,9,10,11]", "JSON.DEL k $[*]", ":12", GONE);
    check("[[1]]", "JSON.DEL k $[0][0,0]", ":1", "[[]]");
    check("1", "JSON.DEL k $[?(@==1)]", ":0", "1");
}

#[test]
fn a_failure_at_one_match_undoes_the_others() {
    refused("[[],[1]]", "JSON.ARRINSERT k $[*] 1 0", "-ERR index out of bounds");
    refused("[[1],[]]", "JSON.ARRINSERT k $[*] 1 0", "-ERR index out of bounds");
    refused("[1,10,1]", "JSON.NUMMULTBY k $[*] 1e308", "-ERR result is not a number");
}

#[test]
fn mset_sees_its_earlier_parts_and_fails_as_a_whole() {
    check("{}", "JSON.MSET k $.a {} k $.a.b 1", "+OK", r#"{"a":{"b":1}}"#);
    refused("{}", "JSON.MSET k $.a 1 k $..c 1", "-ERR wrong static path");
}

#[test]
fn mset_passes_over_a_path_without_a_parent() {
    check("{}", "JSON.MSET k $.b.c 1 k $.a 1", "nil", r#"{"a":1}"#);
    check("[[1]]", "JSON.MSET k $[0] 2 k $[0][0] 3", "nil", "[2]");
}

#[test]
fn a_foreign_write_with_an_uncertain_result_is_refused() {
    const UNCERTAIN: &str = "-ERR this write might have another result here than on the server that first ran it";
    refused("[1]", "JSoN.DEL k $[0]", UNCERTAIN);
    refused("[1,2,3]", "JsoN.DEL k $[0,0]", UNCERTAIN);
    refused("[[[1]]]", "jsoN.ARRINSERT k $..* 0 0", UNCERTAIN);
    refused(r#"[{"a":2},[2]]"#, "jsoN.DEL k $.*[?(@>1)]", UNCERTAIN);
    refused(r#"{"a":2,"0":1}"#, "JsOn.DEL k $[?(@>1)]", UNCERTAIN);
    refused("[[2]]", "jSOn.DEL k $[*][?(@>1)]", UNCERTAIN);
    refused(r#"["a","b"]"#, r#"jsoN.DEL k $[?(@=~"a|\\w")]"#, UNCERTAIN);
    refused("[1]", "jsoN.DEL k $[?(false)]", UNCERTAIN);
    refused(r#"{"it's":1}"#, r"jsoN.SET k $['it\'s'] 2", UNCERTAIN);
    refused(r#"["\"","b"]"#, r#"JSoN.DEL k $[?(@!="\"")]"#, UNCERTAIN);
    refused("[1.5]", "JsoN.NUMINCRBY k $[0] 0.1", UNCERTAIN);
    refused("[231.25,1322.0]", "JsoN.NUMMULTBY k $[*] 58.40625", UNCERTAIN);
    refused("[2048.0,1.0]", "JSoN.NUMINCRBY k $[*] 1", UNCERTAIN);
    refused("0", r#"JsoN.SET k $ {"a":[0.1,"b"]} FPHA FP16"#, UNCERTAIN);
}

#[test]
fn a_write_of_redis_8_leaves_the_floats_that_redis_holds() {
    check("0", "JsoN.SET k $ [0.1,508.25] FPHA FP16", "+OK", "[0.0999755859375,508.25]");
    check("[1.5]", "JsoN.NUMPOWBY k [0] 2", "\"2.25\"", "[2.25]");
    check("[1.5,0.1]", "JsoN.NUMINCRBY k [0] 0.1", "\"1.6\"", "[1.6,0.1]");
    check("[1.5,1]", "JsoN.NUMINCRBY k [0] 0.1", "\"1.6\"", "[1.6,1]");
}

#[test]
fn an_array_of_integers_has_the_unsigned_range_too() {
    check("[9223372036854775807]", "JSON.NUMINCRBY k [0] 1", "\"9223372036854775808\"", "[9223372036854775808]");
    refused("[18446744073709551615]", "JSON.NUMINCRBY k [0] 1", "-ERR numeric overflow");
}

#[test]
fn integers_do_not_wrap() {
    refused("9223372036854775807", "JSON.NUMINCRBY k $ 1", "-ERR numeric overflow");
    refused("2", "JSON.NUMPOWBY k $ 63", "-ERR numeric overflow");
    refused("2", "JSON.NUMPOWBY k $ -1", "-ERR numeric overflow");
    check("-1", "JSON.NUMPOWBY k . 4294967295", "\"-1\"", "-1");
}

#[test]
fn floats_and_paths_stay_as_they_were_given() {
    check(r#"{"a":1,"b":2,"c":96225629.44110137}"#, "JSON.DEL k a", ":1", r#"{"c":96225629.44110137,"b":2}"#);
    assert_eq!(Keyspace::with(r#"{"a":1,"b":2}"#).ask(&["JSON.GET", "k", "b", "a"]), r#""{\"b\":2,\"a\":1}""#);
}

#[test]
fn writes_reach_what_reads_match() {
    check(r#"{"a":1,"b":2}"#, "JSON.SET k $[?(@>1)] 0", "+OK", r#"{"a":1,"b":0}"#);
    check("[[1]]", "JSON.SET k $..* [[0]]", "+OK", "[[[0]]]");
    check("[[[1],2]]", "JSON.ARRINSERT k $..* 0 0", "[:3, :2, nil, nil]", "[[0,[0,1],2]]");
    check("[1,2]", "JSON.DEL k $[-3]", ":0", "[1,2]");
}

#[test]
fn a_path_without_a_match_is_refused_in_the_words_of_redis_8() {
    refused("[]", "JSON.SET k $[0] 1", "-ERR index out of bounds");
    refused("{}", "JSON.SET k $..a 1", "-ERR wrong static path");
    refused(r#"{"a":1}"#, "JSON.SET k $..a 2 NX", "nil");
}

#[test]
fn a_malformed_request_is_refused() {
    refused("[1]", "JSON.SET k $ [1]2", "-trailing characters at line 1 column 4");
    refused("[1]", "JSON.CLEAR k $ more", "-ERR wrong number of arguments for 'json.clear' command");
    refused("[1]", "JSON.ARRPOP k $ x", "-Couldn't parse as integer");
    refused("[1]", "JSON.SET k $ 1 FORMAT BSON", "-ERR FORMAT BSON is not supported");
    refused("[1]", "JSON.DEL k a[0", "-Error occurred on position 3, expected ]");
}

#[test]
fn a_removal_that_early_releases_leave_unfinished_is_refused() {
    let uncertain = "-ERR this write might have another result here than on the server that first ran it";
    for (document, path, rest) in
        [("[0,1,2,3,4,5,6,7,8,9,10]", "$[1:]", "[0]"), (r#"{"k":1,"kind":{"k":1}}"#, "$..k", r#"{"kind":{}}"#)]
    {
        for name in ["jsoN.DEL", "JsOn.DEL", "JSoN.DEL"] {
            refused(document, &format!("{name} k {path}"), uncertain);
        }
        let mut keyspace = Keyspace::with(document);
        keyspace.run(&["JsoN.DEL", "k", path]);
        assert_eq!(keyspace.get("."), rest);
    }
    check(r#"{"a":{"k":1},"ab":{"k":1}}"#, "jsoN.DEL k $..k", ":2", r#"{"a":{},"ab":{}}"#);
}

#[test]
fn only_valkey_keeps_the_order_of_members_and_only_redis_changes_a_last_digit() {
    let members = r#"{"a":1,"b":2,"c":3}"#;
    check(members, "JSON.DEL k a", ":1", r#"{"c":3,"b":2}"#);
    check(members, "jSOn.DEL k a", ":1", r#"{"b":2,"c":3}"#);
    let long = format!(r#""b":"{}""#, "x".repeat(5000));
    check(&format!(r#"{{"a":1,{long}}}"#), "JSON.DEL k a", ":1", &format!("{{{long}}}"));
    for (name, digit) in [("JSON.SET", 7), ("jSOn.SET", 7), ("jsoN.SET", 6), ("JsoN.SET", 6)] {
        check("0", &format!("{name} k $ 96225629.44110137"), "+OK", &format!("96225629.4411013{digit}"));
    }
}

#[test]
fn fpha_rounds_arrays_of_numbers() {
    let numbers = "[0.123456789,3]";
    for (precision, rounded) in
        [("fp16", "0.1235"), ("BF16", "0.1235"), ("FP32", "0.12345679"), ("FP64", "0.123456789")]
    {
        let request = format!(r#"JSON.SET k $ [{numbers},[1,"a"],7] FPHA {precision} XX"#);
        check("0", &request, "+OK", &format!(r#"[[{rounded},3.0],[1,"a"],7]"#));
    }
    refused("0", "JSON.SET k $ [70000] FPHA FP16", "-value out of range for F16 at line 1 column 7");
    refused("0", "JSON.SET k $ [1] FPHA FP8", "-ERR invalid FPHA type");
}
