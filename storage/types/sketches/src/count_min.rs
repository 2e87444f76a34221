//! A count-min sketch: rows of counters. An item adds to one counter of each row, and the least of those is its estimate.

use crate::logarithm::ln;
use crate::murmur::hash_32;
use crate::stored::{Piece, frozen, narrow, require};
use crate::{TooLarge, size_within};
use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, Pages, PieceReader, StoredForm, ValueInput, data_types, size_class,
};
use std::f64::consts::LN_10;

/// The description of the type.
pub static TYPE: ExtensionType =
    ExtensionType { row: data_types::COUNT_MIN, encoding: "raw", form: StoredForm::module(0), load };

const COUNTER_BYTES: usize = size_of::<u32>();

/// A merged counter would be negative or exceed 32 bits. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MergeOverflow;

/// Counts of items that may be too high, and are never too low.
#[derive(Clone, Debug)]
pub struct CountMin {
    width: u32,
    depth: u32,
    total: u64,
    /// Row after row, little-endian.
    counters: Pages,
}

/// The width and depth at which an estimate is too high by more than `error` times the total with at most `probability`.
/// Both must lie between 0 and 1. Returns `None` if one of them is too close to an end.
#[must_use]
pub fn dimensions(error: f64, probability: f64) -> Option<(u64, u64)> {
    // Redis divides logarithms in single precision, which decides the depth near a power of two.
    let log_10 = |number: f32| (ln(number.into()) / LN_10) as f32;
    let probability = Some(probability as f32).filter(|rounded| *rounded > 0.0 && *rounded < 1.0)?;
    let depth = (log_10(probability) / log_10(0.5)).ceil() as u64;
    let width = (2.0 / error).ceil() as u64;
    (width < u64::MAX).then_some((width, depth))
}

impl CountMin {
    /// Makes a sketch with all counters zero, and at least one of them.
    pub fn new(width: u64, depth: u64, limit: usize) -> Result<Self, TooLarge> {
        let width = u32::try_from(width.max(1)).map_err(|_| TooLarge)?;
        let depth = u32::try_from(depth.max(1)).map_err(|_| TooLarge)?;
        let length = size_within(&[width.into(), depth.into(), COUNTER_BYTES as u64], limit)?;
        Ok(Self { width, depth, total: 0, counters: Pages::zeroed(length) })
    }

    /// The counters of a row.
    #[must_use]
    pub fn width(&self) -> u32 {
        self.width
    }

    /// The number of rows.
    #[must_use]
    pub fn depth(&self) -> u32 {
        self.depth
    }

    /// The sum of all increments.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.total
    }

    /// The bytes of all counters.
    #[must_use]
    pub fn length(&self) -> usize {
        self.counters.len()
    }

    /// The estimate of an item's count.
    #[must_use]
    pub fn count(&self, item: &[u8]) -> u32 {
        (0..self.depth).map(|row| counter(self.counters.run(self.place(item, row)))).min().unwrap_or(0)
    }

    /// Adds to an item's count, and returns the new estimate. A counter stops at `u32::MAX`.
    pub fn increment(&mut self, item: &[u8], amount: u64) -> u32 {
        let step = u32::try_from(amount).unwrap_or(u32::MAX);
        let mut least = u32::MAX;
        for row in 0..self.depth {
            let bytes = self.counters.run_mut(self.place(item, row));
            let count = counter(bytes).saturating_add(step);
            bytes[..COUNTER_BYTES].copy_from_slice(&count.to_le_bytes());
            least = least.min(count);
        }
        self.total = self.total.wrapping_add(amount);
        least
    }

    /// Replaces the counts with the weighted sum of `sources`.
    ///
    /// # Panics
    /// If a source has another width or depth.
    pub fn merge(&mut self, sources: &[(Self, i64)]) -> Result<(), MergeOverflow> {
        let mut total = 0;
        for (source, weight) in sources {
            assert_eq!((source.width, source.depth), (self.width, self.depth));
            total = add_weighted(total, i64::try_from(source.total).map_err(|_| MergeOverflow)?, *weight)?;
        }
        let total = u64::try_from(total).map_err(|_| MergeOverflow)?;
        let mut counters = Pages::zeroed(self.length());
        let mut at = 0;
        while at < counters.len() {
            let length = counters.run(at).len();
            let sums = weighted_sums(sources, at, length / COUNTER_BYTES)?;
            // A page that stays zero needs no memory.
            if sums.iter().any(|sum| *sum != 0) {
                for (bytes, sum) in counters.run_mut(at).as_chunks_mut().0.iter_mut().zip(sums) {
                    *bytes = u32::try_from(sum).map_err(|_| MergeOverflow)?.to_le_bytes();
                }
            }
            at += length;
        }
        self.counters = counters;
        self.total = total;
        Ok(())
    }

    /// The offset of the item's counter in a row.
    #[inline]
    fn place(&self, item: &[u8], row: u32) -> usize {
        (row as usize * self.width as usize + (hash_32(item, row) % self.width) as usize) * COUNTER_BYTES
    }
}

/// The counter at the start of `bytes`.
#[inline]
fn counter(bytes: &[u8]) -> u32 {
    u32::from_le_bytes(*bytes.first_chunk().expect("a counter lies in one page"))
}

fn add_weighted(sum: i64, count: i64, weight: i64) -> Result<i64, MergeOverflow> {
    count.checked_mul(weight).and_then(|product| product.checked_add(sum)).ok_or(MergeOverflow)
}

/// The weighted sums of the `count` counters of the page at `at`.
fn weighted_sums(sources: &[(CountMin, i64)], at: usize, count: usize) -> Result<Vec<i64>, MergeOverflow> {
    let mut sums = vec![0; count];
    for (source, weight) in sources {
        for (sum, bytes) in sums.iter_mut().zip(source.counters.run(at).as_chunks().0) {
            *sum = add_weighted(*sum, u32::from_le_bytes(*bytes).into(), *weight)?;
        }
    }
    Ok(sums)
}

fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut pieces = PieceReader(input);
    let width: u32 = narrow(pieces.unsigned()?)?;
    let depth: u32 = narrow(pieces.unsigned()?)?;
    let total = pieces.unsigned()?;
    let counters = pieces.pages()?;
    let length = size_within(&[width.into(), depth.into(), COUNTER_BYTES as u64], usize::MAX);
    require(!counters.is_empty() && length == Ok(counters.len()))?;
    Ok(Box::new(CountMin { width, depth, total, counters }))
}

impl Extension for CountMin {
    fn extension_type(&self) -> &'static ExtensionType {
        &TYPE
    }

    fn bytes(&self) -> usize {
        size_class(size_of::<Self>()) + self.counters.bytes()
    }

    fn free_effort(&self) -> usize {
        self.counters.page_count()
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(Self { counters: self.counters.duplicate(), ..*self })
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        let front = [self.width.into(), self.depth.into(), self.total].map(Piece::Unsigned);
        frozen(front.into_iter().chain([Piece::String(self.counters.clone())]))
    }
}
