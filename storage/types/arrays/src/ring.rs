//! An array as a ring. It keeps no size of its own: the length and the cursor say where the ring wraps and what is newest.

use crate::array::Array;
use crate::slice::SparseLimits;

impl Array {
    /// The index before the cursor, or the last one if nothing was inserted.
    fn newest(&self) -> u64 {
        if self.cursor == 0 { self.length().saturating_sub(1) } else { self.cursor - 1 }
    }

    /// The index `steps` before `index`, going round at most once.
    fn before(&self, index: u64, steps: u64) -> u64 {
        if steps <= index { index - steps } else { self.length() - (steps - index) }
    }

    /// The last `count` positions, newest first. They may be holes, but are no more than the array has elements.
    pub fn last_indexes(&self, count: u64) -> impl DoubleEndedIterator<Item = u64> + ExactSizeIterator {
        (0..count.min(self.count()) as usize).map(|steps| self.before(self.newest(), steps as u64))
    }

    /// Whether the array is a ring of `size` positions without moving any element.
    #[must_use]
    pub fn fits_ring(&self, size: u64) -> bool {
        let length = self.length();
        let has_wrapped = (1..length).contains(&self.cursor);
        size == length || size > length && !has_wrapped
    }

    /// Prepares for insertions into a ring of `size` positions. If the array is longer, or has wrapped at a smaller size, its
    /// newest elements move to the front, oldest first. Those beyond `size` or behind a hole are dropped.
    pub fn fit_ring(&mut self, size: u64, limits: SparseLimits) {
        if self.fits_ring(size) {
            return;
        }
        let length = self.length();
        let newest = self.newest() % length;
        let element_before = |steps| self.get(self.before(newest, steps));
        let kept = (0..size.min(length)).map_while(element_before).count() as u64;
        let mut ring = Array::new(self.slice_size());
        for element in (0..kept).rev().filter_map(element_before) {
            ring.set_element(ring.cursor, element, limits);
            ring.cursor += 1;
        }
        *self = ring;
    }

    /// Puts `text` at the cursor, taken modulo the positive `size`. Returns its index.
    pub fn push_ring(&mut self, size: u64, text: &[u8], limits: SparseLimits) -> u64 {
        let index = self.cursor % size;
        self.set(index, text, limits);
        self.cursor = index + 1;
        index
    }
}
