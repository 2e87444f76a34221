//! Reads a key in a form that is equal on every server, whatever its encoding.

use super::document::DocumentSample;
use crate::remote::RemoteServer;
use anyhow::Result;
use simurgh_protocol::data_types::{Comparison, DataType, Elements};
use simurgh_protocol::resp::decode::Value;

/// Larger hashes and sets are compared by size only: they have no first elements.
const UNORDERED_MAX: i64 = 1000;
/// Of a HyperLogLog.
const REGISTERS: usize = 16384;

/// The type, whether the key expires, the size, and the first elements.
#[derive(Debug, PartialEq)]
pub struct KeySample {
    kind: Value,
    expires: bool,
    size: Value,
    elements: Vec<Value>,
    document: Option<DocumentSample>,
}

impl KeySample {
    /// The key may change its type meanwhile, so errors about its value are a part of the sample.
    pub async fn read(server: &mut RemoteServer, key: &[u8]) -> Result<Self> {
        let kind = server.ask(&[b"TYPE", key]).await?;
        let expires = matches!(server.ask(&[b"PTTL", key]).await?, Value::Integer(0..));
        let name = if let Value::Simple(name) = &kind { name.as_slice() } else { b"" };
        let comparison = DataType::named(name).map_or(Comparison::TypeOnly, |row| row.comparison);
        let mut sample = Self { kind, expires, size: Value::Null, elements: Vec::new(), document: None };
        match comparison {
            Comparison::TypeOnly => {}
            Comparison::Document => sample.document = Some(DocumentSample::read(server, key).await?),
            Comparison::Replies { measure, read, elements } => {
                sample.size = server.exchange(&with_key(measure, key)).await?;
                let is_large = matches!(sample.size, Value::Integer(size) if size > UNORDERED_MAX);
                if !is_large || !matches!(elements, Elements::Unordered(_)) {
                    sample.set_elements(server.exchange(&with_key(read, key)).await?, elements);
                }
            }
        }
        Ok(sample)
    }

    /// Keeps a reply without what may differ between servers.
    fn set_elements(&mut self, reply: Value, form: Elements) {
        self.elements = match reply {
            Value::Array(elements) => elements,
            // The encoding and the cached count of a HyperLogLog are each server's own.
            Value::Bulk(bytes) if let Some(registers) = registers_of(&bytes) => {
                self.size = Value::Null;
                vec![Value::Bulk(registers)]
            }
            other => vec![other],
        };
        match form {
            Elements::Ordered => {}
            Elements::Scored => self.elements.iter_mut().skip(1).step_by(2).for_each(normalize_score),
            Elements::Unordered(row_length) => {
                // HLEN also counts expired fields that one side has not removed yet.
                self.size = Value::Null;
                let mut rows: Vec<_> = self.elements.chunks(row_length).collect();
                rows.sort_by_key(|row| bytes_of(&row[0]));
                self.elements = rows.concat();
            }
        }
    }
}

fn with_key<'a>(request: &'a str, key: &'a [u8]) -> Vec<&'a [u8]> {
    let mut words: Vec<&[u8]> = request.split(' ').map(str::as_bytes).collect();
    words.insert(1, key);
    words
}

/// The registers of a HyperLogLog, one in each byte. PFCOUNT is no way to compare: it waits while writes are paused.
fn registers_of(value: &[u8]) -> Option<Vec<u8>> {
    let (header, mut body) = value.strip_prefix(b"HYLL")?.split_first_chunk::<12>()?;
    let mut registers = Vec::new();
    if header[0] == 0 {
        for &[low, middle, high] in body.as_chunks().0 {
            let four = u32::from_le_bytes([low, middle, high, 0]);
            registers.extend([0, 6, 12, 18].map(|shift| (four >> shift) as u8 & 63));
        }
    } else {
        while !body.is_empty() && registers.len() <= REGISTERS {
            let (value, more, rest) = match *body {
                [run @ 0..0x40, ref rest @ ..] => (0, usize::from(run), rest),
                [high @ 0x40..0x80, low, ref rest @ ..] => (0, usize::from(u16::from_be_bytes([high & 63, low])), rest),
                [run @ 0x80..=0xff, ref rest @ ..] => (((run >> 2) & 31) + 1, usize::from(run & 3), rest),
                _ => return None,
            };
            registers.resize(registers.len() + more + 1, value);
            body = rest;
        }
    }
    (registers.len() == REGISTERS).then_some(registers)
}

fn bytes_of(value: &Value) -> &[u8] {
    if let Value::Bulk(bytes) = value { bytes } else { b"" }
}

/// Redis 7.0 prints more digits than later versions, and some encodings drop the sign of zero.
fn normalize_score(score: &mut Value) {
    if let Ok(number) = String::from_utf8_lossy(bytes_of(score)).parse::<f64>() {
        *score = Value::Bulk((number + 0.0).to_string().into_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_a_hyperloglog_have_the_same_registers() {
        let value = |form: u8, body: &[u8]| [&b"HYLL"[..], &[form; 12], body].concat();
        let mut dense = vec![0; REGISTERS * 6 / 8];
        dense[..3].copy_from_slice(&(5u32 << 6 | 5 << 12).to_le_bytes()[..3]);
        let sparse = registers_of(&value(1, &[0x00, 0x91, 0x7f, 0xfc])).unwrap();
        assert_eq!(sparse[..4], [0, 5, 5, 0]);
        assert_eq!(registers_of(&value(0, &dense)), Some(sparse));
        assert_eq!([registers_of(&value(1, &[0x7f])), registers_of(&value(0, b"text"))], [None, None]);
    }
}
