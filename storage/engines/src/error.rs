//! What can go wrong in an engine, sorted by what the caller does about it.

use crate::batch::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
use crate::kind::EngineKind;
use std::io;

/// The result of a call to an engine.
pub type Result<T> = std::result::Result<T, Error>;

/// A failure of an engine. The texts come from the library or the system. None names the folder; the caller adds it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The disk, a quota, the size limit of a file, or LMDB's map is full.
    #[error("the storage engine has no space left: {0}")]
    DiskFull(String),
    /// A checksum is wrong, a sector is lost, or a file is malformed or missing.
    #[error("the storage engine's data is damaged: {0}")]
    Damaged(String),
    /// The folder belongs to another engine.
    #[error("the folder holds data of the storage engine '{found}', not of '{wanted}'")]
    OtherEngine {
        /// The name in the folder's marker. It may be an engine that this version does not know.
        found: String,
        /// The engine that was to be opened.
        wanted: EngineKind,
    },
    /// Another process has the folder open, or this process still holds the engine or one of its views.
    #[error("the storage engine's folder is in use by another process")]
    Locked,
    /// The engine was left out of this build.
    #[error("this build has no such storage engine: build with `--features {feature}`")]
    NotBuilt {
        /// The cargo feature that adds the engine.
        feature: &'static str,
    },
    /// A key or a value of a batch has a length that is not allowed.
    #[error(
        "a record has a key of {key_bytes} bytes (1 to {KEY_BYTES_MAX} are allowed) \
         and a value of {value_bytes} bytes (at most {VALUE_BYTES_MAX})"
    )]
    BeyondLimits {
        /// The length of the key.
        key_bytes: usize,
        /// The length of the value.
        value_bytes: usize,
    },
    /// Any other failure.
    #[error("the storage engine failed: {0}")]
    Io(String),
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{FileTooLarge, InvalidData, QuotaExceeded, StorageFull, UnexpectedEof};
        if matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge) {
            Self::DiskFull(error.to_string())
        } else if matches!(error.kind(), UnexpectedEof | InvalidData) {
            Self::Damaged(error.to_string())
        } else {
            Self::Io(error.to_string())
        }
    }
}
