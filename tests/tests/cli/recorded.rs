//! Both clients get every reply of `tests/cases` from a stub, and must print the same.

use simurgh_tests::case_file::{CaseAction, CaseArgument, CaseFile, CaseOutcome};
use simurgh_tests::pattern::{AggregateKind, ReplyPattern};
use simurgh_tests::resp::{RespValue, read_value};
use simurgh_tests::server::repository;
use simurgh_tests::terminal::{our_cli, redis_cli, run_in_pipe, run_on_terminal};
use simurgh_tests::text::quote;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

/// A client acts on these by itself. `options.rs` sends them to a real server. Here ECHO stands in for them.
const STATEFUL: &str = "? auth clear connect discard exec exit hello help monitor multi psubscribe psync punsubscribe quit \
                        reset script select shutdown ssubscribe subscribe sunsubscribe sync unsubscribe watch";
/// redis-cli reads its input byte by byte.
const REQUEST_BYTES_MAX: usize = 200;
/// Far fewer would mean that the cases are not read.
const REPLIES_MIN: usize = 4000;

struct Exchange {
    request: Vec<Vec<u8>>,
    reply: Vec<u8>,
}

/// A reply that fits the pattern, in RESP. `None` for the types that redis-cli cannot print as a reply.
fn example_of(pattern: &ReplyPattern) -> Option<Vec<u8>> {
    match pattern {
        ReplyPattern::Exactly(value) => encode(value),
        ReplyPattern::Anything | ReplyPattern::Rest => encode(&RespValue::Nil),
        ReplyPattern::Between(low, _) => encode(&RespValue::Integer(*low)),
        ReplyPattern::Glob(text) => encode(&RespValue::Bulk(text.clone())),
        ReplyPattern::Members(kind, members) | ReplyPattern::AnyOrder(kind, members) => {
            let members: Vec<_> = members.iter().filter(|member| **member != ReplyPattern::Rest).collect();
            let header = match kind {
                AggregateKind::Array => format!("*{}", members.len()),
                AggregateKind::Set => format!("~{}", members.len()),
                AggregateKind::Map => format!("%{}", members.len() / 2),
                AggregateKind::Push => return None,
            };
            aggregate(&header, members.into_iter().map(example_of))
        }
    }
}

fn aggregate(header: &str, members: impl Iterator<Item = Option<Vec<u8>>>) -> Option<Vec<u8>> {
    Some([format!("{header}\r\n").into_bytes(), members.collect::<Option<Vec<_>>>()?.concat()].concat())
}

fn encode(value: &RespValue) -> Option<Vec<u8>> {
    let line = |kind: &str, text: &[u8]| Some([kind.as_bytes(), text, b"\r\n"].concat());
    let string = |kind: &str, text: &[u8]| line(&format!("{kind}{}\r\n", text.len()), text);
    match value {
        RespValue::Simple(text) => line("+", text),
        RespValue::Error(text) => line("-", text),
        RespValue::Integer(number) => line(":", number.to_string().as_bytes()),
        RespValue::Bulk(text) => string("$", text),
        RespValue::Verbatim(text) => string("=", text),
        RespValue::Nil => line("$-1", b""),
        RespValue::NilArray => line("*-1", b""),
        RespValue::Double(text) => line(",", text.as_bytes()),
        RespValue::Boolean(is_true) => line(if *is_true { "#t" } else { "#f" }, b""),
        RespValue::Array(items) => aggregate(&format!("*{}", items.len()), items.iter().map(encode)),
        RespValue::Set(items) => aggregate(&format!("~{}", items.len()), items.iter().map(encode)),
        RespValue::Map(pairs) => {
            aggregate(&format!("%{}", pairs.len()), pairs.iter().flat_map(|(key, value)| [key, value]).map(encode))
        }
        RespValue::Push(_) | RespValue::BigNumber(_) | RespValue::BulkError(_) => None,
    }
}

fn request_of(action: &CaseAction) -> Vec<Vec<u8>> {
    let CaseAction::Request(arguments) = action else { return vec![b"ECHO".to_vec()] };
    let word = |argument: &CaseArgument| match argument {
        CaseArgument::Bytes(bytes) => bytes.clone(),
        CaseArgument::Kept(name) => name.clone().into_bytes(),
    };
    let words: Vec<Vec<u8>> = arguments.iter().map(word).collect();
    let name = String::from_utf8_lossy(&words[0]).to_lowercase();
    let is_plain = name.starts_with(char::is_alphabetic) && !STATEFUL.split(' ').any(|stateful| stateful == name);
    if is_plain && words.concat().len() <= REQUEST_BYTES_MAX { words } else { vec![b"ECHO".to_vec()] }
}

