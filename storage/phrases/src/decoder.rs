//! Turns codes back into text.
//!
//! Each look into a table must wait for the one before it, so their number decides the speed. One look therefore decodes as many
//! symbols as fit into its bits, and holds all that the next look needs.

use crate::bits::{BitReader, WINDOW_BITS};
use crate::codebook::SLACK;
use crate::codes::{Codes, PHRASE_BITS, RARE_BYTE, SUCCESSOR, SYMBOL_BITS, Sequel};
use crate::context::{CONTEXTS, Context};
use crate::dictionary::{COPIED_BYTES, Dictionary, NONE};
use crate::huffman::Code;
use std::hint::select_unpredictable;

/// So many steps and then the code of a phrase fit into the reader's window.
const STEPS_PER_FILL: usize = ((WINDOW_BITS - PHRASE_BITS) / SYMBOL_BITS) as usize;
const STEP_BYTES_MAX: usize = 2;
const ROW_CELLS: usize = 1 << SYMBOL_BITS;
/// The table has room for a power of two of contexts, so that a mask can stand in for the check of an index.
const ROWS: usize = CONTEXTS.next_power_of_two();

/// What some bits stand for.
///
/// | bits | hold |
/// | --- | --- |
/// | 0 to 5 | how many bits it takes |
/// | 6 and 7 | a symbol behind its bytes: 0 for none, or 1 for `RARE_BYTE`, 2 for `PHRASE` and 3 for `SUCCESSOR` |
/// | 9 to 12 | the next context, so that these bits are the start of its row |
/// | 14 and 15 | the number of its bytes |
/// | 16 to 31 | those bytes, or the number of a phrase |
#[derive(Clone, Copy, Debug, Default)]
struct Cell(u32);

impl Cell {
    fn new(bits: u32, context: Context, content: u16) -> Self {
        Self(bits | (context as u32) << SYMBOL_BITS | u32::from(content) << 16)
    }

    /// Decodes as much of `window` as one cell holds. `symbols` has the first symbol for each context and window.
    fn of_step(mut context: Context, window: usize, symbols: &[[(usize, u32); ROW_CELLS]]) -> Self {
        let mut bytes = [0; STEP_BYTES_MAX];
        let mut count = 0;
        let mut bits = 0;
        let ending = loop {
            let (symbol, length) = symbols[context as usize][window >> bits];
            if bits + length > SYMBOL_BITS || (symbol < RARE_BYTE && count == STEP_BYTES_MAX) {
                break 0;
            }
            bits += length;
            let Ok(byte) = u8::try_from(symbol) else { break symbol - RARE_BYTE + 1 };
            bytes[count] = byte;
            count += 1;
            context = context.after(byte);
        };
        Self(Self::new(bits, context, u16::from_le_bytes(bytes)).0 | (ending << 6 | count << 14) as u32)
    }

    #[inline(always)]
    fn bits(self) -> u32 {
        self.0 & 63
    }

    /// The symbol behind its bytes.
    #[inline(always)]
    fn ending(self) -> Option<usize> {
        (self.0 & 0xc0 != 0).then_some(RARE_BYTE - 1 + (self.0 >> 6 & 3) as usize)
    }

    /// Where the cells of the next context begin.
    #[inline(always)]
    fn next_row(self) -> usize {
        self.0 as usize & ((ROWS - 1) * ROW_CELLS)
    }

    #[inline(always)]
    fn count(self) -> usize {
        (self.0 >> 14 & 3) as usize
    }

    #[inline(always)]
    fn content(self) -> u16 {
        (self.0 >> 16) as u16
    }
}

#[derive(Clone, Copy, Debug)]
struct Phrase {
    /// From bit 8 on, where its text begins. Below that, the length of the text.
    place: u32,
    successor: Cell,
}

#[derive(Debug)]
pub(crate) struct Decoder {
    /// For each context, and the next bits.
    steps: Box<[Cell; ROWS * ROW_CELLS]>,
    /// For the next bits, the phrase whose code they begin with. Its length is a power of two.
    phrase_cells: Box<[Cell]>,
    phrases: Box<[Phrase]>,
}

/// For each value of the next bits, the symbol whose code they begin with, and the length of that code.
fn first_symbols(codes: &[Code]) -> [(usize, u32); ROW_CELLS] {
    let mut row = [(0, 0); _];
    for (symbol, code) in codes.iter().enumerate() {
        for place in code.places(SYMBOL_BITS) {
            row[place] = (symbol, code.length.into());
        }
    }
    row
}

