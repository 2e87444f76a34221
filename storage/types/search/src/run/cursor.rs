//! The finished rows of an aggregation with WITHCURSOR.

use super::answer::write_rows;
use crate::request::CursorOptions;
use crate::tape::write_count;
use simurgh_aggregation::{Format, Rows};
use simurgh_protocol::Reply;

/// Rows that FT.CURSOR READ sends in batches. It holds nothing of the index.
#[derive(Debug)]
pub struct Cursor {
    rows: Rows,
    next: usize,
    options: CursorOptions,
    format: Format,
    warnings: Vec<&'static str>,
}

impl Cursor {
    pub(super) fn new(rows: Rows, options: CursorOptions, format: Format, warnings: Vec<&'static str>) -> Self {
        Self { rows, next: 0, options, format, warnings }
    }

    /// The memory that it holds until it is dropped.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.rows.bytes()
    }

    /// After so long without a read it is to be dropped.
    #[must_use]
    pub fn idle_max_ms(&self) -> u64 {
        self.options.idle_max_ms
    }

    /// Writes the next batch, followed by `id` if rows are left and else by 0. Returns whether rows are left.
    ///
    /// A `count` also holds for later batches.
    pub fn write_next(&mut self, id: u64, count: Option<usize>, reply: &mut Reply) -> bool {
        self.options.count = count.filter(|count| *count > 0).unwrap_or(self.options.count);
        let batch = self.next..self.next.saturating_add(self.options.count).min(self.rows.len());
        self.next = batch.end;
        reply.array(2);
        write_rows(&self.rows, batch, self.format, &self.warnings, reply);
        let has_more = self.next < self.rows.len();
        write_count(if has_more { id } else { 0 }, reply);
        has_more
    }
}
