//! Dictionaries for completing a text, with the `FT.SUG*` commands, in Redis's stored form.
//!
//! A dictionary is a B-tree of shared nodes, ordered by the case-folded text. Each node knows its best score and the lengths of its
//! texts, so a search opens only the nodes that can hold one of the best completions.
//!
//! # Differences from RediSearch 2.10.5
//!
//! * Equal scores are ordered by the case-folded text, then by its bytes. The stored form lists the entries in that order.
//! * FUZZY finds every text that begins within one edit of the prefix. That version misses some, such as `dcx` for `cd`, and gives
//!   the score of an equal text to some that only begin like the prefix.
//! * A text comes back as it was given, also with a zero byte, a character above U+FFFF or invalid UTF-8.
//! * An entry with the score `-inf` is listed and saved. An INCR whose sum is NaN is refused, and a stored NaN is read as `-inf`.
//! * The undocumented option TRIM is refused.

pub mod commands;
mod completion;
mod dictionary;
mod entry;
mod pattern;
mod stored;
#[cfg(test)]
mod tests;
mod tree;

pub use dictionary::Dictionary;
pub use stored::SUGGESTIONS;

use simurgh_extension::ExtensionType;

/// The types of this family.
pub static TYPES: &[&ExtensionType] = &[&SUGGESTIONS];
