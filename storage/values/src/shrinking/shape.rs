//! The types whose values can be one run of bytes, and how such a value is built again.

use crate::collection::Collection;
use crate::extension::ExtensionValue;
use crate::hash::Hash;
use crate::list::List;
use crate::packed::listpack::Listpack;
use crate::packed::packed_or::{PackedForm, PackedOr};
use crate::set::{Set, SetShape};
use crate::sorted_set::SortedSet;
use simurgh_extension::Unpacker;

/// The type of the values of one table.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    String,
    List,
    Hash,
    Set,
    SortedSet,
    /// Only its nodes shrink.
    Stream,
    Extension {
        type_name: &'static str,
        unpack: Unpacker,
    },
}

impl Shape {
    /// Tells the built-in types apart. All extensions share one number.
    #[must_use]
    #[inline]
    pub fn number(self) -> u8 {
        match self {
            Self::String => 0,
            Self::List => 1,
            Self::Hash => 2,
            Self::Set => 3,
            Self::SortedSet => 4,
            Self::Stream => 5,
            Self::Extension { .. } => 6,
        }
    }

    /// As `TYPE` gives it.
    #[must_use]
    #[inline]
    pub fn type_name(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::List => "list",
            Self::Hash => "hash",
            Self::Set => "set",
            Self::SortedSet => "zset",
            Self::Stream => "stream",
            Self::Extension { type_name, .. } => type_name,
        }
    }

    /// Builds the collection whose [`Collection::packed`] these bytes were.
    pub(crate) fn unpack(self, bytes: &[u8]) -> Collection {
        match self {
            Self::List => Collection::List(List::of_own_listpack(Listpack::from_own_bytes(bytes))),
            Self::Hash => Collection::Hash(Hash::of_own_pairs(Listpack::from_own_bytes(bytes))),
            Self::Set => Collection::Set(Set::from_own_bytes(bytes)),
            Self::SortedSet => Collection::SortedSet(SortedSet(PackedOr::packed(Listpack::from_own_bytes(bytes)))),
            Self::Extension { unpack, .. } => Collection::Extension(ExtensionValue::new(unpack(bytes))),
            Self::String | Self::Stream => unreachable!("no value of this shape is a packed collection"),
        }
    }
}

impl Collection {
    /// `None` for a value of which nothing shrinks.
    #[must_use]
    #[inline]
    pub fn shape(&self) -> Option<Shape> {
        Some(match self {
            Self::List(_) => Shape::List,
            Self::Hash(_) => Shape::Hash,
            Self::Set(_) => Shape::Set,
            Self::SortedSet(_) => Shape::SortedSet,
            Self::Stream(_) => Shape::Stream,
            Self::Extension(value) => Shape::Extension { type_name: self.type_name(), unpack: value.get().packed()?.1 },
        })
    }

    /// All that it holds, if that is one run of bytes. A hash whose fields may expire has none, because an index leads to it.
    pub(crate) fn packed(&self) -> Option<&[u8]> {
        match self {
            Self::List(list) => list.listpack().map(Listpack::as_bytes),
            Self::Hash(hash) => hash.pairs().map(Listpack::as_bytes),
            Self::Set(set) => match set.shape() {
                SetShape::Ints(integers) => Some(integers.as_bytes()),
                SetShape::Packed(list) => Some(list.as_bytes()),
                SetShape::Table(_) | SetShape::Paged(_) => None,
            },
            Self::SortedSet(set) => match set.0.get() {
                PackedForm::Packed(list) => Some(list.as_bytes()),
                PackedForm::Large(_) | PackedForm::Paged(_) => None,
            },
            Self::Stream(_) => None,
            Self::Extension(value) => value.get().packed().map(|(bytes, _)| bytes),
        }
    }
}
