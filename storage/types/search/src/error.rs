//! Why a request fails.

use simurgh_protocol::Reply;

/// The most bytes of a client's word that an error repeats.
const SHOWN_MAX: usize = 200;

/// A failed request. Its text is the error reply, which has no code, as in Redis.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SearchError {
    /// The [budget's](crate::Budget) function has said no. The same request may succeed with a larger budget.
    #[error("Timeout limit was reached")]
    Interrupted,
    /// Any other reason.
    #[error("{0}")]
    Refused(String),
}

impl SearchError {
    /// Writes the error reply.
    pub fn reply(&self, reply: &mut Reply) {
        reply.error(self);
    }
}

impl From<simurgh_aggregation::Error> for SearchError {
    fn from(error: simurgh_aggregation::Error) -> Self {
        if error == simurgh_aggregation::Error::Stopped { Self::Interrupted } else { Self::Refused(error.to_string()) }
    }
}

pub(crate) type Result<T, E = SearchError> = std::result::Result<T, E>;

/// Makes a [`SearchError::Refused`] from the arguments of `format!`.
macro_rules! refusal {
    ($($arguments:tt)*) => { $crate::error::SearchError::Refused(format!($($arguments)*)) };
}

/// Returns a [`refusal!`].
macro_rules! refuse {
    ($($arguments:tt)*) => { return Err($crate::error::refusal!($($arguments)*)) };
}

pub(crate) use {refusal, refuse};

/// A client's word as it appears in an error.
pub(crate) fn shown(word: &[u8]) -> String {
    String::from_utf8_lossy(&word[..word.len().min(SHOWN_MAX)]).replace(['\r', '\n'], " ")
}