/// Each recorded reply of both protocols, once for each command that gives it.
fn recorded_exchanges() -> Vec<Exchange> {
    let mut paths: Vec<_> =
        repository().join("tests/cases").read_dir().unwrap().map(|file| file.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|ending| ending == "case"));
    paths.sort();
    let mut exchanges = Vec::new();
    let mut seen = BTreeSet::new();
    for path in paths {
        let file = CaseFile::parse(&std::fs::read_to_string(path).unwrap()).unwrap();
        for step in file.cases.iter().flat_map(|case| &case.steps) {
            let expected = step.expected.as_ref().unwrap();
            for outcome in [&expected.resp2, &expected.resp3] {
                let CaseOutcome::Reply(pattern, _) = outcome else { continue };
                let Some(reply) = example_of(pattern) else { continue };
                let request = request_of(&step.action);
                if seen.insert((request[0].clone(), reply.clone())) {
                    exchanges.push(Exchange { request, reply });
                }
            }
        }
    }
    assert!(exchanges.len() > REPLIES_MIN, "only {} replies were found", exchanges.len());
    exchanges
}

/// Answers the recorded requests in their order. A client's own requests, such as HELLO, get an empty map.
fn replay(mut stream: TcpStream, exchanges: &[Exchange]) {
    stream.set_nodelay(true).unwrap();
    let mut exchanges = exchanges.iter().peekable();
    let mut input = Vec::new();
    let mut chunk = [0; 4096];
    while let Ok(count @ 1..) = stream.read(&mut chunk) {
        input.extend(&chunk[..count]);
        while let Some((request, length)) = read_value(&input).unwrap() {
            input.drain(..length);
            let as_sent = |words: &[Vec<u8>]| RespValue::Array(words.iter().cloned().map(RespValue::Bulk).collect());
            let next = exchanges.next_if(|exchange| as_sent(&exchange.request) == request);
            stream.write_all(next.map_or(b"%0\r\n", |exchange| &exchange.reply)).unwrap();
        }
    }
}

/// Starts the stub. Returns its port, and the requests as lines for a client.
fn serve(exchanges: Vec<Exchange>) -> (u16, String) {
    let line =
        |exchange: &Exchange| exchange.request.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ") + "\n";
    let lines = exchanges.iter().map(line).collect();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let exchanges = Arc::new(exchanges);
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let exchanges = exchanges.clone();
            thread::spawn(move || replay(stream, &exchanges));
        }
    });
    (port, lines)
}

fn assert_same_lines(ours: &str, theirs: &str, what: &str) {
    assert!(theirs.lines().count() > REPLIES_MIN, "{what}: redis-cli has ended early: {theirs}");
    for (number, (ours, theirs)) in ours.lines().zip(theirs.lines()).enumerate() {
        assert_eq!(ours, theirs, "{what}, line {number}");
    }
    assert_eq!(ours.len(), theirs.len(), "{what}");
}

#[test]
#[ignore = "needs the oracles"]
fn in_a_pipe_each_format_is_that_of_redis_cli() {
    let (port, lines) = serve(recorded_exchanges());
    for format in ["", "--no-raw", "--csv", "--json", "--quoted-json"] {
        let [ours, theirs] =
            [our_cli(), redis_cli()].map(|cli| run_in_pipe(&format!("{cli} -p {port} {format}"), lines.as_bytes()));
        assert_eq!(ours.errors, "");
        // For a quote inside a string, redis-cli lacks a backslash, and so its quoted JSON is not valid.
        let comparable = |text: String| if format == "--quoted-json" { text.replace('\\', "") } else { text };
        assert_same_lines(&comparable(ours.output), &comparable(theirs.output), format);
    }
}

#[test]
#[ignore = "needs the oracles"]
fn a_terminal_shows_what_redis_cli_shows() {
    let mut exchanges = recorded_exchanges();
    // In these, redis-cli passes control characters or broken UTF-8 on to the terminal, and we do not.
    let is_harmless = |reply: &[u8]| {
        str::from_utf8(reply)
            .is_ok_and(|text| !text.replace("\r\n", "").contains(|c: char| c.is_control() && !"\n\t".contains(c)))
    };
    exchanges.retain(|exchange| is_harmless(&exchange.reply) || matches!(exchange.reply[0], b'$' | b'*'));
    let (port, lines) = serve(exchanges);
    let file = std::env::temp_dir().join(format!("simurgh-requests-{}", std::process::id()));
    std::fs::write(&file, lines).unwrap();
    let [ours, theirs] =
        [our_cli(), redis_cli()].map(|cli| run_on_terminal(&format!("{cli} -p {port} < '{}'", file.display())));
    std::fs::remove_file(file).unwrap();
    assert_same_lines(&ours.output, &theirs.output, "a terminal");
}
