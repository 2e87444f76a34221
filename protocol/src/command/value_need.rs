//! How much of its keys a command needs in memory: the `needs` of its row.

use crate::resp::Args;

/// What a storage engine loads before the handler runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueNeed {
    /// Only type and expiry. The command may also delete a key, replace it, or rename it within its database.
    Head,
    /// The whole value.
    Value,
    /// The head, unless an option of SET returns or compares the old value.
    ValueByOption,
    /// The whole value, which the command searches for the place of its change. Such a change stays out of the journal of a
    /// large value, because every load would repeat the search.
    ValueToSearch,
}

impl ValueNeed {
    /// Whether the heads of its keys are enough for this request.
    #[must_use]
    #[inline]
    pub fn is_head_enough(self, args: &Args<'_>) -> bool {
        let uses_value = |at| ["GET", "IFEQ", "IFNE", "IFDEQ", "IFDNE"].iter().any(|option| args.is(at, option));
        match self {
            Self::Head => true,
            Self::Value | Self::ValueToSearch => false,
            Self::ValueByOption => !(3..args.len()).any(uses_value),
        }
    }
}
