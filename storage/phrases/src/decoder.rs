//! Turns codes back into text.
//!
//! Each look into a table must wait for the one before it, so one look decodes as many symbols as fit into its bits, and holds all
//! that the next look needs. A *round* is a few such steps and the phrase behind them.
//!
//! No processor can predict where a phrase comes. So the [lanes](crate::lanes) of a long text take their steps in turn, without a
//! branch, and each works while the others wait.

use crate::bits::{BitReader, WINDOW_BITS, word_at};
use crate::codes::{Codes, FIRST_RANK, RARE_BYTE, SUCCESSOR, SYMBOL_BITS, Sequel, WIDTH_MAX};
use crate::context::{CONTEXTS, Context};
use crate::dictionary::{Dictionary, PHRASE_BYTES_MAX};
use crate::huffman::Code;
use crate::lanes::{self, LANES, Start};
use simurgh_processor::wide::with_best_instructions;
use std::array::from_fn;
use std::hint::select_unpredictable;

/// The steps of a round in a long text, where all are paid for.
const STEPS: usize = 4;
/// The most in a short text. Their bits and those of a phrase fit into a window.
const STEPS_MAX: usize = ((WINDOW_BITS - WIDTH_MAX) / SYMBOL_BITS) as usize;
const STEP_BYTES_MAX: usize = 2;
const ROW_CELLS: usize = 1 << SYMBOL_BITS;
/// The table has room for a power of two of contexts, so that a mask can stand in for the check of an index.
const ROWS: usize = 16;
/// The row for the steps of a round behind its ending. Its cells take no bits, and lead to itself.
const IDLE_ROW: usize = CONTEXTS;
const _: () = assert!(IDLE_ROW < ROWS);

/// The ending of a round that has only bytes. That of a phrase is its width.
const NO_ENDING: u32 = 0;
const SUCCESSOR_ENDING: u32 = (SUCCESSOR - RARE_BYTE) as u32;
const RARE_ENDING: u32 = 15;

/// The room that a round needs: for the bytes of its steps, and a phrase.
const ROUND_BYTES: usize = 16 + PHRASE_BYTES_MAX;
/// The room that a decoder needs behind the text.
pub const SLACK: usize = LANES * ROUND_BYTES;

/// In a short text, most phrases are copied as one piece of this length.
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
/// | 10 to 13 | the next row, which is a context or `IDLE_ROW` |
/// | 14 to 29 | its bytes, or the place of a phrase's record |
/// | 30 and 31 | the number of those bytes |
#[derive(Clone, Copy, Debug, Default)]
struct Cell(u32);

