//! Reads the replies of a migration's target. Only errors and the answers to marks matter.

use simurgh_protocol::resp::decode::{Value, decode};

/// The answer to a mark is a simple string: this word, and the offset of the target's stream.
pub const MARK_REPLY: &str = "COMMITTED ";

/// The replies that have arrived.
#[derive(Debug, Default)]
pub struct TargetReplies {
    /// Bytes that are not read yet.
    pub input: Vec<u8>,
    marked: Option<u64>,
}

impl TargetReplies {
    /// Reads the whole replies in the input. The error is the first one among them.
    pub fn read(&mut self) -> Result<(), String> {
        let mut rest = &self.input[..];
        loop {
            while let Some(later) = rest.strip_prefix(b"+OK\r\n") {
                rest = later;
            }
            let Some((reply, length)) = decode(rest).map_err(|_| "a malformed reply")? else { break };
            rest = &rest[length..];
            if let Value::Error(text) = &reply {
                return Err(String::from_utf8_lossy(&text[..text.len().min(200)]).into_owned());
            }
            if let Value::Simple(text) = &reply
                && let Some(digits) = text.strip_prefix(MARK_REPLY.as_bytes())
            {
                self.marked = str::from_utf8(digits).ok().and_then(|digits| digits.parse().ok());
            }
        }
        self.input.drain(..self.input.len() - rest.len());
        Ok(())
    }

    /// The offset in the answer to a mark, once.
    pub fn take_mark(&mut self) -> Option<u64> {
        self.marked.take()
    }
}
