//! Reading a request's words.

use simurgh_protocol::number::parse_u64;

use crate::error::{Error, Result, invalid};
use crate::value::Text;

pub(super) const MISSING: &str = "Expected an argument, but none provided";
pub(super) const MALFORMED: &str = "Could not convert argument to expected type";

/// The most columns of a row, and so the most words that one clause can need, with their aliases.
pub(super) const COLUMNS_MAX: usize = 4096;
const LIST_MAX: usize = 3 * COLUMNS_MAX;

/// The words that are not yet read.
pub(super) struct Words<'a>(pub(super) &'a [&'a [u8]]);

impl<'a> Words<'a> {
    pub(super) fn take(&mut self) -> Option<&'a [u8]> {
        self.0.split_off_first().copied()
    }

    /// Takes the next word if it is `keyword`.
    pub(super) fn skip(&mut self, keyword: &str) -> bool {
        self.0.first().is_some_and(|word| word.eq_ignore_ascii_case(keyword.as_bytes())) && self.take().is_some()
    }

    pub(super) fn argument(&mut self, clause: &str) -> Result<&'a [u8]> {
        self.take().ok_or_else(|| bad_arguments(clause, MISSING))
    }

    pub(super) fn count(&mut self, clause: &str) -> Result<usize> {
        parse_count(self.argument(clause)?).ok_or_else(|| bad_arguments(clause, MALFORMED))
    }

    /// A count, and that many words.
    pub(super) fn list(&mut self, clause: &str) -> Result<Self> {
        let count = self.count(clause)?;
        let list = self.0.split_off(..count).ok_or_else(|| bad_arguments(clause, MISSING))?;
        if count > LIST_MAX {
            return Err(invalid!("Bad arguments for {clause}: More than {LIST_MAX} arguments"));
        }
        Ok(Self(list))
    }
}

pub(super) fn parse_count(word: &[u8]) -> Option<usize> {
    parse_u64(word)?.try_into().ok()
}

pub(super) fn bad_arguments(clause: &str, reason: &str) -> Error {
    invalid!("Bad arguments for {clause}: {reason}")
}

/// A property's name, whose `@` is optional.
pub(super) fn property_name(word: &[u8]) -> Text {
    word.strip_prefix(b"@").unwrap_or(word).into()
}
