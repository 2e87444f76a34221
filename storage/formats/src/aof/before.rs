//! The conditions that earlier files put on the start of an append-only file.

use super::seal::Sealer;
use super::verdict::{AofEnd, ReplayError};

/// The predecessor of a file of records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PrecedingFile {
    /// No increment: a base does not tell where its log goes on.
    #[default]
    Unknown,
    /// An increment without records. It may be one of ours that the disk has emptied, so only position 0 may follow.
    Empty,
    /// Another server's increment. Any position may follow: we continue at that server's replication offset.
    Foreign,
    /// Increments of ours, which end here.
    At(Sealer),
}

impl PrecedingFile {
    /// Where the log stands, if that is known.
    #[must_use]
    pub fn sealer(self) -> Option<Sealer> {
        match self {
            Self::Unknown | Self::Empty | Self::Foreign => None,
            Self::At(sealer) => Some(sealer),
        }
    }

    /// The next file's predecessor, given how this increment ended. An empty increment changes nothing: if it was ours,
    /// it has lost its start line, and the next file will not continue the previous one.
    #[must_use]
    pub fn then(self, end: &AofEnd) -> Self {
        match (end.sealer, self) {
            (Some(sealer), _) => Self::At(sealer),
            (None, Self::At(sealer)) if end.keep == 0 => Self::At(sealer),
            (None, _) if end.records == 0 => Self::Empty,
            (None, _) => Self::Foreign,
        }
    }

    /// The error, if a file with this start line cannot follow.
    pub(super) fn misplaces(self, start: &Sealer) -> Option<ReplayError> {
        match self {
            Self::Empty if start.position() > 0 => Some(ReplayError::Orphaned { found: start.position() }),
            Self::At(wanted) if wanted != *start => Some(ReplayError::Misplaced {
                found: start.position(),
                found_chain: start.chain(),
                wanted: wanted.position(),
                wanted_chain: wanted.chain(),
            }),
            Self::Unknown | Self::Empty | Self::Foreign | Self::At(_) => None,
        }
    }
}
