//! A range of keys, from a first key up to an end that is not included.

use crate::batch::KEY_BYTES_MAX;
use bytes::Bytes;
use std::ops::Bound;

/// The keys from `start` up to, but not including, `end`. The bounds may be any bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRange {
    start: Bytes,
    end: Bytes,
}

/// Sorts before or at every key. Some libraries refuse an empty bound.
const FIRST_KEY: &[u8] = &[0];

/// Sorts after every key.
const PAST_ALL_KEYS: &[u8] = &[0xff; KEY_BYTES_MAX + 1];

impl KeyRange {
    /// The keys from `start` up to `end`. The range is empty unless `start` sorts before `end`.
    pub fn new(start: impl Into<Bytes>, end: impl Into<Bytes>) -> Self {
        Self { start: usable_bound(start.into()), end: usable_bound(end.into()) }
    }

    /// Every key.
    pub fn all() -> Self {
        Self::starting_at(FIRST_KEY)
    }

    /// The key `start` and all later keys.
    pub fn starting_at(start: impl Into<Bytes>) -> Self {
        Self::new(start, PAST_ALL_KEYS)
    }

    /// The keys that begin with `prefix`.
    pub fn prefix(prefix: &[u8]) -> Self {
        let Some(last) = prefix.iter().rposition(|byte| *byte != 0xff) else {
            return Self::starting_at(prefix.to_vec());
        };
        let mut end = prefix[..=last].to_vec();
        end[last] += 1;
        Self::new(prefix.to_vec(), end)
    }

    /// The lower bound, which is included. It has 1 to [`KEY_BYTES_MAX`] + 1 bytes.
    pub fn start(&self) -> &Bytes {
        &self.start
    }

    /// The upper bound, which is not included. It has 1 to [`KEY_BYTES_MAX`] + 1 bytes.
    pub fn end(&self) -> &Bytes {
        &self.end
    }

    /// Returns true if the bounds leave no room for a key.
    pub fn is_empty(&self) -> bool {
        self.start >= self.end
    }

    /// Returns true if `key` lies between the bounds.
    pub fn contains(&self, key: &[u8]) -> bool {
        self.start <= key && key < self.end
    }

    /// The keys that both ranges have.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        Self { start: (&self.start).max(&other.start).clone(), end: (&self.end).min(&other.end).clone() }
    }

    /// The bounds as the libraries take them. Those of an empty range are equal, never reversed.
    pub(crate) fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (Bound::Included(&self.start), Bound::Excluded((&self.end).max(&self.start)))
    }
}

/// Returns a bound that every library accepts, and that divides the valid keys just as `bound` does.
fn usable_bound(mut bound: Bytes) -> Bytes {
    bound.truncate(KEY_BYTES_MAX + 1);
    if bound.is_empty() { Bytes::from_static(FIRST_KEY) } else { bound }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_holds_the_keys_that_begin_with_it() {
        let keys: [&[u8]; 8] = [b"\0", b"a", b"a\0", b"a\xff", b"a\xff\xff", b"b", b"\xff", &[0xff; KEY_BYTES_MAX]];
        for prefix in keys.into_iter().chain([&b""[..]]) {
            for key in keys {
                assert_eq!(KeyRange::prefix(prefix).contains(key), key.starts_with(prefix), "{prefix:?} {key:?}");
            }
        }
    }
}
