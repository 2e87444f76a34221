//! Hash slots: the CRC16 of a key or of its hash tag, as every cluster client computes it.

use std::fmt;

use super::crc16;

/// One of the 16,384 parts of a cluster's keyspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HashSlot(pub(super) u16);

impl HashSlot {
    /// The number of slots.
    pub const COUNT: u16 = 16384;

    /// The slot with this number, if the number is below [`Self::COUNT`].
    #[must_use]
    pub fn new(number: u16) -> Option<Self> {
        (number < Self::COUNT).then_some(Self(number))
    }

    /// The slot of a key. Keys with the same hash tag share a slot: `{user:1}:name` and `{user:1}:mail`.
    #[must_use]
    #[inline]
    pub fn of_key(key: &[u8]) -> Self {
        Self(crc16::checksum_unless_braced(key).unwrap_or_else(|| checksum_of_braced(key)) % Self::COUNT)
    }

    /// The slot with this number, wrapped into the range of slots.
    #[must_use]
    #[inline]
    pub fn wrapping(number: usize) -> Self {
        Self(number as u16 % Self::COUNT)
    }

    /// The slot of every key that a pattern can match, if they have the same: `{user:1}:*` has one, `user:*` has none.
    #[must_use]
    pub fn of_pattern(pattern: &[u8]) -> Option<Self> {
        let fixed = &pattern[..pattern.iter().position(|byte| b"*?[\\".contains(byte)).unwrap_or(pattern.len())];
        (fixed.len() == pattern.len() || hash_tag(fixed).is_some()).then(|| Self::of_key(fixed))
    }

    /// All slots, in order.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..Self::COUNT).map(Self)
    }

    /// The slot's number, as an index into a table.
    #[must_use]
    pub fn index(self) -> usize {
        self.0.into()
    }
}

impl TryFrom<u16> for HashSlot {
    type Error = &'static str;

    fn try_from(number: u16) -> Result<Self, Self::Error> {
        Self::new(number).ok_or("no such slot")
    }
}

impl fmt::Display for HashSlot {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(out)
    }
}

/// The checksum of a key that has a `{`.
#[inline(never)]
fn checksum_of_braced(key: &[u8]) -> u16 {
    crc16::checksum(hash_tag(key).unwrap_or(key))
}

/// The bytes between the first `{` and the next `}`, unless there are none.
fn hash_tag(key: &[u8]) -> Option<&[u8]> {
    let rest = &key[key.iter().position(|&byte| byte == b'{')? + 1..];
    let tag = &rest[..rest.iter().position(|&byte| byte == b'}')?];
    (!tag.is_empty()).then_some(tag)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_is_the_crc16_of_the_key_or_its_first_tag() {
        for (key, slot) in [("", 0), ("123456789", 0x31c3), ("foo", 12182), ("}a{foo}{bar}", 12182)] {
            assert_eq!(HashSlot::of_key(key.as_bytes()).index(), slot, "{key}");
        }
        assert_eq!(hash_tag(b"{{a}}"), Some(&b"{a"[..]));
        assert_eq!([hash_tag(b"{}{a}"), hash_tag(b"a{")], [None, None]);
    }

    #[test]
    fn a_pattern_has_a_slot_if_no_wildcard_comes_before_the_end_of_its_tag() {
        for pattern in ["foo", "{foo}*", "a{foo}b?"] {
            assert_eq!(HashSlot::of_pattern(pattern.as_bytes()), Some(HashSlot::of_key(b"foo")), "{pattern}");
        }
        for pattern in ["foo*", "*{foo}", "{fo*}", "{}{foo}*", "[a]{foo}", "\\{foo}"] {
            assert_eq!(HashSlot::of_pattern(pattern.as_bytes()), None, "{pattern}");
        }
    }

    #[test]
    fn numbers_end_at_16383() {
        assert_eq!(HashSlot::new(16383), HashSlot::all().last());
        assert_eq!(HashSlot::new(16384), None);
    }
}
