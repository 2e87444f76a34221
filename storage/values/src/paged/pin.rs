//! Keeps the pages of a request in memory from their load until it has run. The tree's other pages may leave meanwhile.

use super::child::WantedPage;
use super::tree::{PageTree, lock};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// How many pins each page has, by its number.
pub(super) type PinCounts = BTreeMap<u64, usize>;

/// Keeps a tree's root and some of its pages.
#[derive(Debug)]
pub struct PagePin {
    counts: Arc<Mutex<PinCounts>>,
    numbers: Vec<u64>,
}

impl Drop for PagePin {
    fn drop(&mut self) {
        let mut counts = lock(&self.counts);
        for number in &self.numbers {
            let others = counts.remove(number).map(|count| count - 1).filter(|others| *others > 0);
            counts.extend(others.map(|others| (*number, others)));
        }
    }
}

impl PageTree {
    /// The pages need not have arrived.
    #[must_use]
    pub fn pin(&self, pages: &[WantedPage]) -> PagePin {
        let (mut counts, numbers) = (lock(&self.pins), Vec::from_iter(pages.iter().map(|wanted| wanted.page.number)));
        numbers.iter().for_each(|number| *counts.entry(*number).or_default() += 1);
        PagePin { counts: self.pins.clone(), numbers }
    }

    /// Whether a request has a pin, so that the key must stay in memory.
    #[must_use]
    pub fn is_pinned(&self) -> bool {
        Arc::strong_count(&self.pins) > 1
    }
}
