//! A byte string that is inline when short and shared when long.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use simurgh_extension::size_class;
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Deref, Range};
use triomphe::Arc;

const ARC_HEADER: usize = size_of::<usize>();

#[derive(Clone)]
pub(crate) enum Bytes {
    Inline {
        length: u8,
        bytes: [u8; Self::INLINE_MAX],
    },
    /// The allocation fills its size class, so that most changes happen in place.
    Shared {
        length: u32,
        bytes: Arc<[u8]>,
    },
}

impl Bytes {
    pub const INLINE_MAX: usize = 22;

    pub fn new(bytes: &[u8]) -> Self {
        Self::joined(&[bytes])
    }

    fn joined(parts: &[&[u8]]) -> Self {
        let length: usize = parts.iter().map(|part| part.len()).sum();
        let mut joined = if length <= Self::INLINE_MAX {
            Self::Inline { length: length as u8, bytes: [0; Self::INLINE_MAX] }
        } else {
            Self::Shared { length: length as u32, bytes: std::iter::repeat_n(0, capacity_for(length)).collect() }
        };
        let mut room = joined.room().expect("a new string is not shared");
        for part in parts {
            room.split_off_mut(..part.len()).expect("the parts fit").copy_from_slice(part);
        }
        joined
    }

    fn room(&mut self) -> Option<&mut [u8]> {
        match self {
            Self::Inline { bytes, .. } => Some(bytes),
            Self::Shared { bytes, .. } => Arc::get_mut(bytes),
        }
    }

    /// Replaces a range.
    pub fn splice(&mut self, range: Range<usize>, with: &[u8]) {
        let old_length = self.len();
        let new_length = old_length - range.len() + with.len();
        let Some(room) = self.room().filter(|room| room.len() == capacity_for(new_length)) else {
            *self = Self::joined(&[&self[..range.start], with, &self[range.end..]]);
            return;
        };
        room.copy_within(range.end..old_length, range.start + with.len());
        room[range.start..][..with.len()].copy_from_slice(with);
        match self {
            Self::Inline { length, .. } => *length = new_length as u8,
            Self::Shared { length, .. } => *length = new_length as u32,
        }
    }

    /// The first eight bytes, with zeros for those that it lacks. They decide most comparisons without a call.
    #[inline]
    fn beginning(&self) -> u64 {
        let (length, room) = match self {
            Self::Inline { length, bytes } => (u32::from(*length), &bytes[..]),
            Self::Shared { length, bytes } => (*length, &bytes[..]),
        };
        let bits = u64::from_be_bytes(*room.first_chunk().expect("the room is at least that of an inline string"));
        bits & !u64::MAX.unbounded_shr(length.min(8) * u8::BITS)
    }

    /// What it has allocated.
    pub fn heap_bytes(&self) -> usize {
        match self {
            Self::Inline { .. } => 0,
            Self::Shared { bytes, .. } => ARC_HEADER + bytes.len(),
        }
    }
}

fn capacity_for(length: usize) -> usize {
    if length <= Bytes::INLINE_MAX { Bytes::INLINE_MAX } else { size_class(ARC_HEADER + length) - ARC_HEADER }
}

impl Default for Bytes {
    fn default() -> Self {
        Self::Inline { length: 0, bytes: [0; Self::INLINE_MAX] }
    }
}

impl Deref for Bytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Self::Inline { length, bytes } => &bytes[..usize::from(*length)],
            Self::Shared { length, bytes } => &bytes[..*length as usize],
        }
    }
}

impl Borrow<[u8]> for Bytes {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl PartialEq for Bytes {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Bytes {}

impl PartialOrd for Bytes {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Bytes {
    #[inline(always)]
    fn cmp(&self, other: &Self) -> Ordering {
        self.beginning().cmp(&other.beginning()).then_with(|| (**self).cmp(other))
    }
}

impl std::fmt::Debug for Bytes {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "\"{}\"", self.escape_ascii())
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::<u8>::deserialize(deserializer).map(|bytes| Self::new(&bytes))
    }
}

/// A document's key, in the order that decides ties: shorter keys first, then by bytes. So `item:9` precedes `item:10`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Key(pub Bytes);

impl Key {
    pub fn new(key: &[u8]) -> Self {
        Self(Bytes::new(key))
    }
}

impl Deref for Key {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.len().cmp(&other.len()).then_with(|| self.0.cmp(&other.0))
    }
}
