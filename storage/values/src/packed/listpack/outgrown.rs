//! An *outgrown* listpack holds a hash, set or sorted set that Redis would have made a table, because an element was too long.
//!
//! A table's frame would outweigh so few elements, so they stay packed. Clients and files see a table all the same. The mark is the
//! list's last byte, so it goes wherever the bytes go, and no change of elements touches it. Such bytes are no listpack to others.

use super::Listpack;

/// Stands in the place of the end marker.
const OUTGROWN_END: u8 = 0xfe;

/// An outgrown listpack of more bytes becomes a table.
pub const OUTGROWN_BYTES_MAX: usize = 8 << 10;

impl Listpack {
    /// Whether it is outgrown. See the file's head.
    #[must_use]
    #[inline]
    pub fn is_outgrown(&self) -> bool {
        self.as_bytes()[self.end()] == OUTGROWN_END
    }

    /// Marks it as outgrown, for good.
    pub(crate) fn outgrow(&mut self) {
        *self.0.body_mut().last_mut().expect("a list has an end") = OUTGROWN_END;
    }

    /// Whether it is outgrown, and too large to stay packed.
    #[inline]
    pub(crate) fn needs_table(&self) -> bool {
        self.as_bytes().len() > OUTGROWN_BYTES_MAX && self.is_outgrown()
    }

    /// A list of `items` that is outgrown if this one is.
    pub(crate) fn rebuilt(&self, items: &[super::Item<'_>]) -> Self {
        let mut list = Self::of(items);
        if self.is_outgrown() {
            list.outgrow();
        }
        list
    }
}
