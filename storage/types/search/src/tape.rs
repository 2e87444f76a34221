//! A nested reply as a flat list, so that one from a peer needs no recursion.

use serde::{Deserialize, Serialize};
use simurgh_protocol::Reply;

/// Deeper than the explanation of the deepest query.
const DEPTH_MAX: usize = 4096;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Piece {
    Status(String),
    Integer(u64),
    Double(f64),
    /// So many replies follow, or so many pairs.
    Array(u32),
    Map(u32),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tape(pub Vec<Piece>);

impl Tape {
    pub fn status(&mut self, text: impl Into<String>) {
        self.0.push(Piece::Status(text.into()));
    }

    pub fn pair(&mut self, name: &str, value: Piece) {
        self.status(name);
        self.0.push(value);
    }

    pub fn bytes(&self) -> usize {
        let text_bytes = |piece: &Piece| if let Piece::Status(text) = piece { text.len() } else { 0 };
        size_of_val(&self.0[..]) + self.0.iter().map(text_bytes).sum::<usize>()
    }

    /// Whether it is exactly one reply.
    fn is_whole(&self) -> bool {
        let mut awaited: Vec<u64> = vec![1];
        for piece in &self.0 {
            let Some(count) = awaited.last_mut() else { return false };
            *count -= 1;
            awaited.push(match piece {
                Piece::Array(count) => u64::from(*count),
                Piece::Map(count) => 2 * u64::from(*count),
                Piece::Status(_) | Piece::Integer(_) | Piece::Double(_) => 0,
            });
            if awaited.len() > DEPTH_MAX {
                return false;
            }
            while awaited.pop_if(|count| *count == 0).is_some() {}
        }
        awaited.is_empty()
    }

    /// A malformed tape is written as a null.
    pub fn write(&self, reply: &mut Reply) {
        if !self.is_whole() {
            return reply.null();
        }
        for piece in &self.0 {
            match piece {
                Piece::Status(text) => reply.simple(text),
                Piece::Integer(number) => write_count(*number, reply),
                Piece::Double(number) => reply.double(*number),
                Piece::Array(count) => reply.array(*count as usize),
                Piece::Map(count) => reply.map(*count as usize),
            }
        }
    }
}

/// A peer's count may be beyond the integers of RESP.
pub(crate) fn write_count(count: u64, reply: &mut Reply) {
    reply.integer(count.try_into().unwrap_or(i64::MAX));
}
