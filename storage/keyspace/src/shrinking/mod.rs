//! Learns what the data has in common, and keeps it shrunk. No reply, file or digest depends on the form of a key.
//!
//! | file | decides |
//! | --- | --- |
//! | `kind` | when the keys of one database, type and prefix are sampled, and which table they get |
//! | `lesson` | whether a new table is better than the old one |
//! | `desk` | who learns a lesson, and how many samples there may be |
//! | `library` | which kinds a node knows, for all its shards |
//! | `part` | when a key shrinks, and which keys stay plain |
//! | `recent_uses` | whether a key is used again and again |
//! | `refit` | which tables all loaded data would have got, whatever its order |
//! | `walk` | the steps in the background: keys that are no longer in heavy use, and keys that came before their table |
//!
//! `storage/values/src/shrinking` has the shrunk forms, and `storage/phrases` the codec. With a storage engine nothing shrinks.

mod desk;
mod kind;
mod lesson;
mod library;
mod part;
mod recent_uses;
mod refit;
#[cfg(test)]
mod tests;
mod walk;

pub use lesson::{Learned, Lesson};
pub use library::{Library, LibraryFigures, Loading};
pub(crate) use part::Shrinker;
pub(crate) use walk::LoadWalk;
pub use walk::{ShrinkCursor, ShrinkWork, Visit};

use std::sync::{Mutex, MutexGuard, PoisonError};

/// A panic stops the node, and until then no state here can make a reply wrong.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
