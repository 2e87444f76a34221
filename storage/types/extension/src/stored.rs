//! The stored form of a value: RDB's lengths, strings and plain bytes, without a file around them.

use std::borrow::Cow;

/// Why a stored value cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadError {
    /// The input ends early or is badly encoded. The [`ValueInput`] that returned this knows the details.
    Input,
    /// The value contradicts itself, for example a size that differs from the data.
    Invalid,
}

/// The bytes of a stored value.
pub trait ValueInput {
    /// Reads a number in RDB's length encoding.
    fn length(&mut self) -> Result<u64, LoadError>;
    /// Reads an RDB string, which may be compressed.
    fn string(&mut self) -> Result<Cow<'_, [u8]>, LoadError>;
    /// If the next string is not compressed, reads its length. Its bytes then follow by [`ValueInput::raw`].
    fn begin_plain_string(&mut self) -> Result<Option<usize>, LoadError> {
        Ok(None)
    }
    /// Passes an RDB string without unpacking it.
    fn skip_string(&mut self) -> Result<(), LoadError>;
    /// Reads `count` plain bytes.
    fn raw(&mut self, count: usize) -> Result<&[u8], LoadError>;
    /// The number of unread bytes. It bounds the elements that a loader can find. While a value is skipped, more bytes may yet come.
    fn remaining(&self) -> usize;
}

/// Where a value is written.
pub trait ValueOutput {
    /// Writes a number in RDB's length encoding.
    fn length(&mut self, number: u64);
    /// Writes an RDB string, compressed if the file is. A long string can be written in steps instead: its length, then plain bytes.
    fn string(&mut self, bytes: &[u8]);
    /// Writes plain bytes.
    fn raw(&mut self, bytes: &[u8]);
}

/// The contents of a value at one moment, to be written in steps.
pub trait Frozen: Send + Sync {
    /// Writes the next part, of about 64 KiB at most. Returns true once everything is written.
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool;
}
