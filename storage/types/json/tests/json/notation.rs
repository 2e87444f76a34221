//! Replies as text, in the notation of `tests/cases`.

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