impl Cell {
    const IDLE: Self = Self((IDLE_ROW as u32) << 10);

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
        let row = if ending == NO_ENDING { context as usize } else { IDLE_ROW };
        Self(Self::new(bits, row, u16::from_le_bytes(bytes)).0 | ending << 6 | (count as u32) << 30)
    }

    #[inline(always)]
    fn bits(self) -> u32 {
        self.0 & 63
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

/// How far a part of a long text is decoded.
#[derive(Clone, Copy)]
struct Lane {
    /// The next bit of the codes.
    bit: usize,
    /// The place of the next byte.
    at: usize,
    end: usize,
    /// It names the context of the next round.
    first: Cell,
    successor: Cell,
}

impl Lane {
    fn new(first_code: usize, at: usize, length: usize) -> Self {
        let first = Cell::of_context(Context::Open);
        Self { bit: 8 * first_code, at, end: at + length, first, successor: Cell::default() }
    }

    #[inline(always)]
    fn window(&self, coded: &[u8]) -> u64 {
        word_at(coded, self.bit / 8) >> (self.bit % 8)
    }

    /// A lane that has ended stays at its end.
    #[inline(always)]
    fn advance(&mut self, bits: u32, bytes: usize) {
        self.bit = self.bit.wrapping_add(bits as usize);
        self.at = self.at.wrapping_add(bytes).min(self.end);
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
        let mut steps = Box::new([Cell::IDLE; _]);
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

    /// `out` is [`SLACK`] longer than the text. A round may read beyond its lane's codes. Any bits have a meaning there.
    #[inline]
    pub fn read(&self, coded: &[u8], out: &mut [u8]) -> Option<()> {
        let length = out.len() - SLACK;
        if !lanes::LENGTHS.contains(&length) {
            return self.read_short(coded, out);
        }
        let starts = Start::read_all(coded, length)?;
        let lanes = from_fn(|number| {
            let (Start { code, text }, next) = (starts[number], starts.get(number + 1));
            // A round writes beyond its lane's end, so the lanes lie apart until all have ended.
            Lane::new(code, text + number * ROUND_BYTES, next.map_or(length, |next| next.text) - text)
        });
        with_best_instructions(
            #[inline(always)]
            || self.read_lanes(coded, lanes, out),
        )?;
        for (lane, start) in lanes.iter().zip(starts).skip(1) {
            out.copy_within(lane.at..lane.end, start.text);
        }
        Some(())
    }

    /// With nothing else to do, a branch at the first ending is cheaper than the idle steps behind it.
    #[inline(always)]
    fn read_short(&self, coded: &[u8], mut out: &mut [u8]) -> Option<()> {
        let mut input = BitReader::new(coded);
        let (mut first, mut successor) = (Cell::of_context(Context::Open), Cell::default());
        while out.len() > SLACK {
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
                    first = put_rare_byte(first, input.peek(u8::BITS) as u8, &mut room[..=count]);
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
    fn read_lanes(&self, coded: &[u8], mut lanes: [Lane; LANES], out: &mut [u8]) -> Option<()> {
        while lanes.iter().fold(false, |is_open, lane| is_open | (lane.at < lane.end)) {
            let mut windows: [u64; LANES] = from_fn(|number| lanes[number].window(coded));
            let mut cells = [[Cell::default(); STEPS]; LANES];
            for step in 0..STEPS {
                for (number, window) in windows.iter_mut().enumerate() {
                    let before = if step == 0 { lanes[number].first } else { cells[number][step - 1] };
                    cells[number][step] = self.step(before, *window as usize % ROW_CELLS);
                    *window = window.wrapping_shr(cells[number][step].0);
                }
            }
            for ((lane, cells), window) in lanes.iter_mut().zip(cells).zip(windows) {
                self.end_round(lane, cells, window, out.get_mut(lane.at..)?.first_chunk_mut()?)?;
            }
        }
        Some(())
    }

    /// Writes what the steps of a lane's round have found. Without an ending, some phrase is copied and does not count.
    #[inline(always)]
    fn end_round(
        &self,
        lane: &mut Lane,
        cells: [Cell; STEPS],
        window: u64,
        room: &mut [u8; ROUND_BYTES],
    ) -> Option<()> {
        // The sum has the bits of all steps, and the one ending among them.
        let (mut sum, mut count) = (Cell::default(), 0);
        for cell in cells {
            cell.put_bytes(room, &mut count);
            sum.0 = sum.0.wrapping_add(cell.0);
        }
        let width = sum.ending();
        if width == RARE_ENDING {
            lane.first = put_rare_byte(lane.first, window as u8, &mut room[..=count]);
            lane.advance(sum.bits() + u8::BITS, count + 1);
            return Some(());
        }
        let (has_phrase, is_successor) = (width != NO_ENDING, width == SUCCESSOR_ENDING);
        // A lane that has ended reads the next one's codes, which may name any rank.
        let named = self.phrases.get(1 << width | window as usize & ((1 << width) - 1)).copied().unwrap_or_default();
        let phrase = select_unpredictable(is_successor, lane.successor, named);
        let (text, length, successor) = self.record(phrase)?;
        room[count..][..PHRASE_BYTES_MAX].copy_from_slice(text);
        lane.first = select_unpredictable(has_phrase, phrase, cells[STEPS - 1]);
        lane.successor = select_unpredictable(has_phrase, successor, lane.successor);
        let bits = sum.bits() + select_unpredictable(is_successor, 0, width);
        lane.advance(bits, count + select_unpredictable(has_phrase, length, 0));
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

/// Makes `byte` the last of a round's `bytes`, and returns the next context. Its cell has none, so the whole round must tell it.
#[cold]
fn put_rare_byte(first: Cell, byte: u8, bytes: &mut [u8]) -> Cell {
    bytes[bytes.len() - 1] = byte;
    Cell::of_context(bytes.iter().fold(Context::ALL[first.next_row()], |context, byte| context.after(*byte)))
}
