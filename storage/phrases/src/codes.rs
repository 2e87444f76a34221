//! The form of a coded text. It is a series of symbols, each in the codes of the present context:
//!
//! | symbol | followed by | stands for |
//! | --- | --- | --- |
//! | a byte | | itself |
//! | `RARE_BYTE` | eight bits | a byte that has no code in this context |
//! | `PHRASE` | the code of a phrase | that phrase |
//! | `SUCCESSOR` | | the phrase that mostly came next after the last one |

use crate::context::{CONTEXTS, Context};
use crate::huffman::{self, Code};

pub(crate) const RARE_BYTE: usize = 256;
pub(crate) const PHRASE: usize = 257;
pub(crate) const SUCCESSOR: usize = 258;
pub(crate) const SYMBOLS: usize = 259;

/// The longest codes. They decide the sizes of the decoder's tables.
pub(crate) const SYMBOL_BITS: u32 = 9;
pub(crate) const PHRASE_BITS: u32 = 12;

/// What follows a phrase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sequel {
    pub context: Context,
    pub successor: u16,
}

/// How often each symbol and phrase was coded.
pub(crate) struct Counts {
    pub symbols: [[u32; SYMBOLS]; CONTEXTS],
    pub phrases: Vec<u32>,
}

/// The code of each symbol in each context, and of each phrase.
pub(crate) struct Codes {
    pub symbols: [Vec<Code>; CONTEXTS],
    pub phrases: Vec<Code>,
}

impl Codes {
    pub fn new(counts: Counts) -> Self {
        let symbols = counts.symbols.map(|mut counts| {
            // Any text must have a code.
            for count in &mut counts[RARE_BYTE..] {
                *count += 1;
            }
            huffman::codes(&counts, SYMBOL_BITS)
        });
        let uses: Vec<u32> = counts.phrases.iter().map(|count| count + 1).collect();
        Self { symbols, phrases: huffman::codes(&uses, PHRASE_BITS) }
    }
}
