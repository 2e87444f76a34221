//! Changing a collection in place.
//!
//! While an [`Edit`] lives, the collection is out of its entry. Dropping the edit puts it back, updates the memory count and the
//! index of expiring fields, and removes the key if the collection is empty. A handler cannot forget any of these.

use super::occupied::Occupied;
use simurgh_values::collection::{Collection, CollectionKind};
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};

/// A collection known to be of one type, taken out to be changed; it goes back when this ends (so bind it with `let ... else` and drop
/// it before the context is used again).
pub struct Edit<'a, T> {
    entry: Option<Occupied<'a>>,
    collection: Option<Collection>,
    kind: PhantomData<T>,
}

impl<'a, T: CollectionKind> Edit<'a, T> {
    /// Takes the collection out of its entry, if it is of this type.
    pub fn new(mut entry: Occupied<'a>) -> Option<Self> {
        T::of(&*entry.view().collection()?)?;
        let collection = entry.take_collection();
        Some(Self { entry: Some(entry), collection, kind: PhantomData })
    }
}

impl<T: CollectionKind> Deref for Edit<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.collection.as_ref().and_then(T::of).expect("taken out when the edit began, and of this type")
    }
}

impl<T: CollectionKind> DerefMut for Edit<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        self.collection.as_mut().and_then(T::of_mut).expect("taken out when the edit began, and of this type")
    }
}

impl<T> Drop for Edit<'_, T> {
    fn drop(&mut self) {
        let (Some(entry), Some(collection)) = (self.entry.take(), self.collection.take()) else { return };
        if collection.is_void() {
            entry.remove();
        } else {
            entry.end_edit(collection);
        }
    }
}
