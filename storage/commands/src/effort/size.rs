//! The size of a value in steps, and the number of steps that make a request long.

use simurgh_arrays::Array;
use simurgh_protocol::knobs::Knob;
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::StoredRef;
use simurgh_values::shrinking::Shape;

/// This many steps take about a millisecond, and starting a thread a twentieth of that.
pub(super) const LONG_STEPS: usize = 32_768;
/// For bytes that are copied or scanned.
pub(super) const BYTES_PER_STEP: usize = 256;
/// For bytes that are looked at one by one.
pub(super) const DECODED_BYTES_PER_STEP: usize = 16;
/// For bytes that are shrunk or expanded.
pub(super) const CODED_BYTES_PER_STEP: usize = 8;
/// Dropping whole nodes of a list or stream is this many times quicker than visiting their elements.
pub(super) const DROPPING_SPEEDUP: usize = 16;

/// The steps from which on work is long.
#[must_use]
#[inline]
pub fn long_steps() -> usize {
    Knob::LongCommand.or(LONG_STEPS)
}

/// Ordered by the number of elements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ValueSize {
    pub elements: usize,
    /// The steps of a visit of all elements.
    pub steps: usize,
}

impl ValueSize {
    pub fn new(elements: usize, bytes: usize) -> Self {
        Self { elements, steps: elements.saturating_add(bytes / BYTES_PER_STEP) }
    }

    pub fn of_shrunk(entry: StoredRef<'_>) -> Option<Self> {
        let (table, size) = entry.shrunk_size()?;
        let elements = if matches!(table.shape, Shape::String) { 1 } else { size };
        Some(Self { elements, steps: elements + entry.bytes_to_expand() / CODED_BYTES_PER_STEP })
    }

    pub fn of(collection: &Collection) -> Self {
        if !matches!(collection, Collection::Extension(_)) {
            return Self::new(collection.len(), collection.bytes());
        }
        match Array::of(collection) {
            Some(array) => Self::new(array.count() as usize, collection.bytes()),
            None => Self { elements: 1, steps: collection.bytes() / DECODED_BYTES_PER_STEP },
        }
    }

    pub fn plus(self, other: Self) -> Self {
        Self { elements: self.elements.saturating_add(other.elements), steps: self.steps.saturating_add(other.steps) }
    }

    /// The steps for `count` elements of average size, or for all if there are fewer.
    pub fn part(self, count: usize) -> usize {
        self.repeated(count.min(self.elements))
    }

    /// The steps for `count` elements of average size.
    pub fn repeated(self, count: usize) -> usize {
        self.steps.saturating_mul(count).checked_div(self.elements).unwrap_or(0)
    }

    /// Whether a visit of up to `count` elements can be long.
    pub fn is_long_for(self, count: usize) -> bool {
        self.part(count) >= long_steps()
    }
}
