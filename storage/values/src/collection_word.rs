//! How an entry stores a collection: one word as the value, and the type in the header.
//!
//! Every collection is one pointer already, whatever it leads to (`packed_or.rs`, a box); only the enum around it takes a second
//! word for the type, which an entry has room for among its bits. Those eight bytes decide which size class the entry of a small
//! hash falls into.
//!
//! All `unsafe` code is here: [`Pointer`] says of which values the word may be taken, and [`Collection::from_word`] asks for a type
//! and a word that belong together.
#![allow(unsafe_code)]

use crate::collection::{Collection, CollectionKind};
use crate::extension::ExtensionValue;
use crate::hash::Hash;
use crate::list::List;
use crate::set::Set;
use crate::sorted_set::SortedSet;
use crate::stream::Stream;
use simurgh_extension::Extension;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ops::Deref;
use std::ptr::NonNull;

/// Which type a collection has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Type {
    List,
    Hash,
    Set,
    SortedSet,
    Stream,
    Extension,
}

impl Type {
    /// All of them, each at the place of its number.
    pub const ALL: [Self; 6] = [Self::List, Self::Hash, Self::Set, Self::SortedSet, Self::Stream, Self::Extension];
}

/// A value that is nothing but a pointer.
///
/// # Safety
/// The type has the size and layout of a `NonNull<u8>`: a transparent wrapper of one, or a box of something that has a
/// size.
unsafe trait Pointer: Sized {
    fn into_word(self) -> NonNull<u8> {
        const { assert!(size_of::<Self>() == size_of::<NonNull<u8>>()) };
        let owned = ManuallyDrop::new(self);
        // SAFETY: `Pointer` requires the layout of a word. The original is not dropped, so the word is the only owner.
        unsafe { std::ptr::from_ref(&*owned).cast::<NonNull<u8>>().read() }
    }

    /// # Safety
    /// `word` comes from `into_word` of the same type. Of two values made of one word, one may be used and dropped.
    unsafe fn from_word(word: NonNull<u8>) -> Self {
        // SAFETY: `Pointer` requires the layout of a word, and the caller passes the word of a `Self`.
        unsafe { std::ptr::from_ref(&word).cast::<Self>().read() }
    }
}

// SAFETY: a transparent wrapper of a `PackedOr`, which is one of a pointer.
unsafe impl Pointer for List {}
// SAFETY: `repr(transparent)` over a `PackedOr`, which is one pointer.
unsafe impl Pointer for Hash {}
// SAFETY: `repr(transparent)` over a `PackedOr`, which is one pointer.
unsafe impl Pointer for Set {}
// SAFETY: `repr(transparent)` over a `PackedOr`, which is one pointer.
unsafe impl Pointer for SortedSet {}
// SAFETY: a box of a structure.
unsafe impl Pointer for Box<Stream> {}
// SAFETY: `repr(transparent)` over a box of a box, which has a size.
unsafe impl Pointer for ExtensionValue {}

impl Collection {
    /// Its type and its word, which is its owner from here on.
    pub(crate) fn into_word(self) -> (Type, NonNull<u8>) {
        let of_type = self.of_type();
        let word = match self {
            Self::List(value) => value.into_word(),
            Self::Hash(value) => value.into_word(),
            Self::Set(value) => value.into_word(),
            Self::SortedSet(value) => value.into_word(),
            Self::Stream(value) => value.into_word(),
            Self::Extension(value) => value.into_word(),
        };
        (of_type, word)
    }

    /// The collection of a type and a word.
    ///
    /// # Safety
    /// Both come from one call of `into_word`. Of several collections made of one word, only one may be changed or dropped, and none
    /// used after that.
    pub(crate) unsafe fn from_word(of_type: Type, word: NonNull<u8>) -> Self {
        // SAFETY: each word goes back to the type that it came from, which the caller passes with it.
        unsafe {
            match of_type {
                Type::List => Self::List(Pointer::from_word(word)),
                Type::Hash => Self::Hash(Pointer::from_word(word)),
                Type::Set => Self::Set(Pointer::from_word(word)),
                Type::SortedSet => Self::SortedSet(Pointer::from_word(word)),
                Type::Stream => Self::Stream(Pointer::from_word(word)),
                Type::Extension => Self::Extension(Pointer::from_word(word)),
            }
        }
    }
}

/// A collection where it lies, to be read.
#[derive(Debug)]
pub struct CollectionRef<'a> {
    /// Made of the entry's word; the entry owns what it leads to.
    collection: ManuallyDrop<Collection>,
    entry: PhantomData<&'a Collection>,
}

impl<'a> CollectionRef<'a> {
    /// The value of an extension's type, for as long as its entry is borrowed.
    pub(crate) fn into_extension<T: Extension>(self) -> Option<&'a T> {
        // SAFETY: the value lies in a box of the entry, not in `self`, and the entry neither changes nor frees it during `'a`.
        T::of(&self).map(|value| unsafe { &*std::ptr::from_ref(value) })
    }

    /// # Safety
    /// Type and word come from one `into_word`, and the word's owner neither changes nor frees the collection while this lives.
    pub(crate) unsafe fn from_word(of_type: Type, word: NonNull<u8>) -> Self {
        // SAFETY: a second collection of one word may only be read. This one is never dropped, and lent only by `Deref`.
        Self { collection: ManuallyDrop::new(unsafe { Collection::from_word(of_type, word) }), entry: PhantomData }
    }
}

impl Deref for CollectionRef<'_> {
    type Target = Collection;

    fn deref(&self) -> &Collection {
        &self.collection
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blob::Blob;
    use crate::collection::EmptyCollection;

    #[test]
    fn every_type_goes_into_its_word_and_comes_back() {
        for (at, of_type) in Type::ALL.into_iter().enumerate() {
            assert_eq!(of_type as usize, at);
        }
        for collection in
            [List::empty(), Hash::empty(), Set::empty(), SortedSet::empty(), Stream::empty(), Blob::empty()]
        {
            let (name, bytes) = (collection.type_name(), collection.bytes());
            let (of_type, word) = collection.into_word();
            // SAFETY: of one call, and once.
            let back = unsafe { Collection::from_word(of_type, word) };
            assert_eq!((back.type_name(), back.bytes()), (name, bytes));
        }
    }
}
