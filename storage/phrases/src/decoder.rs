//! Turns the codes of a short text back into that text.
//!
//! Each look into a table must wait for the one before it, so one look decodes as many symbols as fit into its bits, and holds all
//! that the next look needs. A *round* is a few such steps and the phrase behind them.

use crate::bits::{BitReader, WINDOW_BITS};
use crate::codes::{Codes, FIRST_RANK, RARE_BYTE, SUCCESSOR, SYMBOL_BITS, Sequel, WIDTH_MAX};
use crate::context::{CONTEXTS, Context};
use crate::dictionary::{Dictionary, PHRASE_BYTES_MAX};
use crate::huffman::Code;
use std::hint::select_unpredictable;

/// The most steps of a round. Their bits and those of a phrase fit into a window.
const STEPS_MAX: usize = ((WINDOW_BITS - WIDTH_MAX) / SYMBOL_BITS) as usize;
const STEP_BYTES_MAX: usize = 2;
const ROW_CELLS: usize = 1 << SYMBOL_BITS;
/// The table has room for a power of two of contexts, so that a mask can stand in for the check of an index.
const ROWS: usize = 16;
const _: () = assert!(CONTEXTS <= ROWS);

/// The ending of a round that has only bytes. That of a phrase is its width.
const NO_ENDING: u32 = 0;
const SUCCESSOR_ENDING: u32 = (SUCCESSOR - RARE_BYTE) as u32;
const RARE_ENDING: u32 = 15;

/// The room that a round needs: for the bytes of its steps, and a phrase.
pub(crate) const ROUND_BYTES: usize = 16 + PHRASE_BYTES_MAX;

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
/// | 6 to 9 | its *ending*: the symbol behind its bytes |
/// | 10 to 13 | the next context, which is a row of the table |
/// | 14 to 29 | its bytes, or the place of a phrase's record |
/// | 30 and 31 | the number of those bytes |
#[derive(Clone, Copy, Debug, Default)]
struct Cell(u32);

impl Cell {
    fn new(bits: u32, row: usize, content: u16) -> Self {
        Self(bits | (row as u32) << 10 | u32::from(content) << 14)
    }

    fn of_context(context: Context) -> Self {
        Self::new(0, context as usize, 0)
    }

    /// Decodes as much of `window` as one cell holds. `symbols` has the first symbol for each context and window.
    fn of_step(mut context: Context, window: usize, symbols: &[[(usize, u32); ROW_CELLS]]) -> Self {
        let mut bytes = [0; STEP_BYTES_MAX];
        let mut count = 0;
        let mut bits = 0;
        let ending = loop {
            let (symbol, length) = symbols[context as usize][window >> bits];
            if bits + length > SYMBOL_BITS || (symbol < RARE_BYTE && count == STEP_BYTES_MAX) {
                break NO_ENDING;
            }
            bits += length;
            let Ok(byte) = u8::try_from(symbol) else {
                break if symbol == RARE_BYTE { RARE_ENDING } else { (symbol - RARE_BYTE) as u32 };
            };
            bytes[count] = byte;
            count += 1;
            context = context.after(byte);
        };
        Self(Self::new(bits, context as usize, u16::from_le_bytes(bytes)).0 | ending << 6 | (count as u32) << 30)
    }

    #[inline(always)]
    fn ending(self) -> u32 {
        self.0 >> 6 & 15
    }

    #[inline(always)]
    fn next_row(self) -> usize {
        (self.0 >> 10) as usize % ROWS
    }

    #[inline(always)]
    fn content(self) -> u16 {
        (self.0 >> 14) as u16
    }

    /// Adds its bytes to the `count` that a round has.
    #[inline(always)]
    fn put_bytes(self, room: &mut [u8; ROUND_BYTES], count: &mut usize) {
        room[*count..][..STEP_BYTES_MAX].copy_from_slice(&self.content().to_le_bytes());
        *count += (self.0 >> 30) as usize;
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
            cells[usize::from(number)] = Cell::new(0, sequels[usize::from(number)].context as usize, place);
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

    /// `out` is [`ROUND_BYTES`] longer than the text.
    #[inline]
    pub fn read(&self, coded: &[u8], mut out: &mut [u8]) -> Option<()> {
        let mut input = BitReader::new(coded);
        let (mut first, mut successor) = (Cell::of_context(Context::Open), Cell::default());
        while out.len() > ROUND_BYTES {
            input.fill();
            let room = out.first_chunk_mut()?;
            let (mut cell, mut count) = (first, 0);
            for _ in 0..STEPS_MAX {
                cell = self.step(cell, input.peek(SYMBOL_BITS));
                input.skip(cell.0);
                cell.put_bytes(room, &mut count);
                if cell.ending() != NO_ENDING {
                    break;
                }
            }
            match cell.ending() {
                NO_ENDING => first = cell,
                RARE_ENDING => {
                    room[count] = input.peek(u8::BITS) as u8;
                    first = Cell::of_context(Context::ALL[cell.next_row()].after(room[count]));
                    input.skip(u8::BITS);
                    count += 1;
                }
                width => {
                    let named = *self.phrases.get(1 << width | input.peek(width))?;
                    input.skip(select_unpredictable(width == SUCCESSOR_ENDING, 0, width));
                    first = select_unpredictable(width == SUCCESSOR_ENDING, successor, named);
                    let (text, length);
                    (text, length, successor) = self.record(first)?;
                    let room = &mut room[count..][..PHRASE_BYTES_MAX];
                    room[..COPIED_BYTES].copy_from_slice(&text[..COPIED_BYTES]);
                    if length > COPIED_BYTES {
                        room[COPIED_BYTES..].copy_from_slice(&text[COPIED_BYTES..]);
                    }
                    count += length;
                }
            }
            out = std::mem::take(&mut out).get_mut(count..)?;
        }
        Some(())
    }

    #[inline(always)]
    fn step(&self, before: Cell, bits: usize) -> Cell {
        self.steps[before.next_row() * ROW_CELLS + bits]
    }

    /// A phrase's text with whatever lies behind it, its length, and the cell of its successor.
    #[inline(always)]
    fn record(&self, cell: Cell) -> Option<(&[u8], usize, Cell)> {
        let start = usize::from(cell.content()) * RECORD_ALIGNMENT;
        let record = self.records.get(start..start + RECORD_HEAD_BYTES + PHRASE_BYTES_MAX)?;
        let (head, text) = record.split_first_chunk::<RECORD_HEAD_BYTES>()?;
        let [successor @ .., length] = *head;
        Some((text, length.into(), Cell(u32::from_le_bytes(successor))))
    }
}