impl Decoder {
    pub fn new(codes: &Codes, sequels: &[Sequel], dictionary: &Dictionary) -> Self {
        let symbols: Vec<_> = codes.symbols.iter().map(|codes| first_symbols(codes)).collect();
        let mut steps = Box::new([Cell::default(); _]);
        for (context, row) in Context::ALL.into_iter().zip(steps.chunks_mut(ROW_CELLS)) {
            for (window, cell) in row.iter_mut().enumerate() {
                *cell = Cell::of_step(context, window, &symbols);
            }
        }
        let cell_of = |number: u16, bits| Cell::new(bits, sequels[usize::from(number)].context, number);
        let phrase_bits = codes.phrases.iter().map(|code| code.length.into()).max().unwrap_or(0);
        let mut phrase_cells = vec![Cell::default(); 1 << phrase_bits];
        let mut phrases = Vec::with_capacity(sequels.len());
        for (number, (code, sequel)) in (0_u16..).zip(codes.phrases.iter().zip(sequels)) {
            for place in code.places(phrase_bits) {
                phrase_cells[place] = cell_of(number, code.length.into());
            }
            let range = dictionary.range_of(number);
            let successor = if sequel.successor == NONE { Cell::default() } else { cell_of(sequel.successor, 0) };
            phrases.push(Phrase { place: (range.start << 8 | range.len()) as u32, successor });
        }
        Self { steps, phrase_cells: phrase_cells.into(), phrases: phrases.into() }
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.steps) + size_of_val(&*self.phrase_cells) + size_of_val(&*self.phrases)
    }

    /// `texts` are those of the dictionary.
    #[inline]
    pub fn read(&self, texts: &[u8], coded: &[u8], out: &mut [u8]) {
        let length = out.len() - SLACK;
        let mut input = BitReader::new(coded);
        let mut cell = Cell::new(0, Context::Open, 0);
        let mut successor = Cell::default();
        let mut at = 0;
        while at < length {
            input.fill();
            at += self.read_bytes(&mut input, &mut cell, out[at..].first_chunk_mut().expect("the slack is longer"));
            // The last round may have read beyond the codes.
            let Some(symbol) = cell.ending().filter(|_| at < length) else { continue };
            if symbol == RARE_BYTE {
                out[at] = input.peek(8) as u8;
                input.skip(8);
                cell = Cell::new(0, Context::ALL[cell.next_row() / ROW_CELLS].after(out[at]), 0);
                at += 1;
                continue;
            }
            // A successor has no code. A look at a random cell would mostly miss the cache.
            let mask = select_unpredictable(symbol == SUCCESSOR, 0, self.phrase_cells.len() - 1);
            let named = self.phrase_cells[input.peek(PHRASE_BITS) & mask];
            cell = select_unpredictable(symbol == SUCCESSOR, successor, named);
            input.skip(cell.bits());
            let phrase = self.phrases[usize::from(cell.content())];
            successor = phrase.successor;
            at += phrase.copy(texts, &mut out[at..]);
        }
    }

    /// Decodes a few bytes, up to the next other symbol. Returns their number, and leaves the last step in `cell`.
    #[inline(always)]
    fn read_bytes(&self, input: &mut BitReader<'_>, cell: &mut Cell, out: &mut [u8; SLACK]) -> usize {
        let mut count = 0;
        for _ in 0..STEPS_PER_FILL {
            *cell = self.steps[cell.next_row() | input.peek(SYMBOL_BITS)];
            input.skip(cell.bits());
            out[count..][..STEP_BYTES_MAX].copy_from_slice(&cell.content().to_le_bytes());
            count += cell.count();
            if cell.ending().is_some() {
                break;
            }
        }
        count
    }
}

impl Phrase {
    /// Returns its length.
    #[inline(always)]
    fn copy(self, texts: &[u8], out: &mut [u8]) -> usize {
        let text = &texts[self.place as usize >> 8..];
        let length = usize::from(self.place as u8);
        out[..COPIED_BYTES].copy_from_slice(&text[..COPIED_BYTES]);
        if length > COPIED_BYTES {
            let rest = length - COPIED_BYTES..length;
            out[rest.clone()].copy_from_slice(&text[rest]);
        }
        length
    }
}
