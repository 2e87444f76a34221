//! The form of a short text. It is a series of symbols, each in the codes of the present context:
//!
//! | symbol | followed by | stands for |
//! | --- | --- | --- |
//! | a byte | | itself |
//! | `RARE_BYTE` | eight bits | a byte that has no code in this context |
//! | `SUCCESSOR` | | the phrase that mostly came next after the last one |
//! | `RARE_BYTE` plus a width | so many bits | the phrase whose rank has these bits below its highest one |
//!
//! The commonest phrase has the lowest rank. So its code is short, and what a decoder needs most lies close together.

use crate::context::{CONTEXTS, Context};
use crate::huffman::{self, Code};
use std::cmp::Reverse;

pub(crate) const RARE_BYTE: usize = 256;
pub(crate) const SUCCESSOR: usize = RARE_BYTE + 1;
pub(crate) const SYMBOLS: usize = RARE_BYTE + WIDTH_MAX as usize + 1;

/// The longest code of a symbol. It decides the size of the decoder's table.
pub(crate) const SYMBOL_BITS: u32 = 9;
/// The most bits behind the symbol of a phrase.
pub(crate) const WIDTH_MAX: u32 = 11;
/// The widths of lower ranks would give the symbols `RARE_BYTE` and `SUCCESSOR`.
pub(crate) const FIRST_RANK: u16 = 4;
pub(crate) const RANKS: usize = 2 << WIDTH_MAX;

/// What follows a phrase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sequel {
    pub context: Context,
    pub successor: u16,
}

/// The place of a phrase among those that are named most often.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank(pub u16);

impl Rank {
    /// The rank of each phrase, from how often each is named.
    pub fn by_counts(counts: &[u32]) -> Vec<Self> {
        let mut numbers = Vec::from_iter(0..counts.len());
        numbers.sort_by_key(|number| Reverse(counts[*number]));
        let mut ranks = vec![Self::default(); counts.len()];
        for (number, rank) in numbers.into_iter().zip(FIRST_RANK..) {
            ranks[number] = Self(rank);
        }
        ranks
    }

    pub fn symbol(self) -> usize {
        RARE_BYTE + self.0.ilog2() as usize
    }

    /// The bits behind its symbol.
    pub fn code(self) -> Code {
        let width = self.0.ilog2();
        Code { bits: self.0 ^ 1 << width, length: width as u8 }
    }
}

/// How often each symbol was coded in each context.
pub(crate) type Counts = [[u32; SYMBOLS]; CONTEXTS];

/// The code of each symbol in each context, and the rank of each phrase.
pub(crate) struct Codes {
    pub symbols: [Vec<Code>; CONTEXTS],
    pub ranks: Vec<Rank>,
}

impl Codes {
    pub fn new(counts: &Counts, ranks: Vec<Rank>) -> Self {
        let last_symbol = ranks.iter().max().map_or(RARE_BYTE, |rank| rank.symbol());
        let symbols = counts.map(|mut counts| {
            // Any text must have a code.
            for count in &mut counts[RARE_BYTE..=last_symbol] {
                *count += 1;
            }
            huffman::codes(&counts, SYMBOL_BITS)
        });
        Self { symbols, ranks }
    }
}
