//! The reasons for which an RDB file is refused.

use crate::rdb::missing::MissingKey;
use simurgh_values::codec::cursor::RdbFault;

/// Why a file is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// Neither REDIS nor VALKEY and a number.
    #[error("not an RDB file: it begins with neither REDIS nor VALKEY and a version")]
    Signature,
    /// Compressed as a whole, by this program.
    #[error("the file is compressed with {0}: unpack it first")]
    Compressed(&'static str),
    /// Written by a newer server.
    #[error("can't handle RDB format version {0}")]
    Version(u16),
    /// A value of a type that is not built yet.
    #[error("this file holds an unsupported type at byte {offset}: {name}")]
    Unsupported {
        /// Its name.
        name: &'static str,
        /// Where.
        offset: u64,
    },
    /// A key of a type that this server does not have.
    #[error("at byte {offset}, {key}")]
    Missing {
        /// The key and its type.
        key: MissingKey,
        /// Where.
        offset: u64,
    },
    /// An entry that no known server writes.
    #[error("unknown RDB entry {code} at byte {offset}")]
    Unknown {
        /// Its first byte.
        code: u8,
        /// Where.
        offset: u64,
    },
    /// An entry that cannot be read.
    #[error("damaged RDB file at byte {offset}: {fault}")]
    Damaged {
        /// Where the entry begins.
        offset: u64,
        /// What is wrong.
        fault: RdbFault,
    },
    /// The sum of the file does not fit.
    #[error("wrong RDB checksum: expected {expected:016x}, found {found:016x}")]
    Checksum {
        /// The computed checksum.
        expected: u64,
        /// The checksum in the file.
        found: u64,
    },
    /// The file ends before its end marker.
    #[error("unexpected end of the RDB file within the entry at byte {0}")]
    Truncated(u64),
}

impl ReadError {
    /// Whether a value is a collection without elements. Old versions of Redis wrote those; the key is skipped.
    pub fn is_empty_value(&self) -> bool {
        matches!(self, Self::Damaged { fault: RdbFault::Empty, .. })
    }
}
