//! Gives out the least free number, so that numbers stay dense however long an index lives.

use crate::collections::Tree;

#[derive(Clone, Debug, Default)]
pub(super) struct Numbering {
    /// The greatest number in use.
    greatest: u32,
    /// The runs of free numbers below it: the first of each by its last.
    gaps: Tree<u32, u32>,
}

impl Numbering {
    /// Memory ends long before the numbers do, since each takes about 100 bytes.
    pub fn take(&mut self) -> u32 {
        let Some((&last, &first)) = self.gaps.first_from(&0) else {
            self.greatest += 1;
            return self.greatest;
        };
        if first == last {
            self.gaps.remove(&last);
        } else {
            self.gaps.insert(last, first + 1);
        }
        first
    }

    pub fn release(&mut self, number: u32) {
        let first = self.gaps.remove(&(number - 1)).unwrap_or(number);
        if number == self.greatest {
            self.greatest = first - 1;
            return;
        }
        let next_gap = self.gaps.first_from(&number).filter(|(_, start)| **start == number + 1);
        self.gaps.insert(next_gap.map_or(number, |(last, _)| *last), first);
    }

    pub fn bytes(&self) -> usize {
        self.gaps.bytes()
    }

    /// The count of numbers in use.
    pub fn recount(&self) -> usize {
        self.greatest as usize - self.gaps.iter().map(|(last, first)| (last - first) as usize + 1).sum::<usize>()
    }
}
