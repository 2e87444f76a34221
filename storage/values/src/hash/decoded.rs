//! The rows of a packed hash, decoded once for a command that names many fields. Searching and changing the packed list for each field
//! would take the square of their number.

use super::packed::{PAIR, TRIPLE, rows};
use super::{HashRow, expiry_after};
use crate::entry::Expiry;
use crate::packed::listpack::{Item, Listpack};

/// Whether decoding all of so many rows pays for finding or changing so many fields. 20 fields pay for 40 rows, and 64 for 512.
pub(super) fn is_worth_decoding(fields: usize, rows: usize) -> bool {
    fields >= 4 && rows / (fields / 8).max(2) <= fields
}

/// Rows in their packed order. Changes give the same list as `packed.rs` would give one by one.
pub(super) struct DecodedRows<'a> {
    list: &'a Listpack,
    /// Each row has the turn in which it last moved, or 0.
    rows: Vec<(HashRow<'a>, isize)>,
    stride: usize,
    turns: isize,
    /// Where the last field was found.
    last: usize,
}

impl<'a> DecodedRows<'a> {
    pub fn new(list: &'a Listpack, stride: usize) -> Self {
        let mut decoded = Vec::with_capacity(list.len() / stride);
        decoded.extend(rows(list, stride).map(|row| (row, 0)));
        Self { list, rows: decoded, stride, turns: 0, last: 0 }
    }

    /// Fields are mostly named in the order in which they were set. Those with one expiry lie in the opposite order.
    fn position(&mut self, field: Item<'_>) -> Option<usize> {
        let is_at = |at: &usize| self.rows.get(*at).is_some_and(|(row, _)| row.field.same(&field));
        let neighbour = [self.last + 1, self.last.wrapping_sub(1)].into_iter().find(is_at);
        self.last = neighbour.or_else(|| self.rows.iter().position(|(row, _)| row.field.same(&field)))?;
        Some(self.last)
    }

    pub fn find(&mut self, field: &[u8]) -> Option<HashRow<'a>> {
        self.position(Item::from(field)).map(|at| self.rows[at].0)
    }

    /// Gives the row that [`DecodedRows::find`] has just found another expiry, or none.
    pub fn set_expiry_of_found(&mut self, expires_at: Option<i64>) {
        // A payload from elsewhere may keep an integer as text.
        let canonical = |item: Item<'a>| if let Item::Bytes(text) = item { Item::from(text) } else { item };
        let HashRow { field, value, .. } = self.rows[self.last].0;
        self.rows[self.last] = self.moved(HashRow { field: canonical(field), value: canonical(value), expires_at });
    }

    /// Sets a field. Returns whether it is new.
    pub fn set(&mut self, field: &'a [u8], value: &'a [u8], expiry: Expiry) -> bool {
        let (field, value) = (Item::from(field), Item::from(value));
        let Some(at) = self.position(field) else {
            let row = self.moved(HashRow { field, value, expires_at: expiry_after(expiry, None) });
            self.rows.push(row);
            return true;
        };
        let before = self.rows[at].0.expires_at;
        if expiry == Expiry::Keep || (expiry == Expiry::Clear && before.is_none()) {
            self.rows[at].0.value = value;
        } else {
            self.rows[at] = self.moved(HashRow { field, value, expires_at: expiry_after(expiry, before) });
        }
        false
    }

    /// A row with an expiry goes before those of the same moment, and one without goes to the end.
    fn moved(&mut self, row: HashRow<'a>) -> (HashRow<'a>, isize) {
        self.turns += 1;
        (row, if row.expires_at.is_some() { -self.turns } else { self.turns })
    }

    pub fn has_moved_any(&self) -> bool {
        self.turns > 0
    }

    pub fn pack(mut self) -> Listpack {
        debug_assert!(self.stride == TRIPLE || self.rows.iter().all(|(row, _)| row.expires_at.is_none()));
        if self.stride != PAIR {
            self.rows.sort_by_key(|(row, turn)| (row.expires_at.is_none(), row.expires_at, *turn));
        }
        let mut items = Vec::with_capacity(self.rows.len() * self.stride);
        for (row, _) in &self.rows {
            items.extend_from_slice(&[row.field, row.value, Item::Int(row.expires_at.unwrap_or(0))][..self.stride]);
        }
        self.list.rebuilt(&items)
    }
}
