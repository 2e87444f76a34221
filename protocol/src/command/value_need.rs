//! How much of its keys a command needs in memory: the `needs` of its row.

use crate::resp::Args;

/// What a storage engine loads before the handler runs.
///
/// A value that is not in pages is loaded whole for every need from `Value` on. `storage/commands/src/pages` finds the pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueNeed {
    /// The command deletes or replaces its keys. It gets their heads, and also runs if those are damaged.
    Nothing,
    /// Only type and expiry. The command may also delete a key, replace it, or rename it within its database.
    Head,
    /// `Nothing`, unless an option of SET needs the head or the old value.
    ValueByOption,
    /// The value, but no page. A collection in pages knows its length, and a stream its groups.
    Value,
    /// The pages of the fields, members or ids that the request names.
    NamedElements,
    /// The pages at an end, as far as the command adds or takes elements.
    Ends,
    /// The pages between two indexes, scores or ids.
    Range,
    /// The pages up to the element that the command searches for. Such a change stays out of the journal of a large value,
    /// because every load would repeat the search.
    Search,
    /// The pages of the elements that the command draws at random.
    Draws,
    /// The pages of one step of a scan.
    Cursor,
    /// The front of a string, as far as a number can reach.
    Number,
    /// All pages of the keys that the command reads.
    AllPages,
    /// The same, but no page of a key beyond memory. The handler reads those by itself, and keeps only its result.
    OnePass,
    /// As `OnePass`. If the smallest key has few members, the pages that could have them are loaded.
    Intersection,
    /// The same with the members of the first key.
    Difference,
}

fn has_option(args: &Args<'_>, options: &[&str]) -> bool {
    (3..args.len()).any(|at| options.iter().any(|option| args.is(at, option)))
}

impl ValueNeed {
    /// Whether the heads of its keys are enough for this request.
    #[must_use]
    #[inline]
    pub fn is_head_enough(self, args: &Args<'_>) -> bool {
        matches!(self, Self::Nothing | Self::Head)
            || (self == Self::ValueByOption && !has_option(args, &["GET", "IFEQ", "IFNE", "IFDEQ", "IFDNE"]))
    }

    /// Whether the handler of this request can do without the pages of a key beyond memory.
    #[must_use]
    pub fn is_one_pass(self, args: &Args<'_>) -> bool {
        matches!(self, Self::OnePass | Self::Intersection | Self::Difference)
            || (self == Self::ValueByOption && !has_option(args, &["GET"]))
    }

    /// Whether this request does the same to its keys whatever they hold.
    #[must_use]
    pub fn is_blind(self, args: &Args<'_>) -> bool {
        self == Self::Nothing
            || (self == Self::ValueByOption && self.is_head_enough(args) && !has_option(args, &["NX", "XX", "KEEPTTL"]))
    }
}
