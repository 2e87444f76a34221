//! One word that holds either a small collection's packed block, a large collection's box, or a box of its pages.
//!
//! A collection in its entry is a type and one word (`collection.rs`). A packed value is a pointer to a block aligned to four
//! bytes, a box of a structure one to eight; so the lowest two bits tell them apart, and none costs an allocation for saying
//! which it is.
//!
//! All `unsafe` code is here. The invariant behind it: with the lowest bit clear, the word is the bytes of a live `P` owned by
//! this value. With the bits 01 it is one byte behind a `Box<L>`, and with 11 three bytes behind a `Box<PageTree>`, owned likewise.
#![allow(unsafe_code)]

use crate::packed::intset::Intset;
use crate::packed::listpack::Listpack;
use crate::paged::PageTree;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;

/// A value that is nothing but a pointer to a block.
///
/// # Safety
/// The type has the size and layout of a `NonNull<u8>` (`repr(transparent)`), and the pointer in it is aligned to at
/// least two bytes.
pub unsafe trait Thin {}

// SAFETY: a transparent wrapper of a `Block`, which is one of a pointer to an allocation aligned to four bytes.
unsafe impl Thin for Listpack {}
// SAFETY: `repr(transparent)` over a `Block`, whose pointer is aligned to four bytes.
unsafe impl Thin for Intset {}

/// One of three forms.
#[derive(Debug)]
pub enum PackedForm<P, L, T> {
    /// The packed one.
    Packed(P),
    /// The large one.
    Large(L),
    /// The one in pages.
    Paged(T),
}

/// A packed `P` or a large `L`. See the file's head.
#[repr(transparent)]
pub struct PackedOr<P: Thin, L> {
    word: NonNull<u8>,
    owns: PhantomData<(P, Box<L>, Box<PageTree>)>,
}

// SAFETY: it owns what a `P` or a `Box<L>` owns, and nothing else.
unsafe impl<P: Thin + Send, L: Send> Send for PackedOr<P, L> {}
// SAFETY: a shared value lends only `&P` or `&L`, and both are `Sync`.
unsafe impl<P: Thin + Sync, L: Sync> Sync for PackedOr<P, L> {}

const LARGE: usize = 1;
const PAGED: usize = 3;

const fn is_shareable<T: Send + Sync>() {}
const _: () = is_shareable::<PageTree>();

impl<P: Thin, L> PackedOr<P, L> {
    const FIT: () = assert!(
        size_of::<P>() == size_of::<NonNull<u8>>() && align_of::<L>() > PAGED && align_of::<PageTree>() > PAGED
    );

    /// The packed form.
    pub fn packed(value: P) -> Self {
        let () = Self::FIT;
        // SAFETY: `Thin` promises that the value is a pointer; from here on this is its only owner.
        let word = unsafe { std::ptr::from_ref(&*ManuallyDrop::new(value)).cast::<NonNull<u8>>().read() };
        debug_assert!(word.addr().get() & LARGE == 0, "a block is aligned");
        Self { word, owns: PhantomData }
    }

    /// The large form.
    pub fn large(value: Box<L>) -> Self {
        let () = Self::FIT;
        let word = NonNull::from(Box::leak(value)).cast::<u8>();
        Self { word: word.map_addr(|address| address | LARGE), owns: PhantomData }
    }

    /// The form in pages.
    pub fn paged(tree: PageTree) -> Self {
        let () = Self::FIT;
        let word = NonNull::from(Box::leak(Box::new(tree))).cast::<u8>();
        Self { word: word.map_addr(|address| address | PAGED), owns: PhantomData }
    }

    fn is_large(&self) -> bool {
        self.word.addr().get() & PAGED == LARGE
    }

    fn is_paged(&self) -> bool {
        self.word.addr().get() & PAGED == PAGED
    }

    fn tree_pointer(&self) -> *mut PageTree {
        self.word.as_ptr().wrapping_sub(PAGED).cast()
    }

    /// The pages, if that is its form.
    #[inline]
    pub fn pages(&self) -> Option<&PageTree> {
        if let PackedForm::Paged(tree) = self.get() { Some(tree) } else { None }
    }

    /// The same, to be changed.
    pub fn pages_mut(&mut self) -> Option<&mut PageTree> {
        if let PackedForm::Paged(tree) = self.get_mut() { Some(tree) } else { None }
    }

    fn large_pointer(&self) -> *mut L {
        self.word.as_ptr().wrapping_sub(LARGE).cast()
    }

