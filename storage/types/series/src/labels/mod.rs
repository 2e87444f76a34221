//! The labels of a series, the filters on them, and the index that finds the series of a filter.

mod filter;
mod index;

pub use filter::Filter;
pub use index::LabelIndex;

use simurgh_extension::size_class;
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use std::sync::Arc;

/// Pairs of a name and a value, in the order in which they were given. A name may occur twice. Copies share their bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Labels(Option<Arc<[u8]>>);

/// Splits off a word with its length.
fn split_word(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u32::from_le_bytes(*length) as usize)
}

pub(crate) fn pairs_in(mut bytes: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> + Clone {
    std::iter::from_fn(move || {
        let (name, rest) = split_word(bytes)?;
        let (value, rest) = split_word(rest)?;
        bytes = rest;
        Some((name, value))
    })
}

impl Labels {
    /// Names and values in turn. No word of a request or a file reaches 4 GiB.
    pub(crate) fn of_words(words: &mut dyn Iterator<Item = &[u8]>) -> Self {
        let mut bytes = Vec::new();
        for word in words {
            bytes.extend_from_slice(&(word.len() as u32).to_le_bytes());
            bytes.extend_from_slice(word);
        }
        Self((!bytes.is_empty()).then(|| bytes.into()))
    }

    /// Reads what [`Labels::as_bytes`] has given. Returns `None` for other bytes.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let labels = Self::of_words(&mut pairs_in(bytes).flat_map(|(name, value)| [name, value]));
        (labels.as_bytes() == bytes).then_some(labels)
    }

    /// Each name and each value after its length, which has four bytes in little-endian order. Storage engines keep this form.
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Whether there is no label.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> + Clone {
        pairs_in(self.as_bytes())
    }

    /// The first value of a name.
    pub(crate) fn get(&self, name: &[u8]) -> Option<&[u8]> {
        self.iter().find(|(own, _)| *own == name).map(|(_, value)| value)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.as_deref().map_or(0, shared_bytes)
    }
}

/// The memory of an `Arc<[u8]>`.
fn shared_bytes(bytes: &[u8]) -> usize {
    size_class(2 * size_of::<usize>() + bytes.len())
}

/// Answers labels: a map in RESP3, and an array of pairs in RESP2. A missing value is null.
pub(crate) fn reply_pairs(reply: &mut Reply, pairs: &mut dyn Iterator<Item = (&[u8], Option<&[u8]>)>) {
    let (pairs, is_map) = (Vec::from_iter(pairs), reply.protocol() == Protocol::Resp3);
    if is_map {
        reply.map(pairs.len())
    } else {
        reply.array(pairs.len())
    }
    for (name, value) in pairs {
        if !is_map {
            reply.array(2);
        }
        reply.bulk(name);
        match value {
            Some(value) => reply.bulk(value),
            None => reply.null(),
        }
    }
}
