//! Why a text, a path or a change is refused.

use simurgh_protocol::CommandError;

/// A refusal, with the text that the client sees. Some have no error code, because Redis's have none.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each text describes its error")]
pub enum JsonError {
    #[error("Couldn't parse as UTF-8 string")]
    NotUtf8,
    #[error("{0}")]
    Text(String),
    #[error("value out of range for {0}")]
    FloatOutOfRange(&'static str),
    #[error("Error occurred on position {position}, expected {expected}")]
    Path { position: usize, expected: &'static str },
    #[error("ERR the path is longer than 64 KiB")]
    PathTooLong,
    #[error("ERR the path is nested too deeply")]
    PathTooDeep,
    #[error("ERR the path needs too much work for a document of this size")]
    TooMuchWork,
    #[error("ERR the path has more than 4194304 matches")]
    TooManyMatches,
    #[error("ERR only JSON.GET, JSON.MGET and JSON.RESP take a path that computes a value")]
    ComputedPath,
    #[error("ERR the regular expression is too large")]
    PatternTooLarge,
    #[error("ERR this write might have another result here than on the server that first ran it")]
    UncertainResult,
    #[error("ERR recursion limit exceeded")]
    DocumentTooDeep,
    #[error("ERR the document would exceed its maximum size (256 MiB, proto-max-bulk-len or maxmemory)")]
    DocumentTooLarge,
    #[error("ERR the reply would be too large for a document of this size")]
    ReplyTooLarge,
    #[error("ERR numeric overflow")]
    IntegerOverflow,
    #[error("ERR result is not a number")]
    NotFinite,
}

impl From<JsonError> for CommandError {
    #[cold]
    fn from(error: JsonError) -> Self {
        Self::Owned(error.to_string())
    }
}
