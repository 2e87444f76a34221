//! A small set as one word: an intset or a listpack, told apart by their first four bytes.
//!
//! An intset begins with its width, which is 2, 4 or 8; a listpack with its length, which is 7 or at least 9, since its head takes
//! six bytes, its end one and an element two or more. So nothing beside the block needs to say which it is.
//! `Listpack::open` refuses every other length, and `Intset::from_bytes` every other width.
//!
//! All `unsafe` code is here. The invariant behind it: the word is the bytes of a live `Intset` or `Listpack` owned by this value,
//! and both are a pointer to a block that begins with such a number (`block.rs`).
#![allow(unsafe_code)]

use crate::packed::intset::Intset;
use crate::packed::listpack::Listpack;
use crate::packed::packed_or::Thin;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;

#[repr(C)]
union Word {
    ints: ManuallyDrop<Intset>,
    list: ManuallyDrop<Listpack>,
    head: NonNull<u32>,
}

/// An intset or a listpack. See the file's head.
#[repr(transparent)]
pub(crate) struct PackedSet(Word);

const _: () = assert!(size_of::<PackedSet>() == size_of::<NonNull<u8>>());

// SAFETY: a transparent wrapper of a pointer to a block, which is aligned to four bytes.
unsafe impl Thin for PackedSet {}
// SAFETY: it owns an `Intset` or a `Listpack`, both of which may be sent.
unsafe impl Send for PackedSet {}
// SAFETY: a shared one lends only `&Intset` or `&Listpack`, and both are `Sync`.
unsafe impl Sync for PackedSet {}

/// Which of the two it is.
#[derive(Debug)]
pub(crate) enum PackedSetForm<I, L> {
    /// An intset.
    Ints(I),
    /// A listpack.
    List(L),
}

#[inline]
fn is_width(head: u32) -> bool {
    matches!(head, 2 | 4 | 8)
}

impl PackedSet {
    #[inline]
    fn is_ints(&self) -> bool {
        // SAFETY: the invariant: whichever it is, the word points to a block of at least four bytes, aligned to four.
        let head = unsafe { self.0.head.read() };
        is_width(u32::from_le(head))
    }

    /// A set whose intset or listpack had these bytes.
    pub fn from_own_bytes(bytes: &[u8]) -> Self {
        let is_ints = bytes.first_chunk().is_some_and(|head| is_width(u32::from_le_bytes(*head)));
        if is_ints { Intset::from_own_bytes(bytes).into() } else { Listpack::from_own_bytes(bytes).into() }
    }

    /// The set, to be read.
    #[inline]
    pub fn get(&self) -> PackedSetForm<&Intset, &Listpack> {
        if self.is_ints() {
            // SAFETY: the block begins as only an intset's does.
            PackedSetForm::Ints(unsafe { &self.0.ints })
        } else {
            // SAFETY: the block begins as no intset's does.
            PackedSetForm::List(unsafe { &self.0.list })
        }
    }

    /// The set, to be changed.
    #[inline]
    pub fn get_mut(&mut self) -> PackedSetForm<&mut Intset, &mut Listpack> {
        if self.is_ints() {
            // SAFETY: as in `get`; whatever is written there is an intset again.
            PackedSetForm::Ints(unsafe { &mut self.0.ints })
        } else {
            // SAFETY: as in `get`; whatever is written there is a listpack again.
            PackedSetForm::List(unsafe { &mut self.0.list })
        }
    }
}

impl From<Intset> for PackedSet {
    fn from(set: Intset) -> Self {
        Self(Word { ints: ManuallyDrop::new(set) })
    }
}

impl From<Listpack> for PackedSet {
    fn from(list: Listpack) -> Self {
        Self(Word { list: ManuallyDrop::new(list) })
    }
}

impl Default for PackedSet {
    fn default() -> Self {
        Self::from(Intset::new())
    }
}

