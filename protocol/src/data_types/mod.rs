//! What the server and its tools must know of each data type. `rows.rs` has a row for each, and no field has a default.

mod rows;

pub use rows::*;

use crate::command::CommandSpec;

/// The facts about one type of value.
#[derive(Debug)]
pub struct DataType {
    /// The reply of TYPE. A type that is stored as a module's value has nine letters.
    pub name: &'static str,
    /// The module in which Redis has it.
    pub module: Option<&'static Module>,
    /// The `group`s of its commands in `protocol/commands`.
    pub command_groups: &'static [&'static str],
    /// What stands before the dot in the names of its commands. Plug-ins may not use it.
    pub command_prefix: Option<&'static str>,
    /// How `simurgh follow` compares the contents of a value on two servers. An empty list stops the build.
    pub comparison: &'static [Comparison],
    /// The command whose names and values the console shows, if it has no view for the type.
    pub summary_command: Option<&'static str>,
}

impl DataType {
    /// The type with this reply of TYPE.
    #[must_use]
    pub fn named(name: &[u8]) -> Option<&'static Self> {
        ALL.iter().copied().find(|row| row.name.as_bytes() == name)
    }

    /// The type that a command belongs to. A command for any key, such as DEL, has none.
    #[must_use]
    pub fn of_command(spec: &CommandSpec) -> Option<&'static Self> {
        ALL.iter().copied().find(|row| row.command_groups.contains(&spec.docs.group))
    }
}

/// A module of Redis whose commands are built in. Clients look for its name before they use them.
#[derive(Debug)]
pub struct Module {
    /// As MODULE LIST gives it.
    pub name: &'static str,
    /// The version whose replies we give: 20802 is 2.8.2.
    pub version: i64,
}

const _: () = {
    let mut rest = ALL;
    while let [row, later @ ..] = rest {
        assert!(!row.comparison.is_empty(), "each type needs a comparison of its contents");
        rest = later;
    }
};

/// How to read a value in a form that is equal on every server. The key is inserted after the first word of a request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Comparison {
    /// As a whole: by the digest of the value that DUMP gives, unless the value is large.
    Stored,
    /// By some fields of a reply that is a map, or a list of maps.
    Fields {
        /// The words before the key.
        command: &'static str,
        /// The fields that do not depend on the server.
        names: &'static [&'static str],
    },
    /// By the numbers in some replies.
    Numbers {
        /// The requests.
        reads: &'static [&'static str],
        /// By which part of the largest number they may differ.
        tolerance: f64,
    },
    /// By elements that the source picks.
    Picked {
        /// Asks for the names of elements.
        pick: &'static str,
        /// Ask about one element, whose name follows the key.
        reads: &'static [&'static str],
    },
    /// As a JSON document.
    Document,
    /// By the replies to two requests.
    Replies {
        /// Asks for the size.
        measure: &'static str,
        /// Asks for the first elements.
        read: &'static str,
        /// The form of the reply to `read`.
        elements: Elements,
    },
}

/// How the elements of equal values may differ between two servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Elements {
    /// They do not differ.
    Ordered,
    /// Every second element is a score, which may have other digits.
    Scored,
    /// Rows of this many elements come in any order.
    Unordered(usize),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::top_level;

    #[test]
    fn each_named_group_has_commands() {
        for group in ALL.iter().flat_map(|row| row.command_groups) {
            assert!(top_level().iter().any(|spec| spec.docs.group == *group), "{group}");
        }
    }
}
