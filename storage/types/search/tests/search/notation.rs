//! Requests and replies as text, as far as the search cases need the notation of `tests/cases`.

use crate::node::{Cursors, Node, Spread};
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use simurgh_search::{Budget, Merge, Request, Scope, Statistics};

impl Node {
    /// A node after these requests, one a line.
    pub fn after(requests: &str) -> Self {
        let mut node = Self::default();
        for request in requests.lines() {
            let reply = node.ask(request);
            assert!(!reply.starts_with('-'), "{request}: {reply}");
        }
        node
    }

    /// The reply in RESP2, on one line and without quotes.
    pub fn ask(&mut self, request: &str) -> String {
        self.ask_as(request, Protocol::Resp2, Spread::Whole).replace('"', "")
    }

    pub fn ask_as(&mut self, request: &str, protocol: Protocol, spread: Spread) -> String {
        shown(self.run(&words(request), protocol, spread, &mut Cursors::new()).bytes())
    }
}

pub fn shown(mut reply: &[u8]) -> String {
    let shown = show(&mut reply);
    assert!(reply.is_empty(), "more than one reply");
    shown
}

fn show(reply: &mut &[u8]) -> String {
    let end = reply.windows(2).position(|pair| pair == b"\r\n").unwrap();
    let (kind, line) = (char::from(reply[0]), String::from_utf8_lossy(&reply[1..end]).into_owned());
    *reply = &reply[end + 2..];
    let list = |count, item: &mut dyn FnMut() -> String| (0..count).map(|_| item()).collect::<Vec<_>>().join(", ");
    match (kind, line.parse::<usize>()) {
        ('_', _) | ('$', Err(_)) => "nil".into(),
        ('$', Ok(length)) => quote(&reply.split_off(..length + 2).unwrap()[..length]),
        ('*', Ok(count)) => format!("[{}]", list(count, &mut || show(reply))),
        ('~', Ok(count)) => format!("~[{}]", list(count, &mut || show(reply))),
        ('%', Ok(count)) => format!("{{{}}}", list(count, &mut || format!("{} => {}", show(reply), show(reply)))),
        ('+', _) if line.is_empty() || !line.chars().all(char::is_alphanumeric) => {
            format!("+{}", quote(line.as_bytes()))
        }
        _ => format!("{kind}{line}"),
    }
}

fn quote(bytes: &[u8]) -> String {
    format!("\"{}\"", bytes.escape_ascii().to_string().replace("\\'", "'"))
}

/// The words of a request.
pub fn words(line: &str) -> Vec<Vec<u8>> {
    let (mut words, mut bytes) = (Vec::new(), line.bytes());
    while let Some(first) = bytes.find(|byte| *byte != b' ') {
        words.push(match first {
            b'"' => unquote(&mut bytes),
            _ => std::iter::once(first).chain(bytes.by_ref().take_while(|byte| *byte != b' ')).collect(),
        });
    }
    words
}

fn unquote(bytes: &mut impl Iterator<Item = u8>) -> Vec<u8> {
    let mut word = Vec::new();
    loop {
        word.push(match bytes.next().unwrap() {
            b'"' => return word,
            b'\\' => match bytes.next().unwrap() {
                b'x' => bytes.take(2).fold(0, |byte, digit| byte << 4 | char::from(digit).to_digit(16).unwrap() as u8),
                b'n' => b'\n',
                escaped => escaped,
            },
            byte => byte,
        });
    }
}

/// A vector of FLOAT32 as a word of a request.
pub fn blob(numbers: &[f32]) -> String {
    let bytes = numbers.iter().flat_map(|number| number.to_le_bytes());
    format!("\"{}\"", bytes.map(|byte| format!("\\x{byte:02x}")).collect::<String>())
}

impl Node {
    /// The reply of nodes that each have some of the keys.
    pub fn ask_all(nodes: &[Self], request: &str) -> String {
        let request = Request::parse(&words(request), &nodes[0].catalog, &nodes[0].settings).unwrap();
        let (mut may_go_on, scope) = (|| true, Scope { merge: Merge::Disjoint, ..Scope::whole(0) });
        let budget = &mut Budget::new(&mut may_go_on);
        let indexes = || nodes.iter().map(|node| (node, &node.indexes[request.definition().unwrap().name()]));
        let counts = indexes().map(|(_, index)| request.counts(index, &scope, budget).unwrap()).collect();
        let statistics = Statistics::of(counts, budget).unwrap();
        let parts = indexes()
            .map(|(node, index)| node.part(&request, index, &scope, Some(&statistics), budget).unwrap())
            .collect();
        let mut reply = Reply::new(Protocol::Resp2);
        request.finish(parts, budget).unwrap().write(&mut reply, &mut || 1);
        shown(reply.bytes())
    }
}

/// The requests of each recorded case. Their replies are checked on the server.
pub fn sessions() -> impl Iterator<Item = impl Iterator<Item = &'static str>> {
    let files = [
        include_str!("../../../../../tests/cases/search-catalog.case"),
        include_str!("../../../../../tests/cases/search-query.case"),
        include_str!("../../../../../tests/cases/search-reply.case"),
    ];
    let cases = files.into_iter().flat_map(|file| file.split("\n== ").skip(1));
    cases.map(|case| case.lines().filter_map(|line| line.strip_prefix("> ")))
}
