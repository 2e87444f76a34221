//! Sparse arrays, in Redis's stored form.
//!
//! ```text
//!  Array ── Directory ── block ── Arc<Slice> ─┬─ sparse: sorted pairs of offset and slot
//!           sorted by the slices' numbers     ├─ dense:  groups of 64 positions, each a bitmap and its slots
//!                                             └─ Texts:  what does not fit into a slot of 8 bytes
//! ```
//!
//! A hole takes no slot, so memory and time follow the number of elements, whatever their indexes are.
#![forbid(unsafe_code)]

mod array;
mod dense;
mod directory;
mod element;
mod regex;
mod ring;
mod slice;
mod slot;
mod stored;
#[cfg(test)]
mod tests;

pub use array::{Array, INDEX_MAX, SliceStatistics};
pub use element::Element;
pub use regex::{ByteRegex, RegexError};
pub use slice::SparseLimits;
pub use stored::ARRAY;

use simurgh_extension::{ExtensionType, size_class};
use std::ops::ControlFlow;

/// The types of this family.
pub static TYPES: &[&ExtensionType] = &[&ARRAY];

/// The indexes from `low` to `high`, both included, and the direction in which they are visited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexRange {
    low: u64,
    high: u64,
    is_descending: bool,
}

impl IndexRange {
    /// From `start` to `end`; descending if `start` is the larger one.
    #[must_use]
    pub fn new(start: u64, end: u64) -> Self {
        Self { low: start.min(end), high: start.max(end), is_descending: start > end }
    }

    /// Visits ascending `items` in this range's direction.
    fn visit<T>(
        self,
        mut items: impl DoubleEndedIterator<Item = T>,
        visit: impl FnMut(T) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        if self.is_descending { items.rev().try_for_each(visit) } else { items.try_for_each(visit) }
    }

    /// The part that lies in `first..=first + last_offset`, as offsets from `first`. The two must overlap.
    fn within(self, first: u64, last_offset: u64) -> Self {
        Self { low: self.low.saturating_sub(first), high: (self.high - first).min(last_offset), ..self }
    }
}

/// The bytes that the allocator spends on `count` items.
fn allocated<T>(count: usize) -> usize {
    if count == 0 { 0 } else { size_class(count * size_of::<T>()) }
}

/// Makes room for one more item. `Vec` would begin with four, but most arrays have one slice.
fn reserve_one<T>(items: &mut Vec<T>) {
    if items.len() == items.capacity() {
        items.reserve_exact(items.len().max(1));
    }
}

/// Gives memory back once three quarters of it are unused.
fn release_unused<T>(items: &mut Vec<T>) {
    if items.len() * 4 <= items.capacity() {
        items.shrink_to(items.len() * 2);
    }
}
