//! Shows most small keys to be equal in two pipelines, so that only the others need several round trips each.

use super::sample::{ask_all, bytes_of};
use crate::import::payload::ValueCodec;
use crate::remote::RemoteServer;
use anyhow::Result;
use simurgh_protocol::data_types::{Comparison, DataType};
use simurgh_protocol::resp::decode::Value;

/// A server may stop reading until its replies are taken, so the requests of a pipeline must fit into a socket's buffers.
const PIPELINE_KEYS: usize = 200;
const KEY_BYTES_MAX: usize = 256;
/// This bounds the replies to a pipeline.
const VALUE_BYTES_MAX: i64 = 64 << 10;

/// A small key on one server.
struct Glance {
    expires: bool,
    payload: Vec<u8>,
}

impl Glance {
    fn is_like(&self, other: &Self) -> bool {
        let digest = |glance: &Self| ValueCodec::new().digest_between_servers(&glance.payload);
        let has_equal_digest = || digest(self).is_some_and(|own| Some(own) == digest(other));
        self.expires == other.expires && (self.value() == other.value() || has_equal_digest())
    }

    /// Without the server's version and the checksum.
    fn value(&self) -> &[u8] {
        self.payload.split_last_chunk::<10>().map_or(&self.payload, |(value, _)| value)
    }
}

/// The keys that are not shown to be equal.
pub async fn unsettled<'k>(
    source: &mut RemoteServer,
    target: &mut RemoteServer,
    keys: &[&'k [u8]],
) -> Result<Vec<&'k [u8]>> {
    let (short, mut unsettled): (Vec<&[u8]>, Vec<_>) = keys.iter().partition(|key| key.len() <= KEY_BYTES_MAX);
    for keys in short.chunks(PIPELINE_KEYS) {
        let originals = glance_at(source, keys).await?;
        let copies = glance_at(target, keys).await?;
        for (key, pair) in keys.iter().zip(originals.into_iter().zip(copies)) {
            if !matches!(pair, (Some(original), Some(copy)) if original.is_like(&copy)) {
                unsettled.push(key);
            }
        }
    }
    Ok(unsettled)
}

/// `None` for a key that is missing or large, or whose stored form does not decide.
async fn glance_at(server: &mut RemoteServer, keys: &[&[u8]]) -> Result<Vec<Option<Glance>>> {
    let questions =
        keys.iter().flat_map(|&key| [vec![b"TYPE", key], vec![b"PTTL", key], vec![b"MEMORY", b"USAGE", key]]);
    let answers = ask_all(server, questions.collect()).await?;
    let expiries = Vec::from_iter(answers.as_chunks().0.iter().map(|[kind, left, bytes]| {
        let is_small = matches!(bytes, Value::Integer(..=VALUE_BYTES_MAX));
        (is_small && is_stored_whole(kind)).then_some(matches!(left, Value::Integer(0..)))
    }));
    let chosen = keys.iter().zip(&expiries).filter(|(_, expires)| expires.is_some());
    let mut payloads = ask_all(server, chosen.map(|(&key, _)| vec![b"DUMP", key]).collect()).await?.into_iter();
    let glance = |expires: Option<bool>| {
        let expires = expires?;
        let payload = bytes_of(&payloads.next()?).to_vec();
        (!payload.is_empty()).then_some(Glance { expires, payload })
    };
    Ok(expiries.into_iter().map(glance).collect())
}

/// The DUMP of Redis may lack the attributes of vectors, which are read by picking.
fn is_stored_whole(kind: &Value) -> bool {
    let Value::Simple(name) = kind else { return false };
    let Some(row) = DataType::named(name) else { return false };
    row.comparison.iter().any(|it| matches!(it, Comparison::Stored | Comparison::Document))
        && !row.comparison.iter().any(|it| matches!(it, Comparison::Picked { .. }))
}
