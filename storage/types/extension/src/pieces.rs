//! The pieces of a module's value. Each has a tag, so a reader can skip a value without knowing its type.

use crate::Pages;
use crate::stored::{LoadError, ValueInput, ValueOutput};
use std::borrow::Cow;

/// The number before each piece.
pub mod tag {
    /// No more pieces follow.
    pub const END: u64 = 0;
    /// A signed number, stored as a length.
    pub const SIGNED: u64 = 1;
    /// A length.
    pub const UNSIGNED: u64 = 2;
    /// Four bytes.
    pub const FLOAT: u64 = 3;
    /// Eight bytes.
    pub const DOUBLE: u64 = 4;
    /// An RDB string.
    pub const STRING: u64 = 5;
}

/// Writes pieces.
pub struct PieceWriter<'a>(pub &'a mut dyn ValueOutput);

impl PieceWriter<'_> {
    /// Writes an unsigned number. Redis gives signed numbers this tag too.
    pub fn unsigned(&mut self, number: u64) {
        self.0.length(tag::UNSIGNED);
        self.0.length(number);
    }

    /// Writes a double.
    pub fn double(&mut self, number: f64) {
        self.0.length(tag::DOUBLE);
        self.0.raw(&number.to_le_bytes());
    }

    /// Writes a whole string.
    pub fn string(&mut self, bytes: &[u8]) {
        self.0.length(tag::STRING);
        self.0.string(bytes);
    }

    /// Begins a string of `length` bytes, which must follow by [`ValueOutput::raw`].
    pub fn begin_string(&mut self, length: usize) {
        self.0.length(tag::STRING);
        self.0.length(length as u64);
    }
}

/// Reads pieces. A piece with another tag than the expected one is [`LoadError::Invalid`].
pub struct PieceReader<'a>(pub &'a mut dyn ValueInput);

impl PieceReader<'_> {
    /// Reads an unsigned number.
    pub fn unsigned(&mut self) -> Result<u64, LoadError> {
        self.expect(tag::UNSIGNED)?;
        self.0.length()
    }

    /// Reads a double.
    pub fn double(&mut self) -> Result<f64, LoadError> {
        self.expect(tag::DOUBLE)?;
        let bytes = self.0.raw(8)?.try_into().map_err(|_| LoadError::Invalid)?;
        Ok(f64::from_le_bytes(bytes))
    }

    /// Reads a string that may be huge, without holding it twice.
    pub fn pages(&mut self) -> Result<Pages, LoadError> {
        self.expect(tag::STRING)?;
        Pages::load(self.0)
    }

    /// Reads a string.
    pub fn string(&mut self) -> Result<Cow<'_, [u8]>, LoadError> {
        self.expect(tag::STRING)?;
        self.0.string()
    }

    fn expect(&mut self, tag: u64) -> Result<(), LoadError> {
        if self.0.length()? == tag { Ok(()) } else { Err(LoadError::Invalid) }
    }
}
