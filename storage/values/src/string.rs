//! A stored string: an integer if the text is a canonical decimal number, otherwise bytes.

use crate::entry::{EXPIRY, Encoding};
use crate::paged_string::PagedString;
use simurgh_protocol::CommandError;
use std::ops::Range;

/// A value that is to be stored, or an element of a collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StringValue<'a> {
    /// A string kept as an integer.
    Int(i64),
    /// A string kept as bytes.
    Bytes(&'a [u8]),
}

/// The first bytes of a HyperLogLog. Its readers change it in place too.
pub const HYPERLOGLOG_MAGIC: &[u8] = b"HYLL";

/// The longest string that Redis keeps beside its object header.
const EMBSTR_MAX: usize = 44;
/// Bytes of key and value that Redis 8 keeps beside its object header, which is what `embstr` means; an expiry takes eight of them.
const EMBEDDED_MAX: usize = 41;

/// The encoding that a value gets beside such a key. Here every string lies beside its key; Redis keeps only short ones there, and
/// says `raw` of one that an expiry has once driven out, until the value is replaced.
///
/// The value decides between integer and bytes, and the result is never `Shared` or above: an entry would read the bytes as a pointer.
pub(crate) fn encoding_beside(
    key_length: usize,
    value: StringValue<'_>,
    encoding: Encoding,
    expires: bool,
) -> Encoding {
    let StringValue::Bytes(bytes) = value else { return Encoding::Int };
    let fits = || key_length + bytes.len() + usize::from(expires) * EXPIRY <= EMBEDDED_MAX;
    if encoding == Encoding::Embstr && fits() { Encoding::Embstr } else { Encoding::Raw }
}

impl<'a> StringValue<'a> {
    /// The value a client's bytes are stored as: an integer when they are one in its only spelling.
    #[must_use]
    pub fn from_bytes(bytes: &'a [u8]) -> Self {
        Self::from(bytes)
    }

    /// The encoding that a fresh value gets.
    #[must_use]
    pub fn encoding(&self) -> Encoding {
        match self {
            Self::Int(_) => Encoding::Int,
            Self::Bytes(bytes) if bytes.len() <= EMBSTR_MAX => Encoding::Embstr,
            Self::Bytes(_) => Encoding::Raw,
        }
    }

    /// Calls `with` with the value's text.
    pub fn with_text<R>(&self, with: impl FnOnce(&[u8]) -> R) -> R {
        match self {
            Self::Int(number) => with(itoa::Buffer::new().format(*number).as_bytes()),
            Self::Bytes(bytes) => with(bytes),
        }
    }

    /// The value's text, copied.
    #[must_use]
    pub fn to_vec(&self) -> Vec<u8> {
        self.with_text(<[u8]>::to_vec)
    }

    /// The length of the value's text, in bytes.
    #[must_use]
    pub fn text_length(&self) -> usize {
        match self {
            Self::Int(number) => {
                let digits = number.unsigned_abs().checked_ilog10().map_or(1, |power| power as usize + 1);
                digits + usize::from(*number < 0)
            }
            Self::Bytes(bytes) => bytes.len(),
        }
    }

    pub(crate) fn stored_length(&self) -> usize {
        match self {
            Self::Int(_) => 8,
            Self::Bytes(bytes) => bytes.len(),
        }
    }
}

/// The string of a key, as it is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoredString<'a> {
    /// A string kept as an integer.
    Int(i64),
    /// A string kept as bytes.
    Bytes(&'a [u8]),
    /// A string in the pages of a storage engine. It is too long to be an integer.
    Paged(&'a PagedString),
}

impl<'a> StoredString<'a> {
    /// The value, unless it is in pages.
    #[inline]
    pub fn plain(self) -> Option<StringValue<'a>> {
        match self {
            Self::Int(number) => Some(StringValue::Int(number)),
            Self::Bytes(bytes) => Some(StringValue::Bytes(bytes)),
            Self::Paged(_) => None,
        }
    }

    /// Calls `with` with the value's text.
    pub fn with_text<R>(&self, with: impl FnOnce(&[u8]) -> R) -> R {
        match self {
            Self::Int(number) => with(itoa::Buffer::new().format(*number).as_bytes()),
            Self::Bytes(bytes) => with(bytes),
            Self::Paged(_) => with(&self.to_vec()),
        }
    }

    /// Calls `with` with these bytes of the text, as far as it has them.
    #[inline]
    pub fn with_part<R>(&self, range: Range<usize>, with: impl FnOnce(&[u8]) -> R) -> R {
        let within = |length: usize| range.start.min(length)..range.end.min(length);
        match self {
            Self::Paged(string) => with(&string.part(within(string.text_length()))),
            Self::Int(_) | Self::Bytes(_) => self.with_text(|text| with(&text[within(text.len())])),
        }
    }

    /// Calls `with` for the pieces of a range within the text, each with its offset, until it returns false.
    pub fn each_piece(
        &self,
        range: Range<usize>,
        mut with: impl FnMut(usize, &[u8]) -> bool,
    ) -> Result<(), CommandError> {
        if let Self::Paged(string) = self {
            return string.each_piece(range, &mut with);
        }
        self.with_text(|text| with(range.start, &text[range]));
        Ok(())
    }

    /// The value's text, copied.
    #[must_use]
    pub fn to_vec(&self) -> Vec<u8> {
        match self {
            Self::Int(number) => StringValue::Int(*number).to_vec(),
            Self::Bytes(bytes) => bytes.to_vec(),
            Self::Paged(string) => string.part(0..string.text_length()),
        }
    }

    /// The length of the value's text, in bytes.
    #[must_use]
    #[inline]
    pub fn text_length(&self) -> usize {
        match self {
            Self::Int(number) => StringValue::Int(*number).text_length(),
            Self::Bytes(bytes) => bytes.len(),
            Self::Paged(string) => string.text_length(),
        }
    }
}

/// The string of a key, as it is changed in place.
#[derive(Debug)]
pub enum StringEdit<'a> {
    Bytes(&'a mut [u8]),
    Paged(&'a mut PagedString),
}

impl StringEdit<'_> {
    /// Lets `with` change these bytes, as far as the string has them.
    #[inline]
    pub fn change<R>(&mut self, range: Range<usize>, with: impl FnOnce(&mut [u8]) -> R) -> R {
        let within = |length: usize| range.start.min(length)..range.end.min(length);
        match self {
            Self::Bytes(bytes) => {
                let range = within(bytes.len());
                with(&mut bytes[range])
            }
            Self::Paged(string) => {
                let old = string.part(within(string.text_length()));
                let mut new = old.clone();
                let result = with(&mut new);
                if new != old {
                    string.write(range.start, &new);
                }
                result
            }
        }
    }

    /// Replaces bytes within the string.
    #[inline]
    pub fn write(&mut self, offset: usize, new: &[u8]) {
        match self {
            Self::Bytes(bytes) => bytes[offset..offset + new.len()].copy_from_slice(new),
            Self::Paged(string) => string.write(offset, new),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_canonical_numbers_are_stored_as_integers() {
        assert_eq!(StringValue::from_bytes(b"-12"), StringValue::Int(-12));
        for text in ["012", "+1", "1 ", "", "-0", "9223372036854775808"] {
            assert_eq!(StringValue::from_bytes(text.as_bytes()), StringValue::Bytes(text.as_bytes()));
        }
    }
}
