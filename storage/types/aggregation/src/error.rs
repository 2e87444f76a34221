//! Why an expression or a pipeline is refused or stops.

use std::borrow::Cow;

/// The most bytes of a client's word that an error repeats.
const QUOTE_MAX: usize = 128;

/// Why an expression or a pipeline is refused or stops. The text is the whole error line, which has no code in Redis.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request is wrong, or does not fit a row's values.
    #[error("{0}")]
    Invalid(String),
    /// The rows and groups need more than this many bytes.
    #[error("The aggregation needs more than its limit of {0} bytes of memory")]
    Memory(usize),
    /// The caller's counter of work has returned false.
    #[error("Timeout limit was reached")]
    Stopped,
}

/// A result with this crate's error.
pub type Result<T> = std::result::Result<T, Error>;

/// An [`Error::Invalid`] with a formatted text.
macro_rules! invalid {
    ($($text:tt)*) => { $crate::error::Error::Invalid(format!($($text)*)) };
}
pub(crate) use invalid;

/// For a part of another pipeline, or a damaged one.
pub(crate) fn misfit() -> Error {
    invalid!("A part of the answer does not fit the request")
}

/// The start of a client's word, for an error's text.
pub(crate) fn quote(word: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(&word[..word.len().min(QUOTE_MAX)])
}
