//! What a replica sends after PSYNC: `REPLCONF ACK <applied> [FACK <synced> [ROUND <round>]]`, and newlines while it loads.

use super::{LINE_BYTES_MAX, PeerError, parse_count, take_line};
use simurgh_protocol::command::{Lookup, lookup};
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::encode_command;

const UNEXPECTED: PeerError = PeerError::Malformed("a replica sent something other than an acknowledgement");

/// One message from a replica. Without offsets it only shows that the replica is alive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaReport {
    /// The offset that it has applied.
    pub applied: Option<u64>,
    /// The offset that its append-only file has synced.
    pub synced: Option<u64>,
    /// The last round that a member of a group has received.
    pub round: Option<u64>,
    /// The offset that a member has written, if its primary asks for that.
    pub written: Option<u64>,
}

impl ReplicaReport {
    /// Removes the first message from `input`, if it is complete.
    pub fn take(input: &mut Vec<u8>) -> Result<Option<Self>, PeerError> {
        let Some(words) = take_words(input)? else { return Ok(None) };
        let is = |at: usize, name: &str| words.get(at).is_some_and(|word| word.eq_ignore_ascii_case(name.as_bytes()));
        let offset = |at, name| words.get(at + 1).filter(|_| is(at, name)).and_then(|word: &Vec<u8>| parse_count(word));
        if words.is_empty() || ["REPLCONF", "PSYNC", "SYNC"].iter().any(|name| is(0, name)) {
            Ok(Some(Self {
                applied: offset(1, "ACK"),
                synced: offset(3, "FACK"),
                round: offset(5, "ROUND"),
                written: offset(7, "WRITTEN"),
            }))
        } else if let Lookup::Found(command) = lookup(&words[0], words.get(1).map(Vec::as_slice)) {
            Err(PeerError::Command(command.spec().name.to_owned()))
        } else {
            Err(PeerError::Command(words[0][..words[0].len().min(32)].escape_ascii().to_string()))
        }
    }

    /// The bytes of the message.
    #[must_use]
    pub fn encode(self) -> Vec<u8> {
        let Some(applied) = self.applied else { return b"\n".to_vec() };
        let fields = [("ACK", Some(applied)), ("FACK", self.synced), ("ROUND", self.round), ("WRITTEN", self.written)];
        let fields: Vec<_> = fields.into_iter().map_while(|(name, value)| Some((name, value?.to_string()))).collect();
        let words: Vec<&str> =
            ["REPLCONF"].into_iter().chain(fields.iter().flat_map(|(name, value)| [*name, value])).collect();
        let mut bytes = Vec::new();
        encode_command(&mut bytes, words.into_iter().map(str::as_bytes));
        bytes
    }
}

fn take_words(input: &mut Vec<u8>) -> Result<Option<Vec<Vec<u8>>>, PeerError> {
    if !input.starts_with(b"*") {
        let split =
            |line: Vec<u8>| line.split(|&byte| byte == b' ').filter(|word| !word.is_empty()).map(Vec::from).collect();
        return Ok(take_line(input)?.map(split));
    }
    match decode(&input[..input.len().min(LINE_BYTES_MAX)]) {
        Ok(Some((Value::Array(items), length))) => {
            input.drain(..length);
            let word = |item| if let Value::Bulk(word) = item { Ok(word) } else { Err(UNEXPECTED) };
            items.into_iter().map(word).collect::<Result<_, _>>().map(Some)
        }
        Ok(None) if input.len() < LINE_BYTES_MAX => Ok(None),
        _ => Err(UNEXPECTED),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_read_back_byte_by_byte() {
        let sent = [(Some(7), None), (None, None), (Some(90), Some(8))].map(|(applied, synced)| ReplicaReport {
            applied,
            synced,
            round: synced,
            written: synced,
        });
        let (mut input, mut read) = (Vec::new(), Vec::new());
        for byte in sent.iter().flat_map(|report| report.encode()) {
            input.push(byte);
            read.extend(ReplicaReport::take(&mut input).unwrap());
        }
        assert_eq!(read, sent);
    }

    #[test]
    fn other_commands_and_endless_input_are_refused() {
        for input in ["GET k\r\n".to_owned(), "x".repeat(5000), format!("*1\r\n$9999\r\n{}", "x".repeat(5000))] {
            assert!(ReplicaReport::take(&mut input.into_bytes()).is_err());
        }
    }
}
