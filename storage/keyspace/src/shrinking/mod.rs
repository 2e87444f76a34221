//! Learns what the data has in common, and keeps it shrunk. No reply, file or digest depends on the form of a key.
//!
//! | file | decides |
//! | --- | --- |
//! | `kind` | when the keys of one database, type and prefix are sampled, and which table they get |
//! | `lesson` | whether a new table is better than the old one |
//! | `library` | which kinds a node knows, for all its shards |
//! | `part` | when a key shrinks, and which keys stay plain |
//! | `walk` | the steps in the background: keys that are no longer in heavy use, and keys that came before their table |
//!
//! `storage/values/src/shrinking` has the shrunk forms, and `storage/phrases` the codec. With a storage engine nothing shrinks.

mod kind;
mod lesson;
mod library;
mod part;
#[cfg(test)]
mod tests;
mod walk;

pub use lesson::{Learned, Lesson};
pub use library::{Library, LibraryFigures, Loading};
pub(crate) use part::Shrinker;
pub use walk::{ShrinkCursor, ShrinkWork};
