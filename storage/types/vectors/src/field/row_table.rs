//! The rows of a field. Their fronts and their backs lie in separate tables, so that a walk over fronts needs half as much of the
//! processor's caches.

use super::table::{PAGE_ROWS_MIN, Table};

/// A row in its two parts. The back is empty unless the [layout](super::layout) is split.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row<'a> {
    pub front: &'a [u8],
    pub back: &'a [u8],
}

/// A [`Row`] that is in no table.
pub struct OwnedRow {
    pub front: Vec<u8>,
    pub back: Vec<u8>,
}

impl Row<'_> {
    pub fn copied(self) -> OwnedRow {
        OwnedRow { front: self.front.to_vec(), back: self.back.to_vec() }
    }
}

impl OwnedRow {
    pub fn row(&self) -> Row<'_> {
        Row { front: &self.front, back: &self.back }
    }
}

#[derive(Clone, Debug)]
pub struct RowTable {
    fronts: Table,
    backs: Option<Box<Table>>,
}

impl RowTable {
    pub fn new((front_bytes, back_bytes): (usize, usize)) -> Self {
        let backs = (back_bytes > 0).then(|| Box::new(Table::new(back_bytes, PAGE_ROWS_MIN)));
        // The allocator would put pages of one size class between each other.
        let front_rows = if backs.is_some() { 2 * PAGE_ROWS_MIN } else { PAGE_ROWS_MIN };
        Self { fronts: Table::new(front_bytes, front_rows), backs }
    }

    /// Adds up a figure of both tables.
    pub fn sum(&self, figure: fn(&Table) -> usize) -> usize {
        figure(&self.fronts) + self.backs.as_deref().map_or(0, figure)
    }

    #[inline]
    pub fn front(&self, index: u32) -> &[u8] {
        self.fronts.row(index)
    }

    #[inline]
    pub fn back(&self, index: u32) -> &[u8] {
        self.backs.as_ref().map_or(&[], |backs| backs.row(index))
    }

    pub fn push(&mut self, row: Row<'_>) {
        self.fronts.push(row.front);
        self.backs.iter_mut().for_each(|backs| backs.push(row.back));
    }

    pub fn pop(&mut self) {
        self.fronts.pop();
        self.backs.iter_mut().for_each(|backs| backs.pop());
    }

    pub fn set(&mut self, index: u32, row: Row<'_>) {
        self.fronts.set(index, row.front);
        self.backs.iter_mut().for_each(|backs| backs.set(index, row.back));
    }
}
