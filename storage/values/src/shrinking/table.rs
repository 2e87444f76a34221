//! A learned codebook, as shrunk values refer to it. It lives as long as one of them does.
//!
//! An entry has no room for a pointer, and a lookup must read its key without any context. So each table has a number in the process.
//! No reply depends on that number.
//!
//! The `unsafe` code relies on one rule: a number that [`Table::into_number`] has given out owns one count of its table's `Arc`, and a
//! table's place in `TABLES` points to it while it lives.
#![allow(unsafe_code)]

use super::shape::Shape;
use simurgh_phrases::{Codebook, SLACK};
use simurgh_processor::prefetch::prefetch_up_to;
use std::cell::RefCell;
use std::mem::ManuallyDrop;
use std::ptr::null_mut;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicU64};

/// Only the pages in use are ever touched.
static TABLES: [AtomicPtr<Table>; 1 << u16::BITS] = [const { AtomicPtr::new(null_mut()) }; _];

/// A longer text is tried on so many bytes from its middle first, so that noise costs little.
const PROBED_BYTES: usize = 128;
const PROBED_FROM_BYTES: usize = 8 * PROBED_BYTES;
/// So many bytes from the middle of a text tell which of several tables suits it.
const COMPARED_BYTES: usize = 256;
/// Behind so many bytes, the processor loads a text ahead by itself.
const PREFETCHED_BYTES_MAX: usize = 1024;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// How much smaller something must become to be kept shrunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Saving {
    /// By an eighth.
    Worthwhile,
    /// By three eighths.
    Large,
    /// Not at all.
    Any,
}

impl Saving {
    /// The most that the shrunk form of so many bytes may take.
    #[must_use]
    pub fn bytes_max(self, plain_bytes: usize) -> usize {
        match self {
            Self::Worthwhile => plain_bytes - plain_bytes / 8,
            Self::Large => plain_bytes - plain_bytes / 8 * 3,
            Self::Any => 3 * plain_bytes + 64,
        }
    }
}

/// Aligned, so that the counts of its `Arc` share no cache line with what readers need.
#[derive(Debug)]
#[repr(align(64))]
pub struct Table {
    pub codebook: Codebook,
    pub shape: Shape,
    number: u16,
    /// New values no longer get this table.
    pub is_retired: AtomicBool,
    savings: Savings,
}

/// Sums of bytes, which may wrap.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Savings {
    made: AtomicU64,
    ended: AtomicU64,
}

impl Table {
    /// Returns `None` if the process has no number left.
    #[must_use]
    pub fn new(codebook: Codebook, shape: Shape) -> Option<Arc<Self>> {
        let is_retired = AtomicBool::new(false);
        let mut table = Arc::new(Self { codebook, shape, number: 0, is_retired, savings: Savings::default() });
        let address = Arc::as_ptr(&table).cast_mut();
        let takes = |place: &AtomicPtr<Self>| place.compare_exchange(null_mut(), address, Release, Relaxed).is_ok();
        let number = TABLES.iter().position(|place| place.load(Relaxed).is_null() && takes(place))?;
        Arc::get_mut(&mut table).expect("nobody knows the number yet").number = number as u16;
        // Writing through the `Arc` has ended the validity of the first pointer.
        TABLES[number].store(Arc::as_ptr(&table).cast_mut(), Release);
        Some(table)
    }

    /// The one of these tables that makes `text` shortest.
    #[must_use]
    pub fn best_for(text: &[u8], mut tables: Vec<Arc<Self>>) -> Option<Arc<Self>> {
        if tables.len() == 1 {
            return tables.pop();
        }
        let length = text.len().min(COMPARED_BYTES);
        let middle = &text[(text.len() - length) / 2..][..length];
        tables.into_iter().min_by_key(|table| table.codebook.coded_length(middle))
    }

    /// Gives one count away, to a value that saves so many bytes.
    pub(crate) fn into_number(self: Arc<Self>, saved_bytes: isize) -> u16 {
        self.note_made(saved_bytes);
        let number = self.number;
        std::mem::forget(self);
        number
    }

