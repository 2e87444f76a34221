//! JSON documents, their paths and the `JSON.*` commands, in Redis's stored form.
//!
//! `docs/applications/json.md` lists the limits, and the differences from Redis.
//!
//! ```text
//!  commands ─┬─ path     parses a path, and finds its matches within a limit of work
//!            ├─ editor   changes a document at all matches or at none
//!            └─ text ─── value   packed bytes; above 4 KiB, a tree of shared parts
//! ```
#![forbid(unsafe_code)]

pub mod commands;
mod document;
mod editor;
mod effort;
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
pub use precision::shortened_forms;
pub use stored::JSON;
pub use value::{Container, Items, Value};

use simurgh_extension::ExtensionType;

/// The types of this family.
pub static TYPES: &[&ExtensionType] = &[&JSON];
