//! Requests and replies as text, as far as the JSON cases need the notation of `tests/cases`.

use crate::keyspace::Keyspace;
use simurgh_protocol::resp::Protocol;

impl Keyspace {
    /// A keyspace whose key `k` holds a document.
    pub fn with(document: &str) -> Self {
        let mut keyspace = Self::new(Protocol::Resp2);
        assert_eq!(keyspace.ask(&["JSON.SET", "k", "$", document]), "+OK");
        keyspace
    }

    /// The reply on one line.
    pub fn ask(&mut self, words: &[impl AsRef<[u8]>]) -> String {
        let mut reply = self.run(words);
        let shown = show(&mut reply);
        assert!(reply.is_empty(), "more than one reply");
        shown
    }

    /// The text that JSON.GET answers for key `k`, or its error.
    pub fn get(&mut self, path: &str) -> String {
        let reply = str::from_utf8(self.run(&["JSON.GET", "k", path])).unwrap().trim_end();
        reply.split_once("\r\n").map_or(reply, |(_, text)| text).to_owned()
    }
}

fn show(reply: &mut &[u8]) -> String {
    let end = reply.windows(2).position(|pair| pair == b"\r\n").unwrap();
    let (kind, line) = (char::from(reply[0]), str::from_utf8(&reply[1..end]).unwrap());
    *reply = &reply[end + 2..];
    match (kind, line.parse::<usize>()) {
        ('_', _) | ('$', Err(_)) => "nil".into(),
        ('$', Ok(length)) => quote(&reply.split_off(..length + 2).unwrap()[..length]),
        ('*', Ok(count)) => format!("[{}]", (0..count).map(|_| show(reply)).collect::<Vec<_>>().join(", ")),
        ('+', _) if !line.chars().all(char::is_alphanumeric) => format!("+{}", quote(line.as_bytes())),
        _ => format!("{kind}{line}"),
    }
}

fn quote(bytes: &[u8]) -> String {
    format!("\"{}\"", bytes.escape_ascii().to_string().replace("\\'", "'"))
}

/// Joins the lines of a long reply.
pub fn on_one_line(lines: &[&str]) -> String {
    lines
        .iter()
        .map(|line| line.trim())
        .collect::<Vec<_>>()
        .join("\n")
        .replace(",\n]", "]")
        .replace("[\n", "[")
        .replace('\n', " ")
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
                escaped @ (b'"' | b'\\') => escaped,
                other => panic!("no case needs the escape {}", char::from(other)),
            },
            byte => byte,
        });
    }
}
