//! The paths that the recorded server lacks: those of RFC 9535, and the expressions that Redis 8.10 documents.

use crate::keyspace::Keyspace;
use proptest::prelude::*;
use proptest::sample::select;

const DOCUMENT: &str =
    r#"{"n":[4,-1.5,2,7],"s":["ab","é\n","cab"],"o":[{"p":1,"q":[1,2]},{"p":2,"q":[]},{"r":3}],"é 😀":0}"#;

#[track_caller]
fn check(expectations: &[(&str, &str)]) {
    let mut keyspace = Keyspace::with(DOCUMENT);
    for (path, matches) in expectations {
        assert_eq!(keyspace.get(path), *matches, "{path}");
    }
}

#[test]
fn the_selectors_of_the_rfc() {
    check(&[
        ("$.n[::-1]", "[7,2,-1.5,4]"),
        ("$.n[2:0:-2]", "[2]"),
        ("$.n[::0]", "[]"),
        ("$.n[3,:1,?@<0,'x']", "[7,4,-1.5]"),
        ("$.n[-99999999999999999999:99999999999999999999:99999999999999999999]", "[4]"),
        (r"$ ['\u00e9 \ud83d\ude00']", "[0]"),
        ("$.n[?@==0.2e+1]", "[2]"),
        ("$..[?@==2]", "[2,2,2]"),
    ]);
}

#[test]
fn the_filters_of_the_rfc() {
    check(&[
        ("$.o[?!@.p].r", "[3]"),
        ("$.o[?!(@.p==1) && @.q].p", "[2]"),
        ("$.o[?@.q.*].p", "[1]"),
        ("$.o[?count(@.*)==1].r", "[3]"),
        ("$.o[?value(@..p)==2].q", "[[]]"),
        ("$.s[?length(@)==2]", r#"["ab","é\n"]"#),
        ("$.s[?match(@,'ab|é.')]", r#"["ab"]"#),
        ("$.s[?search(@,'ab')]", r#"["ab","cab"]"#),
        ("$.s[?match(@,'a)(b')]", "[]"),
    ]);
}

#[test]
fn the_operators_of_redis_8() {
    check(&[
        ("$.o[?@.q == [1,2.0]].p", "[1]"),
        (r#"$.o[?@ == {"r":3}].r"#, "[3]"),
        ("$.o[?@.q.* > 1].p", "[1]"),
        ("$.n[?-@ + 2 * 3 == 4 || (@ + 1) % 4 == 0]", "[2,7]"),
        ("$.s[?@ in ['cab','x']]", r#"["cab"]"#),
        ("$.n[?@ nin $.o[*].p]", "[4,-1.5,7]"),
        ("$.o[?@.q subsetof [1]].p", "[2]"),
        ("$.o[?@.q anyof [2,3]].p", "[1]"),
        ("$.o[?@.q noneof [2,3]].p", "[2]"),
        ("$.o[?@.q sizeof 2.5 && @ size 2].p", "[1]"),
        ("$.o[?@.q empty true].p", "[2]"),
    ]);
}

#[test]
fn a_path_can_compute_a_value() {
    check(&[
        ("($.n[0] + $.n[2]) / 2", "[3.0]"),
        ("-$.n[0]", "[-4]"),
        ("$.n[0] / 0", "[]"),
        ("$.o[*]~", r#"["p","q","p","q","r"]"#),
        ("$.keys().count()", "[4]"),
        ("concat($.s.first(), '-', $.s.last())", r#"["ab-cab"]"#),
        ("$.n.index(-3).abs().ceiling() + floor(0.5)", "[2.0]"),
        ("$.n.min() * $.n.max() + sum($.n)", "[1.0]"),
        ("$.o[0].q.append(avg([1,2]), stddev([1,3]), $.o[*].p)", "[1,2,1.5,1.0,[1,2]]"),
        ("$.s.sum()", "[]"),
        ("$.n.bogus()", "[]"),
        ("n[0] * 2", "[8]"),
        ("$.n[?@*2==8]", "[4]"),
        ("$.o[0].q.min()", "[1.0]"),
        ("length($.n, 1)", "[]"),
    ]);
    let refusal = Keyspace::with(DOCUMENT).ask(&["JSON.DEL", "k", "$.n.first()"]);
    assert!(refusal.starts_with("-ERR only JSON.GET"), "{refusal}");
}

#[test]
fn a_bad_path_is_refused_with_its_position() {
    let mut keyspace = Keyspace::with(DOCUMENT);
    for path in [
        "",
        "$.",
        "$..",
        "$...n",
        "$.n[",
        "$.n[01]",
        "$.n[0]x",
        "$[n]",
        r"$['\x']",
        r"$['\ud83d']",
        "a b",
        "$[?x==1]",
        "$.n + @",
        "$~~",
    ] {
        assert!(keyspace.get(path).starts_with("-Error occurred on position "), "{path}");
    }
}

#[test]
fn a_pattern_knows_unicode() {
    let mut keyspace = Keyspace::with(r#"["Émile","Zoë","Al","7","a\rb"]"#);
    assert_eq!(keyspace.get("$[?@=~'(?i)^émile']"), r#"["Émile"]"#);
    assert_eq!(keyspace.get(r"$[?@=~'^\\w{3,40}$']"), r#"["Émile","Zoë"]"#);
    assert_eq!(keyspace.get(r"$[?@=~'^\\p{Lu}']"), r#"["Émile","Zoë","Al"]"#);
    assert_eq!(keyspace.get("$[?@=~'a.b']"), r#"["a\rb"]"#);
}

const TOKENS: &str = r#"$ $ @ . . .. * [ [ ] ] [? [?@ ( ) , : ~ ! - + / % == < =~ && || n o p é 0 1 -1 1e
9223372036854775808 ' " \ \u { } 'a' [1] true in size .length() .keys() .append( .index( .sum() match("#;

proptest! {
    #![proptest_config(crate::model::seeded(3000))]

    #[test]
    fn no_path_panics(
        start in select(vec!["", "$", "$.n[?", "$.o"]),
        tokens in prop::collection::vec(select(TOKENS.split_whitespace().chain([" "]).collect::<Vec<_>>()), 0..9),
    ) {
        let (path, mut keyspace) = (format!("{start}{}", tokens.concat()), Keyspace::with(DOCUMENT));
        for path in [path.clone(), path + "]"] {
            keyspace.get(&path);
            keyspace.run(&["JSON.SET", "k", &path, "[1]"]);
        }
    }
}