impl Drop for PackedSet {
    fn drop(&mut self) {
        if self.is_ints() {
            // SAFETY: it is an intset, and is not used again.
            unsafe { ManuallyDrop::drop(&mut self.0.ints) }
        } else {
            // SAFETY: it is a listpack, and is not used again.
            unsafe { ManuallyDrop::drop(&mut self.0.list) }
        }
    }
}

impl Clone for PackedSet {
    fn clone(&self) -> Self {
        match self.get() {
            PackedSetForm::Ints(set) => Self::from(set.clone()),
            PackedSetForm::List(list) => Self::from(list.clone()),
        }
    }
}

impl std::fmt::Debug for PackedSet {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.get().fmt(formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packed::packed_or::{PackedForm, PackedOr};
    use proptest::prelude::*;

    #[test]
    fn the_form_is_recognised_at_every_size_and_width() {
        let mut ints = PackedSet::default();
        for (bits, count) in (0..63).flat_map(|bits| [(bits, 2 * bits), (bits, 2 * bits + 1)]) {
            let PackedSetForm::Ints(set) = ints.get_mut() else { panic!("an intset stays one") };
            assert_eq!(set.len(), count);
            set.insert((1 << bits) * if count % 2 == 0 { 1 } else { -1 });
        }
        let mut list = PackedSet::from(Listpack::new());
        for count in 0..300_i64 {
            let PackedSetForm::List(inner) = list.clone().get_mut().into_list() else { panic!("a listpack stays one") };
            assert_eq!(inner, count as usize);
            let PackedSetForm::List(inner) = list.get_mut() else { panic!("a listpack stays one") };
            inner.push_back(count);
        }
        list = PackedSet::from(Intset::new());
        assert!(matches!(list.get(), PackedSetForm::Ints(_)));
    }

    #[test]
    #[should_panic(expected = "a listpack holds whole elements")]
    fn no_listpack_gets_the_length_of_an_intsets_width() {
        let mut list = Listpack::new();
        list.push_back(1_i64);
        // Half an element would leave eight bytes.
        list.split_off(list.end() - 1);
    }

    type AnySet = PackedOr<PackedSet, Vec<i64>>;

    /// The number of its form, and its length.
    fn form_and_length(set: &AnySet) -> (u8, usize) {
        match set.get() {
            PackedForm::Packed(packed) => match packed.get() {
                PackedSetForm::Ints(ints) => (0, ints.len()),
                PackedSetForm::List(list) => (1, list.len()),
            },
            PackedForm::Large(numbers) => (2, numbers.len()),
            PackedForm::Paged(_) => unreachable!("it never gets pages"),
        }
    }

    /// Returns whether the set has grown.
    fn add(set: &mut AnySet, number: i64) -> bool {
        match set.get_mut() {
            PackedForm::Packed(packed) => match packed.get_mut() {
                PackedSetForm::Ints(ints) => return ints.insert(number),
                PackedSetForm::List(list) => list.push_back(number),
            },
            PackedForm::Large(numbers) => numbers.push(number),
            PackedForm::Paged(_) => unreachable!("it never gets pages"),
        }
        true
    }

    proptest! {
        #[test]
        fn one_word_keeps_its_form_through_any_changes(
            changes in prop::collection::vec((0..12_u8, any::<i64>(), 0..64_u32), 0..60),
        ) {
            let mut set = AnySet::default();
            let mut model = (0, 0);
            for (kind, number, shift) in changes {
                match kind {
                    0 => set = AnySet::default(),
                    1 => set = AnySet::packed(Listpack::new().into()),
                    2 => set = AnySet::large(Box::default()),
                    3 => set = set.clone(),
                    _ => model.1 += usize::from(add(&mut set, number >> shift)),
                }
                if kind < 3 {
                    model = (kind, 0);
                }
                prop_assert_eq!(form_and_length(&set), model);
            }
        }
    }

    impl PackedSetForm<&mut Intset, &mut Listpack> {
        fn into_list(self) -> PackedSetForm<(), usize> {
            match self {
                Self::Ints(_) => PackedSetForm::Ints(()),
                Self::List(list) => PackedSetForm::List(list.len()),
            }
        }
    }
}
