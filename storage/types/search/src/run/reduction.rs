//! The portion of an aggregation that one index makes: all its rows reduced, or one page of a cursor.

use super::finish::set_scores;
use super::part::{Body, Hit};
use crate::budget::Budget;
use crate::collections::Key;
use crate::error::Result;
use crate::index::Merge;
use crate::request::{Flow, Page, Request};
use simurgh_aggregation::{PartRun, Value};

/// A page may take this small a part of its query's memory for each of its hits and of the rows that it reads ahead.
const MEMORY_SHARE: usize = 4;
/// A cursor keeps what was read ahead while it is idle.
const AHEAD_BYTES_MAX: usize = 256 << 10;

/// Passes rows into the first steps of a pipeline.
pub(super) struct Reduction {
    run: PartRun,
    late: Vec<(usize, usize)>,
}

impl Reduction {
    pub fn new(flow: &Flow, seed: u64, bytes_max: usize) -> Self {
        Self { run: flow.pipeline.start_part(seed, bytes_max), late: flow.late.clone() }
    }

    pub fn push(&mut self, key: &Key, values: &mut [Value], score: f64, budget: &mut Budget<'_>) -> Result<()> {
        set_scores(&self.late, values, &[Some(score)]);
        Ok(self.run.push(key, values, &mut |steps| budget.spend(steps).is_ok())?)
    }

    pub fn is_satisfied(&self, pager: Option<&Pager>) -> bool {
        self.run.is_satisfied() || pager.is_some_and(|pager| pager.is_filled_by(&self.run))
    }

    pub fn finish(self, pager: Option<Pager>) -> Body {
        let is_filled = pager.as_ref().is_some_and(|pager| pager.is_filled_by(&self.run));
        Body::Reduced(self.run.finish(), pager.and_then(|pager| pager.end(is_filled)))
    }
}

/// Knows how far one page reaches.
pub(super) struct Pager {
    page: Page,
    /// It looks at so many matches at most.
    pub matches_max: usize,
    ahead_bytes: usize,
    matches: usize,
    last: Option<Key>,
}

impl Pager {
    pub fn new(page: &Page, flow: &Flow, request: &Request, merge: Merge) -> Self {
        let bytes = request.bytes_max / MEMORY_SHARE;
        let matches_max = match merge {
            // Such a part sends each match whole.
            Merge::ByKey => page.rows_min,
            Merge::Alone | Merge::Disjoint if flow.pipeline.filters_first() => {
                page.rows_max.max(bytes / size_of::<Hit>())
            }
            Merge::Alone | Merge::Disjoint => page.rows_max,
        };
        let matches_max = matches_max.min(page.rows_min.max(bytes / size_of::<Hit>())).max(1);
        Self { page: page.clone(), matches_max, ahead_bytes: bytes.min(AHEAD_BYTES_MAX), matches: 0, last: None }
    }

    pub fn note_match(&mut self, key: &Key) {
        self.matches += 1;
        self.last = Some(key.clone());
    }

    fn is_filled_by(&self, run: &PartRun) -> bool {
        run.passed() >= self.page.rows_min.max(1)
            && (run.passed() >= self.page.rows_max || run.bytes() > self.ahead_bytes)
    }

    /// The key of its last match, unless no other follows.
    pub fn end(self, is_filled: bool) -> Option<Key> {
        self.last.filter(|_| is_filled || self.matches == self.matches_max)
    }
}
