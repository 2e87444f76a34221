//! Dictionaries for completing a text, with the `FT.SUG*` commands, in Redis's stored form.
//!
//! A dictionary is a B-tree of shared nodes, ordered by the case-folded text. Each node knows its best score and the lengths of its
//! texts, so a search opens only the nodes that can hold one of the best completions.
//!
//! `docs/applications/search.md` lists the differences from Redis.
#![forbid(unsafe_code)]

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
