//! Turns codes back into text.
//!
//! Each look into a table must wait for the one before it, so their number decides the speed. One look therefore decodes as many
//! symbols as fit into its bits, and holds all that the next look needs.

use crate::bits::{BitReader, WINDOW_BITS};
use crate::codes::{Codes, FIRST_RANK, RARE_BYTE, SUCCESSOR, SYMBOL_BITS, Sequel, WIDTH_MAX};
use crate::context::{CONTEXTS, Context};
use crate::dictionary::{Dictionary, PHRASE_BYTES_MAX};
use crate::huffman::Code;
use std::hint::select_unpredictable;

/// So many steps and then the bits of a phrase fit into the reader's window.
const STEPS_PER_FILL: usize = ((WINDOW_BITS - WIDTH_MAX) / SYMBOL_BITS) as usize;
const STEP_BYTES_MAX: usize = 2;
const ROW_CELLS: usize = 1 << SYMBOL_BITS;
/// The table has room for a power of two of contexts, so that a mask can stand in for the check of an index.
const ROWS: usize = CONTEXTS.next_power_of_two();

/// The room that a decoder needs behind the text: for the bytes of one round's steps, and a phrase.
pub const SLACK: usize = 16 + PHRASE_BYTES_MAX;

/// Most phrases are copied as one piece of this length.
const COPIED_BYTES: usize = PHRASE_BYTES_MAX / 2;
/// A record begins at a multiple of this, so that a cell can hold its place.
const RECORD_ALIGNMENT: usize = 4;
/// The cell of the successor, and the length of the text.
const RECORD_HEAD_BYTES: usize = 5;

/// What some bits stand for.
///
/// | bits | hold |
/// | --- | --- |
/// | 0 to 5 | how many bits it takes |
/// | 6 to 9 | a symbol behind its bytes: 0 for none, and from 1 on the symbols from `RARE_BYTE` on |
/// | 10 to 13 | the next context |
/// | 14 to 29 | its bytes, or the place of a phrase's record |
/// | 30 and 31 | the number of those bytes |
#[derive(Clone, Copy, Debug, Default)]
struct Cell(u32);

impl Cell {
    fn new(bits: u32, context: Context, content: u16) -> Self {
        Self(bits | (context as u32) << 10 | u32::from(content) << 14)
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
        Self(Self::new(bits, context, u16::from_le_bytes(bytes)).0 | (ending << 6 | count << 30) as u32)
    }

    /// The symbol behind its bytes.
    #[inline(always)]
    fn ending(self) -> Option<usize> {
        (self.0 & 15 << 6 != 0).then_some(RARE_BYTE - 1 + (self.0 >> 6 & 15) as usize)
    }

    #[inline(always)]
    fn next_context(self) -> usize {
        (self.0 >> 10) as usize % ROWS
    }

    #[inline(always)]
    fn content(self) -> u16 {
        (self.0 >> 14) as u16
    }

    #[inline(always)]
    fn count(self) -> usize {
        (self.0 >> 30) as usize
    }
}

