//! Prints replies and pushes in the chosen format.

use super::format::{Delimiters, Format, write_raw};
use super::is_command;
use super::screen::Screen;
use anyhow::Result;
use simurgh_protocol::resp::decode::Value;

/// These answer with a text for people, which is printed as it is in every format.
const TEXT_COMMANDS: [&str; 13] = [
    "client info",
    "client list",
    "cluster info",
    "cluster nodes",
    "debug client-eviction",
    "debug htstats",
    "debug htstats-key",
    "info",
    "latency doctor",
    "latency graph",
    "lolwut",
    "memory doctor",
    "memory malloc-stats",
];
/// The same for Simurgh's own commands, but only in the format for people.
const OWN_TEXT_COMMANDS: [&str; 2] = ["group recover", "group status"];

pub struct Printer<'a> {
    pub screen: Screen<'a>,
    pub format: Format,
    delimiters: Delimiters,
}

impl<'a> Printer<'a> {
    pub fn new(screen: Screen<'a>, format: Option<Format>, delimiters: Delimiters) -> Self {
        let format = format.unwrap_or(if screen.is_terminal { Format::Readable } else { Format::Raw });
        Self { screen, format, delimiters }
    }

    /// Prints the reply to the command `words`.
    pub fn print_reply(&mut self, words: &[Vec<u8>], reply: &Value) -> Result<()> {
        let is_among = |names: &[&str]| names.iter().any(|name| is_command(words, name));
        let is_own_text =
            self.format == Format::Readable && is_among(&OWN_TEXT_COMMANDS) && matches!(reply, Value::Bulk(_));
        if !is_own_text && !is_among(&TEXT_COMMANDS) {
            return self.print(reply);
        }
        let mut text = Vec::new();
        write_raw(reply, &self.delimiters.element, &mut text);
        if is_own_text && !text.ends_with(b"\n") {
            text.push(b'\n');
        }
        self.screen.print(text)
    }

    pub fn print(&mut self, reply: &Value) -> Result<()> {
        self.screen.print(self.format.text(reply, &self.delimiters))
    }

    /// Prints a push that no subscription has asked for. A script would take it for a reply, so only a terminal gets it.
    pub fn print_unasked(&mut self, push: &Value) -> Result<()> {
        if !self.screen.is_terminal {
            return Ok(());
        }
        match invalidated_keys(push).filter(|_| self.format == Format::Readable) {
            Some(keys) => self.screen.print_line([b"-> invalidate: ".to_vec(), keys.join(&b", "[..])].concat()),
            None => self.print(push),
        }
    }
}

/// The keys, in single quotes, if `push` invalidates some.
fn invalidated_keys(push: &Value) -> Option<Vec<Vec<u8>>> {
    let Value::Push(items) = push else { return None };
    let [Value::Bulk(kind), Value::Array(keys)] = items.as_slice() else { return None };
    let quoted =
        |key: &Value| if let Value::Bulk(key) = key { Some([b"'", key.as_slice(), b"'"].concat()) } else { None };
    keys.iter().map(quoted).collect::<Option<_>>().filter(|_| kind == b"invalidate")
}
