//! A bounds-checked reader of a byte slice.

/// Why a value could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RdbFault {
    /// The bytes end within it.
    #[error("the data ends too early")]
    Short,
    /// A length of a kind that does not exist, or a number where an encoding must be.
    #[error("invalid length encoding")]
    Length,
    /// A string encoding that does not exist.
    #[error("unknown string encoding")]
    StringEncoding,
    /// Longer than the limit.
    #[error("a string longer than the limit")]
    TooLong,
    /// Compressed data that does not unpack to what it claims.
    #[error("invalid LZF compressed string")]
    Lzf,
    /// A packed block, a node or a group that no server writes.
    #[error("malformed packed data")]
    Packed,
    /// A score that is no number.
    #[error("a score that is not a number")]
    Score,
    /// An element, field or name that stands twice.
    #[error("a duplicate element")]
    Repeated,
    /// A piece of a module's data that is of no known kind.
    #[error("malformed module data")]
    Module,
    /// A value whose parts do not fit together.
    #[error("a value that contradicts itself")]
    Inconsistent,
    /// A collection without elements.
    #[error("a collection without elements")]
    Empty,
}

/// Bytes and how far they were read.
#[derive(Debug, Clone)]
pub struct Cursor<'a> {
    rest: &'a [u8],
    /// What follows `rest`.
    second: &'a [u8],
    length: usize,
    /// The bytes that compression has saved in the strings that were skipped.
    pub saved_bytes: usize,
}

impl<'a> Cursor<'a> {
    /// At the front of `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self::of_two(bytes, &[])
    }

    /// Reads two slices as one. No length, number or string may begin in `first` and end in `second`.
    pub fn of_two(first: &'a [u8], second: &'a [u8]) -> Self {
        Self { rest: first, second, length: first.len() + second.len(), saved_bytes: 0 }
    }

    /// Bytes read so far.
    pub fn consumed(&self) -> usize {
        self.length - self.remaining()
    }

    /// How many bytes are left.
    pub fn remaining(&self) -> usize {
        self.rest.len() + self.second.len()
    }

    /// The next `count` bytes.
    #[inline]
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], RdbFault> {
        let Some((taken, rest)) = self.rest.split_at_checked(count) else { return self.take_from_second(count) };
        self.rest = rest;
        Ok(taken)
    }

    #[cold]
    fn take_from_second(&mut self, count: usize) -> Result<&'a [u8], RdbFault> {
        let (taken, rest) =
            self.second.split_at_checked(count).filter(|_| self.rest.is_empty()).ok_or(RdbFault::Short)?;
        (self.rest, self.second) = (rest, &[]);
        Ok(taken)
    }

    /// The next `N` bytes as an array.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], RdbFault> {
        self.take(N)?.first_chunk().copied().ok_or(RdbFault::Short)
    }

    /// The next byte.
    pub fn byte(&mut self) -> Result<u8, RdbFault> {
        Ok(u8::from_le_bytes(self.array()?))
    }
}
