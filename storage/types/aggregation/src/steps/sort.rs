//! SORTBY: keeps the best rows, and passes them on in order.

use std::cmp::Ordering;
use std::mem;

use super::{Receiver, Window};
use crate::budget::{BYTES_PER_UNIT, Budget};
use crate::error::Result;
use crate::value::{Value, bytes_of};

/// A column to sort by.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SortKey {
    pub(crate) column: usize,
    pub(crate) descending: bool,
}

/// Keeps the best rows up to the end of its window. Equal rows stay in the order of their arrival.
#[derive(Debug, Clone)]
pub(crate) struct Sorter {
    window: Window,
    table: Table,
    /// Once it is as long as the window's end, this is a heap with the worst row first.
    entries: Vec<Entry>,
    arrivals: u64,
}

/// The kept rows, one after the other.
#[derive(Debug, Clone)]
struct Table {
    keys: Vec<SortKey>,
    width: usize,
    cells: Vec<Value>,
}

#[derive(Debug, Clone, Copy)]
struct Entry {
    /// Of the first key. It decides most comparisons without a look at the rows.
    abbreviation: u64,
    arrival: u64,
    /// The row's first cell.
    start: usize,
}

impl Table {
    fn row(&self, entry: &Entry) -> &[Value] {
        &self.cells[entry.start..][..self.width]
    }

    fn row_mut(&mut self, entry: &Entry) -> &mut [Value] {
        &mut self.cells[entry.start..][..self.width]
    }

    fn compare_rows(&self, left: &[Value], right: &[Value]) -> Ordering {
        let mut orders = self.keys.iter().map(|key| left[key.column].sort_order(&right[key.column], key.descending));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    }

    fn compare(&self, left: &Entry, right: &Entry) -> Ordering {
        let by_rows = || self.compare_rows(self.row(left), self.row(right)).then(left.arrival.cmp(&right.arrival));
        left.abbreviation.cmp(&right.abbreviation).then_with(by_rows)
    }
}

impl Sorter {
    /// `keys` must not be empty.
    pub(crate) fn new(keys: Vec<SortKey>, window: Window) -> Self {
        Self { window, table: Table { keys, width: 0, cells: Vec::new() }, entries: Vec::new(), arrivals: 0 }
    }

    /// Takes the values out of `row`, if it is among the best.
    pub(crate) fn add(&mut self, row: &mut [Value], budget: &mut Budget<'_>) -> Result<()> {
        let key_bytes: usize = self.table.keys.iter().map(|key| row[key.column].heap_bytes()).sum();
        let comparison = 1 + key_bytes / BYTES_PER_UNIT;
        budget.spend(comparison)?;
        let first = self.table.keys[0];
        let abbreviation = row[first.column].abbreviation(first.descending);
        let entry = Entry { abbreviation, arrival: self.arrivals, start: self.table.cells.len() };
        self.arrivals += 1;
        let has_room = self.entries.len() < self.window.end();
        if !has_room && !self.beats_worst(&entry, row) {
            return Ok(());
        }
        // This pays for the row's way through the heap, and for its part in the final sort.
        budget.spend(comparison * (self.entries.len() + 1).ilog2() as usize)?;
        if has_room { self.append(entry, row, budget) } else { self.replace_worst(entry, row, budget) }
    }

    fn beats_worst(&self, entry: &Entry, row: &[Value]) -> bool {
        self.entries.first().is_some_and(|worst| {
            let by_rows = || self.table.compare_rows(row, self.table.row(worst));
            entry.abbreviation.cmp(&worst.abbreviation).then_with(by_rows).is_lt()
        })
    }

    fn append(&mut self, entry: Entry, row: &mut [Value], budget: &mut Budget<'_>) -> Result<()> {
        budget.keep(size_of::<Entry>() + bytes_of(row))?;
        self.table.width = row.len();
        self.table.cells.extend(row.iter_mut().map(mem::take));
        self.entries.push(entry);
        if self.entries.len() == self.window.end() {
            (0..self.entries.len() / 2).rev().for_each(|parent| self.sift_down(parent));
        }
        Ok(())
    }

    fn replace_worst(&mut self, entry: Entry, row: &mut [Value], budget: &mut Budget<'_>) -> Result<()> {
        let worst = self.entries[0];
        budget.release(bytes_of(self.table.row(&worst)));
        budget.keep(bytes_of(row))?;
        for (cell, value) in self.table.row_mut(&worst).iter_mut().zip(row) {
            *cell = mem::take(value);
        }
        self.entries[0] = Entry { start: worst.start, ..entry };
        self.sift_down(0);
        Ok(())
    }

    fn sift_down(&mut self, mut parent: usize) {
        loop {
            let mut worst = parent;
            for child in (2 * parent + 1..self.entries.len()).take(2) {
                if self.table.compare(&self.entries[child], &self.entries[worst]).is_gt() {
                    worst = child;
                }
            }
            if worst == parent {
                return;
            }
            self.entries.swap(parent, worst);
            parent = worst;
        }
    }

    /// All rows that it has kept, also those before its window, in no order.
    pub(crate) fn into_rows(mut self) -> impl Iterator<Item = Vec<Value>> {
        self.entries.into_iter().map(move |entry| self.table.row_mut(&entry).iter_mut().map(mem::take).collect())
    }

    /// Hands over the rows of the window in their order.
    pub(crate) fn drain(mut self, budget: &mut Budget<'_>, receive: Receiver<'_>) -> Result<()> {
        self.entries.sort_unstable_by(|left, right| self.table.compare(left, right));
        self.entries.iter().skip(self.window.offset).try_for_each(|entry| receive(self.table.row_mut(entry), budget))
    }
}
