//! Reads a key in a form that is equal on every server, whatever its encoding.

use super::document::DocumentSample;
use crate::import::payload::ValueCodec;
use crate::remote::{RemoteServer, text_of};
use crate::reply_fields::{field, items_of};
use anyhow::Result;
use simurgh_protocol::data_types::{Comparison, DataType, Elements, PLUGIN};
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::resp::encode_command;

/// DUMP of a value that takes more memory would hold the source up.
pub const WHOLE_BYTES_MAX: i64 = 16 << 20;
/// Larger hashes and sets are not read by their elements: they have no first ones.
const UNORDERED_MAX: i64 = 1000;
/// Of a HyperLogLog.
const REGISTERS: usize = 16384;

/// The type, whether the key expires, and what each [`Comparison`] of the type has read.
#[derive(Debug, PartialEq)]
pub struct KeySample {
    kind: Value,
    expires: bool,
    readings: Vec<Reading>,
}

/// The elements that the first sample of a key has picked. Later samples read the same.
pub type PickedElements = Option<Value>;

impl KeySample {
    /// The key may change its type meanwhile, so errors about its value are a part of the sample.
    pub async fn read(server: &mut RemoteServer, key: &[u8], picked: &mut PickedElements) -> Result<Self> {
        let kind = server.ask(&[b"TYPE", key]).await?;
        let expires = matches!(server.ask(&[b"PTTL", key]).await?, Value::Integer(0..));
        let mut readings = Vec::new();
        for comparison in DataType::named(text_of(&kind).as_bytes()).unwrap_or(PLUGIN).comparison {
            readings.push(Reading::take(server, key, *comparison, picked).await?);
            // Nothing is left to compare, and the DUMP of Redis may lack the attributes of vectors.
            if has_picked_all(*comparison, picked) {
                break;
            }
        }
        Ok(Self { kind, expires, readings })
    }
}

/// Whether the source has named fewer elements than the last word of the request asks for.
fn has_picked_all(comparison: Comparison, picked: &PickedElements) -> bool {
    let (Comparison::Picked { pick, .. }, Some(Value::Array(names))) = (comparison, picked) else { return false };
    pick.rsplit(' ').next().and_then(|count| count.parse().ok()).is_some_and(|count: usize| names.len() < count)
}

#[derive(Debug)]
enum Reading {
    Exact(Vec<Value>),
    /// With the tolerance.
    Numbers(Vec<f64>, f64),
    /// Each server counts memory in its own way, so one side may have a digest while the other has none.
    Digest(Option<u128>),
    Document(DocumentSample),
}

impl Reading {
    async fn take(
        server: &mut RemoteServer,
        key: &[u8],
        comparison: Comparison,
        picked: &mut PickedElements,
    ) -> Result<Self> {
        Ok(match comparison {
            Comparison::Stored => Self::Digest(stored_digest(server, key).await?),
            Comparison::Document => Self::Document(DocumentSample::read(server, key).await?),
            Comparison::Fields { command, names } => {
                let words: Vec<&[u8]> = command.split(' ').map(str::as_bytes).chain([key]).collect();
                Self::Exact(named_fields(&read_one(server, words).await?, names))
            }
            Comparison::Numbers { reads, tolerance } => {
                let replies = read_all(server, reads.iter().map(|read| with_key(read, key)).collect()).await?;
                let texts = leaves(&Value::Array(replies));
                Self::Numbers(texts.iter().filter_map(|text| text_of(text).parse().ok()).collect(), tolerance)
            }
            Comparison::Picked { pick, reads } => {
                let names = match picked {
                    Some(names) => names,
                    None => picked.insert(read_one(server, with_key(pick, key)).await?),
                };
                let mut requests = Vec::new();
                for name in items_of(names) {
                    for read in reads {
                        let mut words = with_key(read, key);
                        words.insert(2, bytes_of(name));
                        requests.push(words);
                    }
                }
                Self::Exact(read_all(server, requests).await?)
            }
            Comparison::Replies { measure, read, elements } => {
                let size = read_one(server, with_key(measure, key)).await?;
                let is_large = matches!(size, Value::Integer(size) if size > UNORDERED_MAX);
                if is_large && matches!(elements, Elements::Unordered(_)) {
                    return Ok(Self::Exact(vec![size]));
                }
                Self::Exact(normalized(size, read_one(server, with_key(read, key)).await?, elements))
            }
        })
    }
}

