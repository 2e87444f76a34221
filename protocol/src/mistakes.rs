//! Mistakes that the simulator plants, to prove that its judges find them. Other builds contain only their names.
//!
//! A mistake is a variant of one of the enums here, and one or more [`planted!`](crate::planted) statements in the
//! server. Search for its name to find them. Each enum belongs to one scenario of the simulator. They live in this crate
//! because the pure crates above it have such mistakes too.

/// Plants a mistake beside the right code. Deleting the statement leaves that code as it should be.
///
/// ```
/// use simurgh_protocol::planted;
///
/// fn next_round(sent: u64) -> Option<u64> {
///     let round = sent + 1;
///     // `let` gives an existing variable a wrong value.
///     planted!(RoundReused, let round = round - 1);
///     // Any other action just runs. Mistakes can share an action, and it can have a condition.
///     planted!(UnconfirmedReads | ReadBeforeCommit if sent == 0, return None);
///     Some(round)
/// }
///
/// assert_eq!(next_round(0), Some(1));
/// ```
///
/// Only the simulator's build compiles the condition and the action. So write the whole path of an item that the right
/// code does not import.
#[cfg(not(madsim))]
#[macro_export]
macro_rules! planted {
    ($($mistake:ident)|+ $(if $condition:expr)?, $($action:tt)+) => {
        $(let _ = $crate::mistakes::by_name::$mistake;)+
    };
}

/// Runs the action if this timeline has one of the mistakes, and the condition holds.
#[cfg(madsim)]
#[macro_export]
macro_rules! planted {
    ($($mistake:ident)|+ $(if $condition:expr)?, let $variable:ident = $wrong:expr) => {
        let is_wrong = ($($crate::mistakes::by_name::$mistake.is_planted())||+) $(&& $condition)?;
        let $variable = if is_wrong { $wrong } else { $variable };
    };
    ($($mistake:ident)|+ $(if $condition:expr)?, $action:expr) => {
        let is_wrong = ($($crate::mistakes::by_name::$mistake.is_planted())||+) $(&& $condition)?;
        if is_wrong {
            $action;
        }
    };
}

/// Declares an enum of mistakes, each with its name on the command line.
macro_rules! plantable_mistakes {
    ($(#[$doc:meta])* $kind:ident { $($(#[$variant_doc:meta])* $variant:ident => $name:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $kind {
            $($(#[$variant_doc])* $variant,)*
        }

        impl $kind {
            /// Each with its name on the command line.
            pub const ALL: &[(Self, &'static str)] = &[$((Self::$variant, $name),)*];

            /// Its name on the command line.
            #[inline]
            #[must_use]
            pub const fn name(self) -> &'static str {
                Self::ALL[self as usize].1
            }

            /// Whether this timeline has the mistake.
            #[cfg(madsim)]
            #[inline]
            #[must_use]
            pub fn is_planted(self) -> bool {
                $crate::mistakes::is_planted(self.name())
            }

            /// Makes it the one mistake of this timeline.
            #[cfg(madsim)]
            pub fn plant(self) {
                $crate::mistakes::plant(self.name());
            }
        }
    };
}

mod engine;
mod group;
mod migration;
mod node;
mod replication;
mod search;

pub use engine::EngineMistake;
pub use group::GroupMistake;
pub use migration::MigrationMistake;
pub use node::NodeMistake;
pub use replication::ReplicationMistake;
pub use search::SearchMistake;

/// The names that `planted!` accepts.
#[doc(hidden)]
pub mod by_name {
    pub use super::{
        EngineMistake::*, GroupMistake::*, MigrationMistake::*, NodeMistake::*, ReplicationMistake::*, SearchMistake::*,
    };

    /// For switching off an assertion that would find these mistakes before a judge can.
    pub struct AnyEngineMistake;

    #[cfg(madsim)]
    impl AnyEngineMistake {
        #[must_use]
        pub fn is_planted(&self) -> bool {
            super::EngineMistake::ALL.iter().any(|(mistake, _)| mistake.is_planted())
        }
    }
}

#[cfg(madsim)]
thread_local! {
    /// The name of this timeline's mistake. Empty without one.
    static PLANTED: std::cell::Cell<&'static str> = const { std::cell::Cell::new("") };
}

/// Whether this timeline's mistake has that name.
#[cfg(madsim)]
#[inline]
fn is_planted(name: &str) -> bool {
    PLANTED.get() == name
}

/// Chooses this timeline's mistake.
#[cfg(madsim)]
fn plant(name: &'static str) {
    PLANTED.set(name);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names<Kind>(all: &[(Kind, &'static str)]) -> Vec<&'static str> {
        all.iter().map(|(_, name)| *name).collect()
    }

    #[test]
    fn no_two_mistakes_share_a_name() {
        let kinds = [
            names(NodeMistake::ALL),
            names(ReplicationMistake::ALL),
            names(GroupMistake::ALL),
            names(MigrationMistake::ALL),
            names(EngineMistake::ALL),
            names(SearchMistake::ALL),
        ];
        let mut seen = std::collections::BTreeSet::new();
        for name in kinds.concat() {
            assert!(seen.insert(name), "{name} would plant two mistakes");
        }
    }

    #[test]
    #[cfg(madsim)]
    fn an_action_needs_one_of_its_mistakes_and_its_condition() {
        let next = |sent: u64| {
            let round = sent + 1;
            planted!(RoundReused, let round = round - 1);
            planted!(NoFence | LostPush if sent == 1 || sent == 3, return None);
            Some(round)
        };
        assert_eq!([1, 2, 3].map(next), [Some(2), Some(3), Some(4)]);
        GroupMistake::RoundReused.plant();
        assert_eq!([1, 2, 3].map(next), [Some(1), Some(2), Some(3)]);
        MigrationMistake::NoFence.plant();
        assert_eq!([1, 2, 3].map(next), [None, Some(3), None]);
    }
}