    /// # Safety
    /// The number comes from [`Table::into_number`], and is not released during `'a`.
    #[inline]
    pub(crate) unsafe fn numbered<'a>(number: u16) -> &'a Self {
        // SAFETY: by the rule the caller's number keeps the table alive, and its place points to it.
        unsafe { &*TABLES[usize::from(number)].load(Acquire) }
    }

    /// Calls `with` for the `Arc` of the table with this number.
    ///
    /// # Safety
    /// As for [`Table::numbered`].
    pub(crate) unsafe fn with_shared<R>(number: u16, with: impl FnOnce(&Arc<Self>) -> R) -> R {
        // SAFETY: by the rule the place holds the pointer of a live `Arc`. This one is not dropped, so the count stays.
        with(&ManuallyDrop::new(unsafe { Arc::from_raw(TABLES[usize::from(number)].load(Acquire)) }))
    }

    /// Takes a count back.
    ///
    /// # Safety
    /// The number comes from [`Table::into_number`], and is released once.
    pub(crate) unsafe fn release(number: u16, saved_bytes: isize) {
        // SAFETY: by the rule the caller's number owns one count of the `Arc` that the place points to.
        unsafe { Arc::from_raw(TABLES[usize::from(number)].load(Acquire)) }.note_ended(saved_bytes);
    }

    pub(super) fn note_made(&self, saved_bytes: isize) {
        self.savings.made.fetch_add(saved_bytes as u64, Relaxed);
    }

    pub(super) fn note_ended(&self, saved_bytes: isize) {
        self.savings.ended.fetch_add(saved_bytes as u64, Relaxed);
    }

    /// The bytes that all its values have saved, also those that are gone. Only differences have a meaning.
    #[must_use]
    pub fn ever_saved_bytes(&self) -> u64 {
        self.savings.made.load(Relaxed)
    }

    /// The bytes that its present values save.
    #[must_use]
    pub fn saved_bytes(&self) -> i64 {
        let ended = self.savings.ended.load(Relaxed);
        self.ever_saved_bytes().wrapping_sub(ended).cast_signed()
    }

    /// Appends the coded text. Returns false, and appends nothing, if `out` would grow beyond `length_max`.
    pub(crate) fn encode(&self, text: &[u8], length_max: usize, out: &mut Vec<u8>) -> bool {
        let start = out.len();
        let Some(bytes_max) = length_max.checked_sub(start) else { return false };
        if text.len() >= PROBED_FROM_BYTES && bytes_max < text.len() {
            let is_promising = self.codebook.encode(&text[text.len() / 2..][..PROBED_BYTES], PROBED_BYTES, out);
            out.truncate(start);
            if !is_promising {
                return false;
            }
        }
        self.codebook.encode(text, bytes_max, out)
    }

    /// Calls `with` for the text of this length, which must not use the scratch buffer itself.
    #[inline]
    pub(crate) fn with_decoded<R>(&self, coded: &[u8], length: usize, with: impl FnOnce(&[u8]) -> R) -> R {
        prefetch_up_to(coded, PREFETCHED_BYTES_MAX);
        SCRATCH.with_borrow_mut(|scratch| {
            if scratch.len() < length + SLACK {
                scratch.resize(length + SLACK, 0);
            }
            self.codebook.decode(coded, &mut scratch[..length + SLACK]);
            with(&scratch[..length])
        })
    }
}

/// Lends the thread's buffer, empty.
pub(crate) fn with_scratch<R>(with: impl FnOnce(&mut Vec<u8>) -> R) -> R {
    SCRATCH.with_borrow_mut(|scratch| {
        scratch.clear();
        with(scratch)
    })
}

impl Drop for Table {
    fn drop(&mut self) {
        // A table that got no number has no place to free.
        let _ = TABLES[usize::from(self.number)].compare_exchange(self, null_mut(), Release, Relaxed);
    }
}