impl PartialEq for Reading {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Exact(left), Self::Exact(right)) => left == right,
            (Self::Numbers(left, tolerance), Self::Numbers(right, _)) => are_close(left, right, *tolerance),
            (Self::Digest(left), Self::Digest(right)) => left.zip(*right).is_none_or(|(left, right)| left == right),
            (Self::Document(left), Self::Document(right)) => left == right,
            _ => false,
        }
    }
}

fn are_close(left: &[f64], right: &[f64], tolerance: f64) -> bool {
    let largest =
        left.iter().filter(|number| number.is_finite()).fold(0.0, |largest, number| number.abs().max(largest));
    let is_close = |(left, right): (&f64, &f64)| {
        left == right || (left.is_nan() && right.is_nan()) || (left - right).abs() <= largest * tolerance
    };
    left.len() == right.len() && left.iter().zip(right).all(is_close)
}

async fn stored_digest(server: &mut RemoteServer, key: &[u8]) -> Result<Option<u128>> {
    let Value::Integer(..=WHOLE_BYTES_MAX) = server.exchange(&[&b"MEMORY"[..], b"USAGE", key]).await? else {
        return Ok(None);
    };
    let payload = server.exchange(&[b"DUMP", key]).await?;
    Ok(ValueCodec::new().digest_between_servers(bytes_of(&payload)))
}

/// As [`ask_all`], but a missing right fails, and is no part of a sample.
async fn read_all(server: &mut RemoteServer, requests: Vec<Vec<&[u8]>>) -> Result<Vec<Value>> {
    let commands: Vec<&[u8]> = requests.iter().map(|words| words[0]).collect();
    let replies = ask_all(server, requests).await?;
    for (command, reply) in commands.into_iter().zip(&replies) {
        if let Value::Error(text) = reply
            && text.starts_with(b"NOPERM")
        {
            return Err(server.refusal(command, text).into());
        }
    }
    Ok(replies)
}

pub async fn read_one(server: &mut RemoteServer, words: Vec<&[u8]>) -> Result<Value> {
    Ok(read_all(server, vec![words]).await?.remove(0))
}

/// Sends the requests as one pipeline.
pub async fn ask_all(server: &mut RemoteServer, requests: Vec<Vec<&[u8]>>) -> Result<Vec<Value>> {
    let mut bytes = Vec::new();
    requests.iter().for_each(|words| encode_command(&mut bytes, words.iter().copied()));
    server.send(&bytes).await?;
    let mut replies = Vec::new();
    for _ in &requests {
        replies.push(server.reply().await?);
    }
    Ok(replies)
}

/// The texts in a reply, without their types and their nesting.
fn leaves(reply: &Value) -> Vec<Value> {
    match reply {
        Value::Array(items) => items.iter().flat_map(leaves).collect(),
        Value::Integer(number) => vec![Value::Bulk(number.to_string().into_bytes())],
        Value::Simple(text) => vec![Value::Bulk(text.clone())],
        other => vec![other.clone()],
    }
}

fn named_fields(reply: &Value, names: &[&str]) -> Vec<Value> {
    match items_of(reply) {
        maps @ [Value::Array(_), ..] => maps.iter().flat_map(|map| named_fields(map, names)).collect(),
        _ => names.iter().map(|name| Value::Array(leaves(field(reply, name)))).collect(),
    }
}

/// The elements of a reply and the size, without what may differ between servers.
fn normalized(size: Value, reply: Value, form: Elements) -> Vec<Value> {
    let mut elements = match reply {
        Value::Array(elements) => elements,
        // The encoding and the cached count of a HyperLogLog are each server's own.
        Value::Bulk(bytes) if let Some(registers) = registers_of(&bytes) => return vec![Value::Bulk(registers)],
        other => vec![other],
    };
    match form {
        Elements::Ordered => {}
        Elements::Scored => elements.iter_mut().skip(1).step_by(2).for_each(normalize_score),
        Elements::Unordered(row_length) => {
            // HLEN also counts expired fields that one side has not removed yet.
            let mut rows: Vec<_> = elements.chunks(row_length).collect();
            rows.sort_by_key(|row| bytes_of(&row[0]));
            return rows.concat();
        }
    }
    elements.push(size);
    elements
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

pub fn bytes_of(value: &Value) -> &[u8] {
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