#[derive(Debug)]
pub(crate) struct Decoder {
    /// For each context, and the next bits.
    steps: Box<[Cell; ROWS * ROW_CELLS]>,
    /// For each rank.
    phrases: Box<[Cell]>,
    /// The head and the text of each phrase, by rank. Both come with one miss of the cache, and the next step need not wait for it.
    records: Box<[u8]>,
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
        let mut by_rank = Vec::from_iter((0_u16..).zip(&codes.ranks));
        by_rank.sort_unstable_by_key(|(_, rank)| **rank);
        let record_bytes =
            |number| (RECORD_HEAD_BYTES + dictionary.text(number).len()).next_multiple_of(RECORD_ALIGNMENT);
        let mut cells = vec![Cell::default(); sequels.len()];
        let mut end = 0;
        for &(number, _) in &by_rank {
            let place = u16::try_from(end / RECORD_ALIGNMENT).expect("the phrases are few and short");
            cells[usize::from(number)] = Cell::new(0, sequels[usize::from(number)].context, place);
            end += record_bytes(number);
        }
        let mut phrases = vec![Cell::default(); usize::from(FIRST_RANK) + sequels.len()];
        let mut records = vec![0; end + RECORD_HEAD_BYTES + PHRASE_BYTES_MAX];
        for (number, rank) in by_rank {
            let cell = cells[usize::from(number)];
            phrases[usize::from(rank.0)] = cell;
            let successor = cells.get(usize::from(sequels[usize::from(number)].successor)).copied().unwrap_or_default();
            let text = dictionary.text(number);
            let record = [&successor.0.to_le_bytes()[..], &[text.len() as u8], text].concat();
            records[usize::from(cell.content()) * RECORD_ALIGNMENT..][..record.len()].copy_from_slice(&record);
        }
        Self { steps, phrases: phrases.into(), records: records.into() }
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.steps) + size_of_val(&*self.phrases) + self.records.len()
    }

    /// The last round may read beyond the codes. Any bits have a meaning there, or end the work.
    #[inline]
    pub fn read(&self, coded: &[u8], mut out: &mut [u8]) -> Option<()> {
        let mut input = BitReader::new(coded);
        let mut cell = Cell::new(0, Context::Open, 0);
        let mut successor = Cell::default();
        while out.len() > SLACK {
            input.fill();
            let room: &mut [u8; SLACK] = out.first_chunk_mut()?;
            let mut count = self.read_bytes(&mut input, &mut cell, room);
            match cell.ending() {
                None => {}
                Some(RARE_BYTE) => {
                    let byte = input.peek(8) as u8;
                    input.skip(8);
                    cell = Cell::new(0, Context::ALL.get(cell.next_context())?.after(byte), 0);
                    room[count] = byte;
                    count += 1;
                }
                Some(symbol) => {
                    let width = (symbol - RARE_BYTE) as u32;
                    let named = *self.phrases.get(1 << width | input.peek(width))?;
                    input.skip(select_unpredictable(symbol == SUCCESSOR, 0, width));
                    cell = select_unpredictable(symbol == SUCCESSOR, successor, named);
                    let length;
                    (length, successor) = self.copy_phrase(cell, room[count..].first_chunk_mut()?)?;
                    count += length;
                }
            }
            out = std::mem::take(&mut out).get_mut(count..)?;
        }
        Some(())
    }

    /// Decodes a few bytes, up to the next other symbol. Returns their number, and leaves the last step in `cell`.
    #[inline(always)]
    fn read_bytes(&self, input: &mut BitReader<'_>, cell: &mut Cell, out: &mut [u8; SLACK]) -> usize {
        let mut count = 0;
        for _ in 0..STEPS_PER_FILL {
            *cell = self.steps[cell.next_context() * ROW_CELLS + input.peek(SYMBOL_BITS)];
            input.skip(cell.0);
            out[count..][..STEP_BYTES_MAX].copy_from_slice(&cell.content().to_le_bytes());
            count += cell.count();
            if cell.ending().is_some() {
                break;
            }
        }
        count
    }

    /// Returns its length, and the cell of its successor.
    #[inline(always)]
    fn copy_phrase(&self, cell: Cell, out: &mut [u8; PHRASE_BYTES_MAX]) -> Option<(usize, Cell)> {
        let start = usize::from(cell.content()) * RECORD_ALIGNMENT;
        let record = self.records.get(start..start + RECORD_HEAD_BYTES + PHRASE_BYTES_MAX)?;
        let (head, text) = record.split_first_chunk::<RECORD_HEAD_BYTES>()?;
        let [successor @ .., length] = *head;
        let length = usize::from(length);
        out[..COPIED_BYTES].copy_from_slice(&text[..COPIED_BYTES]);
        if length > COPIED_BYTES {
            out[COPIED_BYTES..].copy_from_slice(&text[COPIED_BYTES..]);
        }
        Some((length, Cell(u32::from_le_bytes(successor))))
    }
}
