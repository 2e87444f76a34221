//! Numbered writes among the swarm's requests, and what a connection's replies promise about them.
//!
//! A *mark* is a number that is appended to one list. It is written in every way that a command can run: alone, in a
//! transaction, in a script, and after waiting.

use simurgh_protocol::command::{CommandFlags, CommandTraits};
use simurgh_protocol::resp::decode::Value;

use crate::client::{number, text};
use crate::options::DurabilityMode;
use crate::random::SeededRandom;
use crate::request::{self, Request};
use crate::settings::PersistenceSettings;
use crate::world::promises::{Epoch, PromiseKind, Survives};

/// The list of marks.
pub const MARKS: &str = "marks";

/// The number of a mark, and the epoch in which it was sent.
pub type Mark = (u64, Option<Epoch>);

/// Draws requests that write the mark `number` in one of the ways, with one way to get a promise for it.
pub fn draw(number: u64, replicas: usize, random: &mut SeededRandom) -> Vec<Request> {
    let write = match random.below(8) {
        0 | 1 => format!("RPUSH {MARKS} {number}"),
        2 => format!("MULTI;RPUSH {MARKS} {number};EXEC"),
        3 => format!("EVAL return(redis.call('rpush',KEYS[1],ARGV[1])) 1 {MARKS} {number}"),
        4..6 => format!("BLMOVE unmarked {MARKS} LEFT RIGHT 0.05"),
        // Feeds the clients that wait above, a little less often than they ask.
        _ if random.chance(4) => format!("RPUSH {MARKS} {number}"),
        _ => return vec![request::parse(&format!("RPUSH unmarked {number}"))],
    };
    let timeout_ms = *random.pick(&[5, 50]);
    let lines = match random.below(if replicas > 0 { 10 } else { 7 }) {
        0 | 1 => write,
        2 => format!("CLIENT DURABILITY always;{write};CLIENT DURABILITY {}", random.pick(&["default", "write"])),
        3 => format!("CLIENT DURABILITY NEXT always;{write}"),
        4 | 5 => format!("{write};WAITAOF 1 0 {timeout_ms}"),
        6 => format!("{write};CLIENT TOKEN"),
        7 => format!("{write};WAITAOF {} {replicas} {timeout_ms}", random.below(2)),
        _ => format!("{write};WAIT {replicas} {timeout_ms}"),
    };
    lines.split(';').map(request::parse).collect()
}

/// Whether the request may remove marks.
pub fn erases(request: &Request) -> bool {
    let has = |word: &[u8], part: &[u8]| word.windows(part.len()).any(|window| window.eq_ignore_ascii_case(part));
    request.iter().any(|word| word.len() < 1000 && (has(word, b"flushall") || has(word, b"flushdb")))
}

/// What a write survives on a node with these settings, once its reply or acknowledgement has left.
pub fn survives(persistence: PersistenceSettings) -> Survives {
    match persistence.mode {
        _ if !persistence.append_only => Survives::Nothing,
        DurabilityMode::Deferred => Survives::Nothing,
        DurabilityMode::Always => Survives::PowerLoss,
        DurabilityMode::Write | DurabilityMode::EverySecond | DurabilityMode::No => Survives::Kill,
    }
}

/// What a reply says about marks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Statement {
    /// The node has written the mark. With [`PromiseKind::Durability`], it is on the disk.
    Written(Mark, PromiseKind),
    /// WAITAOF says that the mark is on the disk: of the node itself, and of so many replicas.
    Synced {
        /// The connection's last mark.
        mark: Mark,
        /// Whether the node itself has synced it.
        is_local: bool,
        /// How many replicas have.
        replicas: i64,
    },
    /// WAIT says that so many replicas have the mark.
    Replicated(Mark, i64),
    /// The token stands for the mark.
    Token(Mark, String),
}

/// Follows one connection's requests and replies.
#[derive(Debug, Default)]
pub struct MarkReader {
    /// The connection's last acknowledged mark.
    last: Option<Mark>,
    /// The mark that waits in the open transaction.
    queued: Option<u64>,
    /// `CLIENT DURABILITY always` is certainly in force.
    is_always: bool,
    /// `CLIENT DURABILITY NEXT always` is certainly not used up.
    is_next_always: bool,
}

