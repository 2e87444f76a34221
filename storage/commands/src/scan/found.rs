//! Collects the results of one HSCAN, SSCAN or ZSCAN call, and decides when the call stops.

use crate::scan::options::ScanOptions;
use simurgh_protocol::Reply;
use simurgh_values::packed::listpack::Item;

/// Steps through a table that a call takes at most for each element it is asked for: many may find none.
pub(crate) const STEPS_PER_ELEMENT: u64 = 10;

/// The results so far. They are buffered because the next cursor precedes them in the reply.
pub(crate) struct ScanResults {
    reply: Reply,
    items: usize,
    seen: u64,
}

impl ScanResults {
    /// Nothing yet.
    pub fn new(reply: &Reply) -> Self {
        Self { reply: reply.for_part(), items: 0, seen: 0 }
    }

    /// An element of this name has come up. If it is asked for, `write` answers it, and says in how many items.
    pub fn meet(&mut self, name: &Item<'_>, options: &ScanOptions, write: impl FnOnce(&mut Reply) -> usize) {
        self.seen += 1;
        if name.with_text(|text| options.wants(text)) {
            self.items += write(&mut self.reply);
        }
    }

    /// Walks on from `cursor` by `step`, which gives the next one, until enough elements were seen; the cursor there, 0 at the end.
    pub fn walk(&mut self, mut cursor: u64, options: &ScanOptions, mut step: impl FnMut(&mut Self, u64) -> u64) -> u64 {
        let steps_max = options.count.saturating_mul(STEPS_PER_ELEMENT);
        for _ in 0..steps_max {
            cursor = step(self, cursor);
            if cursor == 0 || self.seen >= options.count {
                break;
            }
        }
        cursor
    }

    /// Replies with the next cursor and the results.
    pub fn answer(&self, cursor: u64, reply: &mut Reply) {
        reply.array(2);
        reply.bulk(itoa::Buffer::new().format(cursor).as_bytes());
        reply.array(self.items);
        reply.append(&self.reply);
    }
}
