//! The trait behind which a new kind of value lives in the keyspace.
//!
//! A type implements [`Extension`] and describes itself with an [`ExtensionType`]. The keyspace then gives it expiry, eviction,
//! memory counts, COPY, DUMP, snapshots in steps and digests. The crates beside this one are families of such types.
//! A family can hold its own handlers too, written against [`FamilyContext`].
#![forbid(unsafe_code)]

mod author;
mod chunk_tree;
mod context;
mod pages;
mod pieces;
mod size_class;
mod stored;

pub use author::Author;
pub use chunk_tree::{ChunkPlace, ChunkSpan, ChunkTree, NewChunk};
pub use context::{ClientLimits, Editor, FamilyContext, Reader};
pub use pages::{Pages, split_up};
pub use pieces::{PieceReader, PieceWriter, tag};
pub use simurgh_protocol::data_types;
pub use size_class::size_class;
pub use stored::{Frozen, LoadError, ValueInput, ValueOutput};

use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::data_types::DataType;
use std::any::Any;
use std::fmt::Debug;

/// A value of a type that the keyspace does not know.
pub trait Extension: Any + Debug + Send + Sync {
    /// The description of its type.
    fn extension_type(&self) -> &'static ExtensionType;

    /// The name that TYPE shows in place of the type's own, if a plug-in has declared one.
    fn declared_type(&self) -> Option<&str> {
        None
    }

    /// The bytes that it has allocated, itself included, in the allocator's [size classes](size_class). O(1).
    fn bytes(&self) -> usize;

    /// The approximate number of allocations that dropping it frees. A large value is freed in the background.
    fn free_effort(&self) -> usize;

    /// Whether its key must be deleted, because the last element is gone.
    fn is_void(&self) -> bool {
        false
    }

    /// Estimates the work of a request on this value, for a row with `effort = "by_value"`. A step takes about 30 ns, and a
    /// request of a millisecond leaves its core. The request may be invalid, or be meant for another type.
    fn request_steps(&self, _command: DataCommand, _args: &Args<'_>) -> usize {
        0
    }

    /// A hash of the contents, for a type whose stored form has parts that may differ between two nodes with the same data.
    fn digest(&self) -> Option<u128> {
        None
    }

    /// The chunks that it keeps in the pages of a storage engine.
    fn chunk_tree(&self) -> Option<&dyn ChunkTree> {
        None
    }

    /// The same, to load or drop pages.
    fn chunk_tree_mut(&mut self) -> Option<&mut dyn ChunkTree> {
        None
    }

    /// The whole value as one run of bytes, if it has such a form at present. The keyspace may then keep it shrunk.
    fn packed(&self) -> Option<(&[u8], Unpacker)> {
        None
    }

    /// Makes an independent copy.
    fn duplicate(&self) -> Box<dyn Extension>;

    /// Captures the present contents, which later changes leave alone. A large value shares its pages, so that this is quick.
    ///
    /// Without [`Extension::digest`], digests are made from the stored form, which must then be the same after a save and a load.
    fn freeze(&self) -> Box<dyn Frozen>;
}

/// Builds a value from its stored form. The input is hostile: a size must be checked against the input before it is allocated.
///
/// The version is one that the type's [`StoredForm`] reads, or 0 for a native type.
pub type Loader = fn(input: &mut dyn ValueInput, version: u16) -> Result<Box<dyn Extension>, LoadError>;

/// Builds a value from the bytes that [`Extension::packed`] has given.
pub type Unpacker = fn(&[u8]) -> Box<dyn Extension>;

/// What all values of one type share.
#[derive(Debug)]
pub struct ExtensionType {
    /// Its name, and what the rest of the server and the tools must know of it.
    pub row: &'static DataType,
    /// The reply of OBJECT ENCODING.
    pub encoding: &'static str,
    /// How an RDB file marks such a value.
    pub form: StoredForm,
    /// Reads what [`Frozen`] wrote.
    pub load: Loader,
}

/// How an RDB file marks a value.
#[derive(Clone, Copy, Debug)]
pub enum StoredForm {
    /// As a Redis module's value, made of [pieces](PieceWriter). The keyspace writes the id before them, and their end.
    Module {
        /// The version of the encoding that is written.
        written: u16,
        /// The lowest version that is read.
        oldest: u16,
        /// The highest version that is read.
        newest: u16,
    },
    /// With a type byte of its own.
    Native {
        /// The type byte.
        rdb_type: u8,
        /// The first RDB version that has this type.
        rdb_version: u16,
        /// Finds the end of a value without building it.
        skip: fn(&mut dyn ValueInput) -> Result<(), LoadError>,
    },
}

impl StoredForm {
    /// A module's value that is written and read in one version.
    pub const fn module(version: u16) -> Self {
        Self::Module { written: version, oldest: version, newest: version }
    }

    /// The version with which a [`Loader`] reads what this server has written.
    pub const fn written_version(self) -> u16 {
        match self {
            Self::Module { written, .. } => written,
            Self::Native { .. } => 0,
        }
    }
}
