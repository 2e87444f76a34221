//! Collections: the operations common to all values other than strings, and typed views of them.
//!
//! A [`Collection`] is a type and a pointer, both stored in its entry (`collection_word.rs`). Small ones are packed
//! blocks in Redis's own formats, large ones structures of ours; each type decides that for itself. Handlers change one
//! through an `Edit`.

pub use crate::collection_word::CollectionRef;
use crate::collection_word::Type;
use crate::extension::ExtensionValue;
use crate::hash::Hash;
use crate::list::List;
use crate::set::Set;
use crate::sorted_set::SortedSet;
use crate::stream::Stream;
use std::marker::PhantomData;
use std::ops::Deref;

/// A value of one of the collection types.
#[derive(Clone, Debug)]
pub enum Collection {
    /// A list.
    List(List),
    /// A hash.
    Hash(Hash),
    /// A set.
    Set(Set),
    /// A sorted set.
    SortedSet(SortedSet),
    /// A stream.
    Stream(Box<Stream>),
    /// A value of a type in `storage/types`.
    Extension(ExtensionValue),
}

const _: () = assert!(size_of::<Option<Collection>>() == 16, "a collection is a type and a pointer");

/// One arm for each type, all with the same body.
macro_rules! each {
    ($collection:expr, $value:ident => $body:expr) => {
        match $collection {
            Collection::List($value) => $body,
            Collection::Hash($value) => $body,
            Collection::Set($value) => $body,
            Collection::SortedSet($value) => $body,
            Collection::Stream($value) => $body,
            Collection::Extension($value) => $body,
        }
    };
}

impl Collection {
    pub(crate) fn of_type(&self) -> Type {
        match self {
            Self::List(_) => Type::List,
            Self::Hash(_) => Type::Hash,
            Self::Set(_) => Type::Set,
            Self::SortedSet(_) => Type::SortedSet,
            Self::Stream(_) => Type::Stream,
            Self::Extension(_) => Type::Extension,
        }
    }

    /// The name of the type, as `TYPE` gives it.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::List(_) => "list",
            Self::Hash(_) => "hash",
            Self::Set(_) => "set",
            Self::SortedSet(_) => "zset",
            Self::Stream(_) => "stream",
            Self::Extension(value) => value.extension_type().row.name,
        }
    }

    /// The name of the representation, as `OBJECT ENCODING` gives it.
    #[must_use]
    pub fn encoding_name(&self) -> &'static str {
        each!(self, value => value.encoding_name())
    }

    /// Number of elements.
    #[must_use]
    pub fn len(&self) -> usize {
        each!(self, value => value.len())
    }

    /// Whether there is no element.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether there is nothing in it, so that its key has no reason to be: never of a stream, which may be empty.
    #[must_use]
    pub fn is_void(&self) -> bool {
        !matches!(self, Self::Stream(_)) && self.is_empty()
    }

    /// Bytes that it takes beside its word in the entry, in the allocator's size classes. O(1).
    #[must_use]
    pub fn bytes(&self) -> usize {
        each!(self, value => value.bytes())
    }

    /// How many allocations are given back when it is dropped, about.
    #[must_use]
    pub fn free_effort(&self) -> usize {
        each!(self, value => value.free_effort())
    }

    /// Calls `with` for each element, with its parts: a list's value, a field, its value and when it expires, a member, a member and its
    /// score, a stream's id and its fields and values. In order where there is one.
    pub fn for_each(&self, with: &mut dyn FnMut(&[&[u8]])) {
        each!(self, value => value.for_each(with));
    }

    /// For a stream that needs the newest form, when its next producer's record expires; `i64::MAX` without any.
    #[must_use]
    #[inline]
    pub fn newest_stream_expiry(&self) -> Option<i64> {
        let Self::Stream(stream) = self else { return None };
        let next_expiry = || stream.producers.as_ref().and_then(|producers| producers.next_expiry());
        stream.needs_newest_form().then(|| next_expiry().unwrap_or(i64::MAX))
    }

    /// When the next of its fields expires, in milliseconds of Unix time.
    #[must_use]
    pub fn next_field_expiry(&self) -> Option<i64> {
        match self {
            Self::Hash(hash) => hash.next_field_expiry(),
            Self::List(_) | Self::Set(_) | Self::SortedSet(_) | Self::Stream(_) | Self::Extension(_) => None,
        }
    }
}

/// One of the collection types.
pub trait CollectionKind: Sized {
    /// The collection as this type, if it is.
    fn of(collection: &Collection) -> Option<&Self>;
    /// The collection as this type, if it is, to be changed.
    fn of_mut(collection: &mut Collection) -> Option<&mut Self>;
}

/// A collection type whose keys begin empty.
pub trait EmptyCollection: CollectionKind {
    /// An empty one.
    fn empty() -> Collection;
}

macro_rules! kind {
    ($type:ty, $variant:ident, $empty:expr) => {
        impl EmptyCollection for $type {
            fn empty() -> Collection {
                Collection::$variant($empty)
            }
        }

        impl CollectionKind for $type {
            fn of(collection: &Collection) -> Option<&Self> {
                if let Collection::$variant(value) = collection { Some(value) } else { None }
            }

            fn of_mut(collection: &mut Collection) -> Option<&mut Self> {
                if let Collection::$variant(value) = collection { Some(value) } else { None }
            }
        }
    };
}

kind!(List, List, List::default());
kind!(Hash, Hash, Hash::default());
kind!(Set, Set, Set::default());
kind!(SortedSet, SortedSet, SortedSet::default());
kind!(Stream, Stream, Box::default());

/// A collection known to be of one type, to be read.
#[derive(Debug)]
pub struct View<'a, T> {
    collection: CollectionRef<'a>,
    kind: PhantomData<T>,
}

impl<'a, T: CollectionKind> View<'a, T> {
    /// The collection as this type, if it is.
    pub fn new(collection: CollectionRef<'a>) -> Option<Self> {
        T::of(&collection)?;
        Some(Self { collection, kind: PhantomData })
    }
}

impl<T: CollectionKind> Deref for View<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        T::of(&self.collection).expect("checked when the view was made")
    }
}
