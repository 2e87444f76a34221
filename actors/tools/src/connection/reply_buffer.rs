//! Collects a server's bytes, and hands out whole replies.
//!
//! Decoding a large array anew after each read would take quadratic time. So the buffer first finds where a reply ends, and
//! remembers how far it has come.

use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::decode::{Value, decode};

const READ_BYTES: usize = 256 << 10;
const LINE_BYTES_MAX: usize = 512 << 20;

#[derive(Default)]
pub struct ReplyBuffer {
    bytes: Vec<u8>,
    /// Where the next reply begins.
    start: usize,
    /// Where its next value begins. After the header of a long string, this lies past the bytes that have arrived.
    next_value: usize,
    /// How many values it lacks, at all depths. `None` before its first line is looked at.
    lacking: Option<u64>,
}

impl ReplyBuffer {
    /// The bytes after the last reply that was taken.
    pub fn unread(&mut self) -> &mut Vec<u8> {
        self.bytes.drain(..self.start);
        self.next_value -= self.start;
        self.start = 0;
        &mut self.bytes
    }

    /// The same, with room for a read at their end. The memory of an earlier large reply is given back.
    pub fn room(&mut self) -> &mut Vec<u8> {
        let bytes = self.unread();
        if bytes.len() < READ_BYTES {
            bytes.shrink_to(2 * READ_BYTES);
        }
        bytes.reserve(READ_BYTES);
        bytes
    }

    /// The next reply, if all of it has arrived.
    pub fn take(&mut self) -> Result<Option<Value>> {
        while self.lacking != Some(0) {
            if !self.skip_value()? {
                return Ok(None);
            }
        }
        let Some(frame) = self.bytes.get(self.start..self.next_value) else { return Ok(None) };
        let (reply, _) = decode(frame)?.context("a reply is malformed")?;
        self.start = self.next_value;
        self.lacking = None;
        Ok(Some(reply))
    }

    /// Steps over one value, but not over its elements. Returns false if its first line has not arrived.
    fn skip_value(&mut self) -> Result<bool> {
        let rest = self.bytes.get(self.next_value..).unwrap_or_default();
        let Some(&kind) = rest.first() else { return Ok(false) };
        if !b"+-:,(_#$!=*~>%".contains(&kind) {
            bail!("a reply begins with '{}'", kind.escape_ascii());
        }
        let Some(end) = memchr::memchr(b'\n', rest) else {
            ensure!(rest.len() <= LINE_BYTES_MAX, "a line has no end");
            return Ok(false);
        };
        // A negative length is a null. `decode` refuses what is no length at all.
        let length = parse_i64(rest[1..end].trim_ascii_end()).and_then(|length| u32::try_from(length).ok());
        let (payload_bytes, elements) = match (kind, length) {
            (b'$' | b'!' | b'=', Some(length)) => (length as usize + 2, 0),
            (b'*' | b'~' | b'>', Some(count)) => (0, u64::from(count)),
            (b'%', Some(count)) => (0, u64::from(count) * 2),
            _ => (0, 0),
        };
        self.next_value += end + 1 + payload_bytes;
        self.lacking = Some((self.lacking.unwrap_or(1) - 1).saturating_add(elements));
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLIES: &[u8] =
        b"+OK\r\n$4\r\n\r\n\r\n\r\n*3\r\n$-1\r\n*0\r\n%1\r\n:1\r\n~1\r\n$0\r\n\r\n*-1\r\n=5\r\ntxt:a\r\n";

    #[test]
    fn replies_are_the_same_however_their_bytes_arrive() {
        for piece_bytes in 1..=REPLIES.len() {
            let mut buffer = ReplyBuffer::default();
            let mut replies = Vec::new();
            for piece in REPLIES.chunks(piece_bytes) {
                buffer.room().extend(piece);
                replies.extend(std::iter::from_fn(|| buffer.take().unwrap()));
            }
            let expected = r#"[Simple("OK"), "\r\n\r\n", [Null, [], {1: {""}}], Null, Verbatim("txt", "a")]"#;
            assert_eq!(format!("{replies:?}"), expected);
        }
    }

    #[test]
    fn other_protocols_are_refused() {
        for bytes in [&b"HTTP/1.1 400"[..], b"$x\r\n", b"*99999999999\r\n", b"*1\n+a\r\n"] {
            let mut buffer = ReplyBuffer::default();
            buffer.room().extend(bytes);
            assert!(buffer.take().is_err(), "{}", bytes.escape_ascii());
        }
    }
}