    /// The form that it has.
    #[inline]
    pub fn get(&self) -> PackedForm<&P, &L, &PageTree> {
        if self.is_large() {
            // SAFETY: with the bit set, the word is the box from `large`, which lives as long as `self` is borrowed.
            PackedForm::Large(unsafe { &*self.large_pointer() })
        } else if self.is_paged() {
            // SAFETY: with both bits set, the word is the box from `paged`, which lives as long as `self` is borrowed.
            PackedForm::Paged(unsafe { &*self.tree_pointer() })
        } else {
            // SAFETY: with the bit clear, the word is the `P` from `packed`.
            PackedForm::Packed(unsafe { &*std::ptr::from_ref(&self.word).cast::<P>() })
        }
    }

    /// The form that it has, to be changed.
    #[inline]
    pub fn get_mut(&mut self) -> PackedForm<&mut P, &mut L, &mut PageTree> {
        if self.is_large() {
            // SAFETY: with the bit set, the word is the box from `large`, and `&mut self` is exclusive.
            PackedForm::Large(unsafe { &mut *self.large_pointer() })
        } else if self.is_paged() {
            // SAFETY: with both bits set, the word is the box from `paged`, and `&mut self` is exclusive.
            PackedForm::Paged(unsafe { &mut *self.tree_pointer() })
        } else {
            // SAFETY: with the bit clear, the word is a `P`, and `Thin` keeps the bit clear in any `P` written there.
            PackedForm::Packed(unsafe { &mut *std::ptr::from_mut(&mut self.word).cast::<P>() })
        }
    }

    /// Takes it apart.
    pub fn into_form(self) -> PackedForm<P, Box<L>, Box<PageTree>> {
        let this = ManuallyDrop::new(self);
        if this.is_large() {
            // SAFETY: with the bit set, the word is the box from `large`; `this` is not dropped, so that the box has one owner.
            PackedForm::Large(unsafe { Box::from_raw(this.large_pointer()) })
        } else if this.is_paged() {
            // SAFETY: with both bits set, the word is the box from `paged`; `this` is not dropped, so that the box has one owner.
            PackedForm::Paged(unsafe { Box::from_raw(this.tree_pointer()) })
        } else {
            // SAFETY: with the bit clear, the word is the `P` from `packed`; `this` is not dropped, so that has one owner.
            PackedForm::Packed(unsafe { std::ptr::from_ref(&this.word).cast::<P>().read() })
        }
    }
}

impl<P: Thin, L> Drop for PackedOr<P, L> {
    fn drop(&mut self) {
        // `self` is not used again; the copy is its only owner from here on.
        drop(Self { word: self.word, owns: PhantomData }.into_form());
    }
}

impl<P: Thin + Clone, L: Clone> Clone for PackedOr<P, L> {
    fn clone(&self) -> Self {
        match self.get() {
            PackedForm::Packed(value) => Self::packed(value.clone()),
            PackedForm::Large(value) => Self::large(Box::new(value.clone())),
            PackedForm::Paged(tree) => Self::paged(tree.clone()),
        }
    }
}

impl<P: Thin + Default, L> Default for PackedOr<P, L> {
    fn default() -> Self {
        Self::packed(P::default())
    }
}

impl<P: Thin + std::fmt::Debug, L: std::fmt::Debug> std::fmt::Debug for PackedOr<P, L> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.get() {
            PackedForm::Packed(value) => value.fmt(formatter),
            PackedForm::Large(value) => value.fmt(formatter),
            PackedForm::Paged(tree) => tree.fmt(formatter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::rc::Rc;

    type Either = PackedOr<Listpack, Rc<u32>>;

    #[test]
    fn both_forms_round_trip_through_one_word() {
        assert_eq!(size_of::<Option<Either>>(), 8);
        let counted = Rc::new(7);
        let mut either = Either::large(Box::new(counted.clone()));
        let copy = either.clone();
        assert_eq!(Rc::strong_count(&counted), 3);
        assert!(matches!(either.get(), PackedForm::Large(value) if **value == 7));
        either = Either::default();
        assert_eq!(Rc::strong_count(&counted), 2);
        drop(copy);
        assert_eq!(Rc::strong_count(&counted), 1);
        let PackedForm::Packed(list) = either.get_mut() else { panic!("the empty one is packed") };
        (0..100_i64).for_each(|number| list.push_back(number));
        let copy = either.clone();
        let (PackedForm::Packed(list), PackedForm::Packed(same)) = (either.into_form(), copy.get()) else {
            panic!("still packed")
        };
        assert_eq!((list.len(), list.as_bytes()), (100, same.as_bytes()));
        let PackedForm::Large(value) = Either::large(Box::new(counted.clone())).into_form() else { panic!("large") };
        assert_eq!(Rc::strong_count(&value), 2);
    }
}
