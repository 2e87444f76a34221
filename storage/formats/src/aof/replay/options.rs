//! The settings of one replay.

use super::{GROUP_BYTES_MAX, PrecedingFile};
use crate::aof::record::RecordLimits;

/// How a file is to be read.
#[derive(Debug, Clone)]
pub struct ReplayOptions {
    /// The limits on a record's sizes.
    pub limits: RecordLimits,
    /// `aof-load-truncated`: whether a torn tail is cut, or refused.
    pub load_truncated: bool,
    /// Offset in the file of the first byte that is fed: 0, or what an RDB preamble takes.
    pub offset: u64,
    /// The file's predecessor, which a leading start line must continue.
    pub before: PrecedingFile,
    /// Largest group that is held back until its seal is there.
    pub group_bytes_max: usize,
    /// How many of the change stream's last bytes to recover.
    pub backlog_bytes: usize,
    /// Records without a seal are cut, so that what is kept ends at a known place of the change stream.
    pub needs_seal: bool,
}

impl Default for ReplayOptions {
    fn default() -> Self {
        Self {
            limits: RecordLimits::default(),
            load_truncated: true,
            offset: 0,
            before: PrecedingFile::Unknown,
            group_bytes_max: GROUP_BYTES_MAX,
            backlog_bytes: 0,
            needs_seal: false,
        }
    }
}
