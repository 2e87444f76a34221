//! The outcomes of reading an append-only file: valid, truncated or refused. `replay.rs` states the rules.

use super::record::RecordFault;
use super::seal::Sealer;

/// The kind of damage at an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DamageReason {
    /// The file ends within a record, a line or a transaction.
    #[error("the file ends within a record or transaction")]
    EndsEarly,
    /// The bytes are not a record.
    #[error("bad file format: {0}")]
    Format(RecordFault),
    /// An annotation that does not end.
    #[error("bad file format: an unterminated annotation")]
    LongLine,
    /// A start or seal line that does not fit its own check.
    #[error("a damaged seal")]
    DamagedLine,
    /// A group that does not fit its seal.
    #[error("the records from here on do not match their checksum")]
    Sum,
    /// A seal within a record, where a damaged length reached over it.
    #[error("a record from here on overlaps a seal")]
    SwallowedSeal,
    /// Room that was laid out for the log, and something behind it.
    #[error("the data written here never reached the disk")]
    Hole,
    /// A seal without a start.
    #[error("a seal, but no start line before it")]
    NoStart,
    /// A start line amid a group, or one that does not continue the preceding bytes.
    #[error("a start line that does not continue the preceding records")]
    StartMismatch,
    /// An annotation that is not ours, where our seal is to be expected.
    #[error("an unknown annotation where a seal should be")]
    UnknownAnnotation,
    /// A start or seal line between MULTI and EXEC.
    #[error("a seal within a transaction")]
    SealInTransaction,
    /// MULTI between MULTI and EXEC.
    #[error("MULTI within a transaction")]
    NestedMulti,
    /// EXEC without MULTI.
    #[error("EXEC without MULTI")]
    ExecWithoutMulti,
    /// SELECT of something that is not a database's number.
    #[error("SELECT of an invalid database")]
    Select,
}

/// Why a log is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// Damage that a torn write does not explain.
    #[error(
        "damaged append-only file at byte {offset}: {reason}. Its first {keep} bytes are good, and data may follow the \
         damage. Restore the file from a backup, or examine it with `simurgh check-aof`"
    )]
    Damaged {
        /// Where.
        offset: u64,
        /// The kind of damage.
        reason: DamageReason,
        /// The length of the valid prefix.
        keep: u64,
    },
    /// A torn tail, with `aof-load-truncated no`.
    #[error(
        "unexpected end of the append-only file at byte {offset}: {reason}. Make a backup of the file, then set \
         aof-load-truncated to yes, or cut it to its first {keep} bytes with `simurgh check-aof --fix <file>`"
    )]
    Truncated {
        /// Where.
        offset: u64,
        /// The kind of damage.
        reason: DamageReason,
        /// The length of the valid prefix.
        keep: u64,
    },
    /// A file that does not follow the one before it.
    #[error(
        "the file begins at position {found} with chain {found_chain:016x}, but the files before it end at {wanted} with \
         {wanted_chain:016x}: a file is missing, swapped or from another server. Restore the whole folder from one backup"
    )]
    Misplaced {
        /// Position in its start line.
        found: u64,
        /// Chain in its start line.
        found_chain: u64,
        /// Position at the end of the files before.
        wanted: u64,
        /// Chain at the end of the files before.
        wanted_chain: u64,
    },
    /// A file that goes on from somewhere, behind an empty one.
    #[error(
        "the file begins at position {found}, but the increment before it is empty: its records are lost. Restore it from \
         a backup; if it never had any, remove it and run `simurgh rebuild-manifest` on the folder"
    )]
    Orphaned {
        /// Position in its start line.
        found: u64,
    },
}

impl ReplayError {
    /// The length at which `check-aof --fix` cuts the file, if cutting helps.
    pub fn keep(&self) -> Option<u64> {
        match *self {
            Self::Damaged { keep, .. } | Self::Truncated { keep, .. } => Some(keep),
            Self::Misplaced { .. } | Self::Orphaned { .. } => None,
        }
    }
}

/// The tail that was cut from a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TruncatedTail {
    /// Where the damage was noticed.
    pub offset: u64,
    /// Why it was cut.
    pub reason: DamageReason,
    /// Bytes from `keep` to the end of the file.
    pub dropped: u64,
}

/// The result of reading a file to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AofEnd {
    /// The file's good bytes: it must be cut to this length before anything is appended.
    pub keep: u64,
    /// The length covered by valid seals; 0 without any.
    pub sealed: u64,
    /// The length that the file's seals declare synced, or `keep` if none does. Later bytes may be only in the page
    /// cache, and marked clean after a failed sync, so they must be rewritten and synced.
    pub synced: u64,
    /// The last seal says so of everything before it: what follows `synced` is that seal.
    pub vouched: bool,
    /// The truncated tail, if any.
    pub cut: Option<TruncatedTail>,
    /// Where the log stands after the good bytes; none if the file has no start line (another server's, or empty).
    pub sealer: Option<Sealer>,
    /// Records that count, those of transactions included, without SELECT, MULTI and EXEC.
    pub records: u64,
    /// Seals that fit.
    pub seals: u64,
    /// Whether a timestamp annotation was read.
    pub has_timestamps: bool,
}