impl MarkReader {
    /// Reads the reply to a request that was sent in `epoch`.
    pub fn read(&mut self, request: &Request, reply: &Value, epoch: Option<Epoch>) -> Option<Statement> {
        let is_queued = matches!(reply, Value::Simple(text) if text == b"QUEUED");
        let Some(spec) = request::spec(request) else {
            // A plug-in's command has no row, and may write.
            self.is_next_always &= is_queued;
            return None;
        };
        let is_durable = self.is_always || self.is_next_always;
        let may_write = spec.traits.contains(CommandTraits::REPLICATED) || spec.flags.contains(CommandFlags::WRITE);
        if !is_queued && (may_write || spec.name == "exec") {
            self.is_next_always = false;
        }
        let marked = || request.iter().any(|word| word == MARKS.as_bytes());
        let argument = || String::from_utf8_lossy(request.last()?).parse::<u64>().ok();
        let written = match (spec.name, reply) {
            ("rpush", _) if is_queued => {
                self.queued = argument().filter(|_| marked());
                None
            }
            ("rpush" | "eval", Value::Integer(_)) if marked() => argument(),
            ("blmove", Value::Bulk(_)) if marked() => number(reply).map(i64::unsigned_abs),
            ("exec", Value::Array(replies)) if matches!(replies[..], [Value::Integer(_)]) => self.queued.take(),
            _ => {
                self.queued = None;
                return self.read_other(spec.name, request, reply);
            }
        };
        let mark = (written?, epoch);
        self.last = Some(mark);
        Some(Statement::Written(mark, if is_durable { PromiseKind::Durability } else { PromiseKind::Reply }))
    }

    fn read_other(&mut self, name: &str, request: &Request, reply: &Value) -> Option<Statement> {
        let is_ok = matches!(reply, Value::Simple(text) if text == b"OK");
        match (name, reply) {
            ("client|durability", _) if request.len() > 2 => {
                let is_always = is_ok && request.last().is_some_and(|mode| mode.eq_ignore_ascii_case(b"always"));
                if request.len() == 3 {
                    (self.is_always, self.is_next_always) = (is_always, false);
                } else {
                    self.is_next_always = is_always;
                }
            }
            ("reset", _) => *self = Self::default(),
            ("wait", Value::Integer(replicas)) => return Some(Statement::Replicated(self.last?, *replicas)),
            ("waitaof", Value::Array(counts)) if let [Value::Integer(local), Value::Integer(replicas)] = counts[..] => {
                return Some(Statement::Synced { mark: self.last?, is_local: local == 1, replicas });
            }
            ("client|token", Value::Bulk(_)) => return Some(Statement::Token(self.last?, text(reply))),
            _ => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last_statement(steps: &[(&str, Value)]) -> Option<Statement> {
        let mut reader = MarkReader::default();
        steps.iter().map(|(line, reply)| reader.read(&request::parse(line), reply, None)).last().flatten()
    }

    #[test]
    fn the_next_durability_lasts_over_reads_and_ends_with_any_write() {
        let next = ("CLIENT DURABILITY NEXT always", Value::Simple(b"OK".to_vec()));
        let mark = ("RPUSH marks 7", Value::Integer(1));
        let over_read = last_statement(&[next.clone(), ("GET a", Value::Null), mark.clone()]);
        assert_eq!(over_read, Some(Statement::Written((7, None), PromiseKind::Durability)));
        let over_write = last_statement(&[next, ("DEL a", Value::Integer(0)), mark]);
        assert_eq!(over_write, Some(Statement::Written((7, None), PromiseKind::Reply)));
    }

    #[test]
    fn waitaof_speaks_of_a_mark_that_was_written_after_waiting() {
        let counts = Value::Array(vec![Value::Integer(1), Value::Integer(0)]);
        let moved = ("BLMOVE unmarked marks LEFT RIGHT 1", Value::Bulk(b"9".to_vec()));
        let statement = last_statement(&[moved, ("WAITAOF 1 0 5", counts)]);
        assert_eq!(statement, Some(Statement::Synced { mark: (9, None), is_local: true, replicas: 0 }));
    }
}
