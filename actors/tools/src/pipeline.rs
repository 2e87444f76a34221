//! Sends many commands to one server at once. All keys and writes that a tool copies go through it.
//!
//! It sends nothing twice. `import` repeats what has failed on a new pipeline, and `follow` stops, because a command
//! such as INCR would count twice.
#![allow(clippy::wildcard_enum_match_arm, reason = "all other reply types of a remote server are treated alike")]

use crate::remote::{Refusal, RemoteServer, text_of};
use anyhow::{Result, bail};
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::encode_command;
use simurgh_store::verdict::is_dropped;

/// The room that the queue keeps after a large value.
const KEPT_BYTES: usize = 1 << 20;
/// The longest part of a key that a message repeats.
const SHOWN_BYTES: usize = 128;

/// After any error its replies may be out of step, so it must be dropped.
pub struct Pipeline {
    pub server: RemoteServer,
    queued: Vec<u8>,
    /// Where each queued command begins.
    starts: Vec<usize>,
    /// How many of them have their reply.
    answered: usize,
    database: u32,
}

impl Pipeline {
    /// `server` is a new connection, which is in database 0.
    pub fn new(server: RemoteServer) -> Self {
        Self { server, queued: Vec::new(), starts: Vec::new(), answered: 0, database: 0 }
    }

    pub fn queued_bytes(&self) -> usize {
        self.queued.len()
    }

    pub fn push(&mut self, words: &[&[u8]]) {
        self.push_with(|out| encode_command(out, words.iter().copied()));
    }

    /// Queues the one command that `encode` appends.
    pub fn push_with(&mut self, encode: impl FnOnce(&mut Vec<u8>)) {
        self.starts.push(self.queued.len());
        encode(&mut self.queued);
    }

    /// Queues SELECT, unless the commands before it leave the connection in that database.
    pub fn select(&mut self, database: u32) {
        if std::mem::replace(&mut self.database, database) != database {
            self.push(&[b"SELECT", database.to_string().as_bytes()]);
        }
    }

    /// Sends the queue. All its replies must be read before another command is queued.
    pub async fn send(&mut self) -> Result<()> {
        self.server.send(&self.queued).await
    }

    /// The next reply, which may be an error. After the last one it empties the queue, and returns `None`.
    pub async fn next_reply(&mut self) -> Result<Option<Value>> {
        if self.answered < self.starts.len() {
            self.answered += 1;
            return self.server.reply().await.map(Some);
        }
        self.answered = 0;
        self.starts.clear();
        self.queued.clear();
        self.queued.shrink_to(KEPT_BYTES);
        Ok(None)
    }

    /// Sends the queue and returns its replies. An error among them is a [`Refusal`].
    pub async fn exchange(&mut self) -> Result<Vec<Value>> {
        self.send().await?;
        let mut replies = Vec::with_capacity(self.starts.len());
        while let Some(reply) = self.next_reply().await? {
            self.check(replies.len(), &reply)?;
            replies.push(reply);
        }
        Ok(replies)
    }

    fn check(&self, index: usize, reply: &Value) -> Result<()> {
        match reply {
            Value::Error(text) if is_dropped(self.name(index), text) => bail!(Refusal {
                address: self.server.url.address.to_string(),
                command: self.describe(index),
                reply: text.escape_ascii().to_string(),
            }),
            // EXEC has the replies of the commands before it.
            Value::Array(replies) if self.name(index) == b"EXEC" => {
                (0..index).rev().zip(replies.iter().rev()).rev().try_for_each(|(index, reply)| self.check(index, reply))
            }
            Value::Array(items) => items.iter().try_for_each(|item| self.check(index, item)),
            _ => Ok(()),
        }
    }

    /// The name of a queued command, which is its third line.
    fn name(&self, index: usize) -> &[u8] {
        self.queued[self.starts[index]..].split(|&byte| byte == b'\n').nth(2).unwrap_or_default().trim_ascii_end()
    }

    /// The name and the first argument of a queued command.
    fn describe(&self, index: usize) -> String {
        let Ok(Some((Value::Array(words), _))) = decode(&self.queued[self.starts[index]..]) else {
            return String::new();
        };
        match (text_of(&words[0]), words.get(1)) {
            (name, Some(Value::Bulk(key))) => format!("{} {}", name.escape_debug(), shown(key)),
            (name, _) => name.escape_debug().to_string(),
        }
    }
}

/// A key, escaped and shortened for a message.
pub fn shown(key: &[u8]) -> String {
    format!("'{}'", key[..key.len().min(SHOWN_BYTES)].escape_ascii())
}
