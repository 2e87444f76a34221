//! Replies recorded from RediSearch 2.10, as lines of `request => reply`.
//!
//! In each file, the lines after a `#` line are our own replies, and that line says why Redis's differ.

use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;

use super::{aggregate, show, show_outcome};
use crate::{Expression, Format, Input, MATCHED_TERMS, Text, Value};

const HASHES: [&str; 5] = [
    "t Hello g a n 1 s 30 u x o 7",
    "t World g b n 2.5 s 10 u y o abc",
    "t Hello g a n 10 s 20 u x",
    "g a n -4 u y o 10",
    "t Zed s 10",
];

fn check(recorded: &str, answer: fn(&str) -> String, normalise: fn(&str, &str) -> String) {
    let mut wrong = Vec::new();
    for line in recorded.lines().filter(|line| !line.is_empty() && (!line.starts_with("# ") || line.contains(" => "))) {
        let (request, expected) = line.split_once(" => ").unwrap();
        let answer = answer(request);
        if normalise(request, &answer) != normalise(request, expected) {
            wrong.push(format!("{line} <> {answer}"));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

fn evaluate(text: &str) -> String {
    let parameters = |name: &[u8]| match name {
        b"p" => Some(Text::from("5")),
        b"q" => Some(Text::from("abc")),
        _ => None,
    };
    let value_of = |name: &[u8]| match name {
        b"t" => Value::text(b"Hello World"),
        b"n" => Value::Number(2.5),
        b"p" => Value::text(b"2.35,48.85"),
        MATCHED_TERMS => Value::Array([Value::text(b"hello")].into()),
        _ => Value::Missing,
    };
    let outcome = Expression::parse(text.as_bytes(), &parameters)
        .and_then(|expression| expression.evaluate(&|position| value_of(&expression.properties()[position])));
    let mut reply = Reply::default();
    match outcome {
        Ok(value) => value.write(&mut reply, Format::String),
        Err(error) => reply.error(error),
    }
    show(&reply)
}

fn load(document: usize, input: &Input) -> Value {
    let words: Vec<&str> = HASHES[document].split(' ').collect();
    let mut fields = words.chunks(2).map(|pair| (Text::from(pair[0]), Value::Text(pair[1].into())));
    let Input::Property(name) = input else { return Value::Map(fields.collect()) };
    let value = fields.find(|(field, _)| field == name).map_or(Value::Missing, |(_, value)| value);
    match &**name {
        b"__key" => Value::text(format!("d{}", document + 1).as_bytes()),
        b"__score" => Value::Number(1.0),
        b"n" | b"s" => value.to_number().map_or(Value::Missing, Value::Number),
        _ => value,
    }
}

/// Redis's groups come in no particular order, unless they are sorted.
fn with_sorted_groups(request: &str, reply: &str) -> String {
    let mut rows: Vec<&str> = reply.split(" [").map(|row| row.trim_end_matches(']')).collect();
    if request.rfind("GROUPBY") > request.rfind("SORTBY") {
        rows.sort_unstable();
    }
    rows.join(" [")
}

#[test]
fn expressions() {
    check(include_str!("expressions.txt"), evaluate, |_, reply| reply.to_owned());
}

#[test]
fn pipelines() {
    let answer = |request: &str| show_outcome(aggregate(request, HASHES.len(), load));
    check(include_str!("pipelines.txt"), answer, with_sorted_groups);
}

#[test]
fn a_later_batch_in_resp3() {
    let rows = aggregate("SORTBY 1 @n", HASHES.len(), load).unwrap();
    let mut reply = Reply::new(Protocol::Resp3);
    rows.write_reply(2..3, &mut reply, Format::String);
    let results = r#"[{+extra_attributes {"n" "2.5"} +values []}]"#;
    let expected = format!("{{+attributes [] +total_results :0 +format +STRING +results {results} +warning []}}");
    assert_eq!(show(&reply), expected);
}

#[test]
fn steps_compute_with_the_first_match_and_replies_show_all() {
    let all = Value::Array([Value::Number(1.0), Value::Number(2.5)].into());
    let rows =
        aggregate("LOAD 1 a APPLY @a+1 AS x", 1, |_, _| Value::matches(Value::Number(1.0), all.clone())).unwrap();
    let mut reply = Reply::new(Protocol::Resp3);
    rows.write_fields(0, &mut reply, Format::Expand);
    assert_eq!(show(&reply), r#"{"a" [:1 ,2.5] "x" :2}"#);
}
