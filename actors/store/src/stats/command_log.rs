//! The command logs: the slowest commands (SLOWLOG), and those with the largest requests and replies.

use crate::stats::redaction::shown;
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_kernel::time;
use simurgh_protocol::command::Command;
use simurgh_protocol::config::Config;
use simurgh_protocol::{Args, CommandError, Reply};
use std::collections::VecDeque;

/// The reason for logging a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandLogKind {
    /// Their time, in microseconds.
    Slow,
    /// The bytes of their request.
    LargeRequest,
    /// The bytes of their reply.
    LargeReply,
}

impl CommandLogKind {
    /// The kind that a request names.
    pub fn named(word: &[u8]) -> Result<Self, CommandError> {
        let kinds = [("slow", Self::Slow), ("large-request", Self::LargeRequest), ("large-reply", Self::LargeReply)];
        let found = kinds.iter().find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes()));
        let error = "ERR type should be one of the following: slow, large-request, large-reply";
        found.map(|(_, kind)| *kind).ok_or(CommandError::Text(error))
    }

    /// How many commands are kept.
    fn len_max(self, config: &Config) -> u64 {
        match self {
            Self::Slow => config.slowlog_len_max,
            Self::LargeRequest => config.large_request_len_max,
            Self::LargeReply => config.large_reply_len_max,
        }
    }
}

/// One entry of a command log.
#[derive(Debug)]
pub struct LoggedCommand {
    pub id: i64,
    time_s: i64,
    /// The duration in microseconds, or the size in bytes.
    pub amount: u64,
    words: Vec<Vec<u8>>,
    address: String,
    name: Vec<u8>,
}

/// The commands of one kind, newest first.
#[derive(Debug, Default)]
pub struct CommandLog {
    pub next_id: i64,
    pub entries: VecDeque<LoggedCommand>,
}

impl CommandLog {
    fn add(&mut self, mut entry: LoggedCommand, len_max: u64) {
        entry.id = self.next_id;
        self.next_id += 1;
        self.entries.push_front(entry);
        self.entries.truncate(usize::try_from(len_max).unwrap_or(usize::MAX));
    }
}

/// The logs of a node, one for each kind.
#[derive(Debug, Default)]
pub struct CommandLogs([Lock<CommandLog>; CommandLogKind::LargeReply as usize + 1]);

/// A command's words, truncated in length and number, with a note of the omitted amount.
fn kept_words(command: Command, args: &Args<'_>, config: &Config) -> Vec<Vec<u8>> {
    let count = args.len();
    let kept = if count > config.slowlog_words_max { config.slowlog_words_max - 1 } else { count };
    let mut words: Vec<Vec<u8>> =
        (0..kept).map(|index| kept_word(shown(command, args, index), config.slowlog_word_bytes_max)).collect();
    if kept < count {
        words.push(format!("... ({} more arguments)", count - kept).into_bytes());
    }
    words
}

fn kept_word(word: &[u8], bytes_max: usize) -> Vec<u8> {
    if word.len() <= bytes_max {
        return word.to_vec();
    }
    let mut kept = word[..bytes_max].to_vec();
    kept.extend_from_slice(format!("... ({} more bytes)", word.len() - bytes_max).as_bytes());
    kept
}

impl CommandLogs {
    pub fn lock(&self, kind: CommandLogKind) -> LockGuard<'_, CommandLog> {
        self.0[kind as usize].lock()
    }

    /// Keeps a command. EXEC is left out, because the commands of its transaction are kept.
    #[cold]
    pub fn record(
        &self,
        (address, name): (String, Vec<u8>),
        config: &Config,
        (command, args): (Command, &Args<'_>),
        (kind, amount): (CommandLogKind, u64),
    ) {
        if command != Command::EXEC {
            let (time_s, words) = (time::wall_ms() / 1000, kept_words(command, args, config));
            self.lock(kind).add(LoggedCommand { id: 0, time_s, amount, words, address, name }, kind.len_max(config));
        }
    }
}

pub fn write_entry(entry: &LoggedCommand, reply: &mut Reply) {
    reply.array(6);
    reply.integer(entry.id);
    reply.integer(entry.time_s);
    reply.integer(i64::try_from(entry.amount).unwrap_or(i64::MAX));
    reply.array(entry.words.len());
    entry.words.iter().for_each(|word| reply.bulk(word));
    reply.bulk(entry.address.as_bytes());
    reply.bulk(&entry.name);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(amount: u64) -> LoggedCommand {
        LoggedCommand { id: 0, time_s: 0, amount, words: Vec::new(), address: String::new(), name: Vec::new() }
    }

    #[test]
    fn the_newest_stay_and_ids_go_on() {
        let mut log = CommandLog::default();
        (0..5).for_each(|micros| log.add(entry(micros), 2));
        let kept: Vec<(i64, u64)> = log.entries.iter().map(|entry| (entry.id, entry.amount)).collect();
        assert_eq!(kept, [(4, 4), (3, 3)]);
        log.add(entry(9), 0);
        assert!(log.entries.is_empty());
        log.add(entry(9), 1);
        assert_eq!(log.entries[0].id, 6);
    }

    #[test]
    fn long_words_are_cut() {
        assert_eq!(kept_word(&[b'x'; 128], 128).len(), 128);
        let cut = kept_word(&[b'x'; 200], 128);
        assert_eq!(&cut[127..], b"x... (72 more bytes)");
    }
}
