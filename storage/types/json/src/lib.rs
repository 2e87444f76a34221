//! JSON documents, their paths and the `JSON.*` commands, in Redis's stored form.
//!
//! **The server does not offer this family until it has search**, because client libraries assume search once JSON.SET exists. So the
//! commands have no rows yet, and no other crate depends on this one. The files in `cases/` then move to `tests/cases`.
//!
//! ```text
//!  commands ─┬─ path     parses a path, and finds its matches within a limit of work
//!            ├─ editor   changes a document at all matches or at none
//!            └─ text ─── value   packed bytes; above 4 KiB, a tree of shared parts
//! ```
//!
//! # Differences from RedisJSON 2.8.3
//!
//! The cases are recorded from that version. As in Redis 8:
//!
//! * JSON.SET has FPHA, and paths have the operators, functions and projections of 8.10. A name with `~` needs quotes.
//! * JSON.DEL removes the key with the last item of the root.
//! * Arithmetic on two integers is refused if the result is no integer of 64 bits.
//! * JSON.SET answers `ERR index out of bounds` and `ERR wrong static path`. With NX, any path that has a match gives a null.
//! * JSON.MSET fails as a whole if one path cannot be set.
//!
//! In place of that version's faults:
//!
//! * A command that fails changes nothing, and a JSON.ARRPOP that finds no element sends no event.
//! * A write reaches exactly the matches that a read would answer. Inner matches change before outer ones.
//! * Each part of JSON.MSET sees the parts before it.
//! * A float keeps its last digit. Members keep their order after a deletion, and several paths of JSON.GET keep theirs.
//! * An index before the first element matches nothing, `..[?()]` matches a scalar once, and `=~` takes a literal on its left.
//! * Extra arguments, text after a value, and a malformed value, index or path are always refused. So is the undocumented FORMAT.
//!
//! Where older pages of Redis's manual contradict that version, the version counts. So the default path is `.` in RESP3 too, a write
//! with a legacy path changes every match, and the replies to legacy paths have the recorded shapes.
//!
//! Of our own:
//!
//! * Paths take the syntax of RFC 9535 too. As in Redis, a filter on a scalar tests that scalar, and two missing values are unequal.
//! * Regular expressions know classes and letter case only in ASCII. `\p{L}` and the like are refused.
//! * The texts of syntax errors in paths and of JSON.DEBUG HELP differ, and JSON.DEBUG MEMORY counts our bytes.
//! * No change nests a document more than 127 deep, or lets it grow beyond `proto-max-bulk-len` or `maxmemory`. A path has at most
//!   64 KiB. Its work and its reply are limited in proportion to the document.

pub mod commands;
mod document;
mod editor;
mod error;
mod merge;
mod number;
mod path;
mod precision;
mod stored;
mod text;
mod value;

pub use document::Json;
pub use error::JsonError;
pub use number::Number;
pub use path::Path;
pub use stored::JSON;
pub use value::{Container, Items, Value};

use simurgh_extension::ExtensionType;

/// The types of this family.
pub static TYPES: &[&ExtensionType] = &[&JSON];
