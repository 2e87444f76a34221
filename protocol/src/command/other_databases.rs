//! The databases that a command reaches besides the selected one: the `other_databases` of its row.

use crate::resp::Args;

/// What a command does with other databases. Permissions, cluster mode, storage engines and writable replicas follow it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtherDatabases {
    /// It reaches no other database.
    None,
    /// It selects the database in argument 1.
    Selects,
    /// It exchanges the databases in arguments 1 and 2.
    Swaps,
    /// It moves the key in argument 1 to the database in argument 2.
    MovesTo,
    /// It writes the key in argument 2 to the database after the option `DB`, if the request has that option.
    CopiesTo,
    /// It reads or changes the keys of every database.
    All,
}

impl OtherDatabases {
    /// The positions of the words that name a database.
    pub fn words(self, args: &Args<'_>) -> impl DoubleEndedIterator<Item = usize> {
        let candidates = match self {
            Self::None | Self::All => 0..0,
            Self::Selects => 1..2,
            Self::Swaps => 1..3,
            Self::MovesTo => 2..3,
            Self::CopiesTo => 4..args.len(),
        };
        candidates.filter(move |at| self != Self::CopiesTo || args.is(at - 1, "DB"))
    }

    /// The position of the key that the command writes in another database.
    #[must_use]
    #[inline]
    pub fn written_key(self) -> Option<usize> {
        match self {
            Self::MovesTo => Some(1),
            Self::CopiesTo => Some(2),
            Self::None | Self::Selects | Self::Swaps | Self::All => None,
        }
    }
}
