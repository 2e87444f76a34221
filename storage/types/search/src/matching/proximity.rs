//! Whether the words of an intersection stand close enough together.

use super::Step;
use crate::budget::Budget;

pub(super) struct Proximity {
    /// The most other words between the first and the last.
    slop: usize,
    in_order: bool,
    /// The positions of each operand in the present document. One without positions, such as a tag, does not count.
    pub lists: Vec<Vec<u32>>,
}

impl Proximity {
    pub fn new(slop: Option<u32>, in_order: bool, operands: usize) -> Option<Self> {
        let is_limited = (slop.is_some() || in_order) && operands > 1;
        is_limited.then(|| Self {
            slop: slop.unwrap_or(u32::MAX) as usize,
            in_order,
            lists: vec![Vec::new(); operands],
        })
    }

    pub fn holds(&self, budget: &mut Budget<'_>) -> Step<bool> {
        let mut lists: Vec<&[u32]> = self.lists.iter().map(Vec::as_slice).filter(|list| !list.is_empty()).collect();
        if lists.len() < 2 {
            return Ok(true);
        }
        let width_max = self.slop + lists.len() - 1;
        loop {
            budget.spend(1 + lists.len() / 4)?;
            let Some((earliest, width)) = (if self.in_order { ordered(&mut lists) } else { unordered(&lists) }) else {
                return Ok(false);
            };
            if (1..=width_max).contains(&width) {
                return Ok(true);
            }
            lists[earliest] = &lists[earliest][1..];
        }
    }
}

/// Drops positions until the first ones ascend. Returns the list with the earliest of them, and their span.
fn ordered(lists: &mut [&[u32]]) -> Option<(usize, usize)> {
    let first = *lists[0].first()?;
    let mut last = first;
    for list in &mut lists[1..] {
        *list = &list[list.partition_point(|position| *position <= last)..];
        last = *list.first()?;
    }
    Some((0, (last - first) as usize))
}

fn unordered(lists: &[&[u32]]) -> Option<(usize, usize)> {
    let (mut earliest, mut last) = ((u32::MAX, 0), 0);
    for (number, list) in lists.iter().enumerate() {
        earliest = earliest.min((*list.first()?, number));
        last = last.max(list[0]);
    }
    Some((earliest.1, (last - earliest.0) as usize))
}

/// The least distance between positions of two lists that are not empty.
pub(super) fn least_distance(mut left: &[u32], mut right: &[u32]) -> u32 {
    let mut least = u32::MAX;
    while let ([a, after_a @ ..], [b, after_b @ ..]) = (left, right) {
        least = least.min(a.abs_diff(*b));
        (left, right) = if a < b { (after_a, right) } else { (left, after_b) };
    }
    least
}
