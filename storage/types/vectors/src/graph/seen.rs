//! The numbers that a search has met. Its memory follows the search, however large the graph is.

/// Up to this many numbers get one bit each. Clearing these 16 KiB is quicker than hashing.
const BITMAP_NUMBERS_MAX: u32 = 1 << 17;
const FIRST_CELLS: usize = 2048;
const FREE: u32 = u32::MAX;

/// A set of numbers that only grows.
pub enum Seen {
    Bitmap(Vec<u64>),
    /// Open addressing, at most half full.
    Table {
        cells: Vec<u32>,
        len: usize,
    },
}

impl Seen {
    /// Makes a set for the numbers below `end`.
    pub fn new(end: u32) -> Self {
        if end <= BITMAP_NUMBERS_MAX {
            return Self::Bitmap(vec![0; end.div_ceil(64) as usize]);
        }
        Self::Table { cells: vec![FREE; FIRST_CELLS], len: 0 }
    }

    /// Returns whether the number is new.
    #[inline]
    pub fn insert(&mut self, number: u32) -> bool {
        match self {
            Self::Bitmap(words) => {
                let (word, bit) = (&mut words[number as usize / 64], 1 << (number % 64));
                let is_new = *word & bit == 0;
                *word |= bit;
                is_new
            }
            Self::Table { cells, len } => {
                if *len >= cells.len() / 2 {
                    *cells = grown(cells);
                }
                let is_new = put(cells, number);
                *len += usize::from(is_new);
                is_new
            }
        }
    }
}

#[inline]
fn put(cells: &mut [u32], number: u32) -> bool {
    let mask = cells.len() - 1;
    let mut at = (u64::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize & mask;
    while cells[at] != FREE && cells[at] != number {
        at = (at + 1) & mask;
    }
    std::mem::replace(&mut cells[at], number) == FREE
}

#[cold]
fn grown(cells: &[u32]) -> Vec<u32> {
    let mut larger = vec![FREE; 4 * cells.len()];
    for number in cells.iter().filter(|number| **number != FREE) {
        put(&mut larger, *number);
    }
    larger
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_new_only_once_in_both_forms() {
        for end in [BITMAP_NUMBERS_MAX, u32::MAX] {
            let (mut seen, numbers) = (Seen::new(end), (0..5000).map(|step| step * (end / 5000)));
            assert!(numbers.clone().all(|number| seen.insert(number)));
            assert!(numbers.clone().all(|number| !seen.insert(number)));
        }
    }
}
