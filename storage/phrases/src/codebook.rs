//! Codes and decodes texts.
//!
//! A coded text is a series of symbols, each in the codes of the present context:
//!
//! | symbol | followed by | stands for |
//! | --- | --- | --- |
//! | a byte | | itself |
//! | `RARE_BYTE` | eight bits | a byte that has no code in this context |
//! | `PHRASE` | the code of a phrase | that phrase |
//! | `SUCCESSOR` | | the phrase that mostly came next after the last one |

use crate::bits::{BitReader, BitWriter, WINDOW_BITS};
use crate::context::{CONTEXTS, Context};
use crate::dictionary::{COPIED_BYTES, Dictionary, NONE, PHRASE_BYTES_MIN};
use crate::huffman::{self, Code};
use std::hint::select_unpredictable;

/// The room that a decoder needs behind the text.
pub const SLACK: usize = COPIED_BYTES;

pub(crate) const RARE_BYTE: usize = 256;
pub(crate) const PHRASE: usize = 257;
pub(crate) const SUCCESSOR: usize = 258;
pub(crate) const SYMBOLS: usize = 259;

/// The longest codes. They decide the sizes of the decoder's tables.
const SYMBOL_BITS: u32 = 9;
pub(crate) const PHRASE_BITS: u32 = 12;
/// So many bytes and then one symbol of any kind fit into the reader's window.
const SYMBOLS_PER_FILL: usize = ((WINDOW_BITS - PHRASE_BITS) / SYMBOL_BITS) as usize;
/// So many rare bytes fit between two flushes of the writer, or one less and a phrase.
const BYTES_PER_FLUSH: usize = (WINDOW_BITS / (SYMBOL_BITS + 8)) as usize;
const _: () = assert!((BYTES_PER_FLUSH as u32 - 1) * (SYMBOL_BITS + 8) + SYMBOL_BITS + PHRASE_BITS <= WINDOW_BITS);
/// The tables have room for a power of two of contexts, so that a mask can stand in for the check of an index.
const ROWS: usize = CONTEXTS.next_power_of_two();
/// In the decoder's table, this stands in place of the next context for a symbol that is no byte.
const NO_BYTE: usize = ROWS - 1;
const _: () = assert!(CONTEXTS <= NO_BYTE);

/// What was learned from a sample. It codes any text, but makes only similar ones shorter.
#[derive(Debug)]
pub struct Codebook {
    dictionary: Dictionary,
    phrases: Box<[PhraseUse]>,
    encoder: Box<Encoder>,
    /// For each context and the next bits: the symbol's lowest byte in bits 8 to 15, the next context in 4 to 7, and the code's length.
    decoder: Box<[[u16; 1 << SYMBOL_BITS]; ROWS]>,
    /// For the next bits, the phrase whose code they begin with: its number from bit 4 on, and below that the code's length.
    phrase_decoder: Box<[u16]>,
    phrase_bits: u32,
}

/// The code of each symbol in each context. Separate arrays spare the encoder the work of taking a number apart.
#[derive(Debug)]
struct Encoder {
    /// The code of a rare byte includes that byte.
    bits: [[u32; 256]; ROWS],
    lengths: [[u8; 256]; ROWS],
    next_contexts: [[Context; 256]; ROWS],
    /// The codes of `PHRASE` and `SUCCESSOR`.
    before_phrase: [[Code; 2]; ROWS],
}

/// What follows a phrase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sequel {
    pub context: Context,
    pub successor: u16,
}

#[derive(Clone, Copy, Debug)]
struct PhraseUse {
    code: Code,
    sequel: Sequel,
}

/// How often each symbol and phrase was coded.
pub(crate) struct Counts {
    pub symbols: [[u32; SYMBOLS]; CONTEXTS],
    pub phrases: Vec<u32>,
}

fn boxed<T: Clone, const N: usize>(item: T) -> Box<[T; N]> {
    vec![item; N].try_into().ok().expect("the vector has this length")
}

impl Encoder {
    #[inline(always)]
    fn add(&self, byte: u8, context: &mut Context, out: &mut BitWriter<'_>) {
        let at = *context as usize * 256 + usize::from(byte);
        out.add(self.bits.as_flattened()[at], self.lengths.as_flattened()[at]);
        *context = self.next_contexts.as_flattened()[at];
    }
}

impl Codebook {
    pub(crate) fn new(dictionary: Dictionary, sequels: &[Sequel], mut counts: Counts) -> Self {
        let mut encoder = Box::new(Encoder {
            bits: [[0; _]; _],
            lengths: [[0; _]; _],
            next_contexts: [[Context::Open; _]; _],
            before_phrase: Default::default(),
        });
        let mut decoder = boxed([0; 1 << SYMBOL_BITS]);
        for context in Context::ALL {
            let counts = &mut counts.symbols[context as usize];
            // Any text must have a code.
            for count in &mut counts[RARE_BYTE..] {
                *count += 1;
            }
            let codes = huffman::codes(counts, SYMBOL_BITS);
            fill_tables(context, &codes, &mut encoder, &mut decoder[context as usize]);
        }
        let uses: Vec<u32> = counts.phrases.iter().map(|count| count + 1).collect();
        let codes = huffman::codes(&uses, PHRASE_BITS);
        let phrase_bits = codes.iter().map(|code| code.length.into()).max().unwrap_or(0);
        let mut phrase_decoder = vec![0; 1 << phrase_bits];
        for (number, code) in (0_u16..).zip(&codes) {
            for place in code.places(phrase_bits) {
                phrase_decoder[place] = number << 4 | u16::from(code.length);
            }
        }
        let phrases =
            codes.into_iter().zip(sequels).map(|(code, sequel)| PhraseUse { code, sequel: *sequel }).collect();
        Self { dictionary, phrases, encoder, decoder, phrase_decoder: phrase_decoder.into(), phrase_bits }
    }

    /// Allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let symbols = size_of_val(&*self.encoder) + size_of_val(&*self.decoder);
        self.dictionary.bytes() + size_of_val(&*self.phrases) + size_of_val(&*self.phrase_decoder) + symbols
    }

    /// All text that it holds.
    pub fn phrases(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.dictionary.len() as u16).map(|number| self.dictionary.text(number))
    }

    /// Appends the coded text to `out`. Returns false, and appends nothing, if that would take more than `bytes_max`.
    #[must_use]
    pub fn encode(&self, text: &[u8], bytes_max: usize, out: &mut Vec<u8>) -> bool {
        let start = out.len();
        out.resize(start + bytes_max + size_of::<u64>(), 0);
        let length = self.write(text, BitWriter::new(&mut out[start..])).filter(|length| *length <= bytes_max);
        out.truncate(start + length.unwrap_or(0));
        length.is_some()
    }

    fn write(&self, mut text: &[u8], mut out: BitWriter<'_>) -> Option<usize> {
        let mut context = Context::Open;
        let mut successor = NONE;
        loop {
            self.write_bytes(&mut text, &mut context, &mut out)?;
            let Some((number, length)) = self.dictionary.longest(text, successor) else {
                let Some(byte) = text.split_off_first() else { return out.finish() };
                self.encoder.add(*byte, &mut context, &mut out);
                continue;
            };
            let phrase = self.phrases[usize::from(number)];
            let symbol = self.encoder.before_phrase[context as usize][usize::from(number == successor)];
            let code = select_unpredictable(number == successor, Code::default(), phrase.code);
            out.add(symbol.bits.into(), symbol.length);
            out.add(code.bits.into(), code.length);
            context = phrase.sequel.context;
            successor = phrase.sequel.successor;
            text = &text[length..];
        }
    }

    /// Takes single bytes from `text` until a phrase may begin, or too few are left for one. There is room for a phrase afterwards.
    #[inline(always)]
    fn write_bytes(&self, text: &mut &[u8], context: &mut Context, out: &mut BitWriter<'_>) -> Option<()> {
        while let Some(window) = text.first_chunk::<{ BYTES_PER_FLUSH + PHRASE_BYTES_MIN - 1 }>() {
            out.flush()?;
            for (offset, head) in window.array_windows().enumerate() {
                if self.dictionary.may_begin_with(head) {
                    *text = &text[offset..];
                    return Some(());
                }
                self.encoder.add(head[0], context, out);
            }
            *text = &text[BYTES_PER_FLUSH..];
        }
        out.flush()
    }

    /// Decodes what [`Codebook::encode`] has made. `out` is [`SLACK`] longer than the text, and that rest gets any bytes.
    pub fn decode(&self, coded: &[u8], out: &mut [u8]) {
        let length = out.len() - SLACK;
        let mut input = BitReader::new(coded);
        let mut context = Context::Open as usize;
        let mut successor = NONE;
        let mut at = 0;
        while at < length {
            input.fill();
            let Some(symbol) = self.read_bytes(&mut input, &mut context, out, &mut at) else { continue };
            // The last round may have read beyond the codes.
            if at >= length {
                return;
            }
            if symbol == RARE_BYTE {
                out[at] = input.peek(8) as u8;
                input.skip(8);
                context = Context::ALL[context].after(out[at]) as usize;
                at += 1;
                continue;
            }
            let cell = self.phrase_decoder[input.peek(self.phrase_bits)];
            let cell = select_unpredictable(symbol == SUCCESSOR, successor << 4, cell);
            input.skip(u32::from(cell & 15));
            at += self.copy_phrase(cell >> 4, &mut out[at..]);
            let sequel = self.phrases[usize::from(cell >> 4)].sequel;
            context = sequel.context as usize;
            successor = sequel.successor;
        }
    }

    /// Decodes a few bytes. Returns the other symbol that ends them, if there is one.
    #[inline(always)]
    fn read_bytes(
        &self,
        input: &mut BitReader<'_>,
        context: &mut usize,
        out: &mut [u8],
        at: &mut usize,
    ) -> Option<usize> {
        let room: &mut [u8; SYMBOLS_PER_FILL] = out[*at..].first_chunk_mut().expect("the slack is longer");
        for byte in room {
            let cell = usize::from(self.decoder[*context % ROWS][input.peek(SYMBOL_BITS)]);
            input.skip(cell as u32 & 15);
            if (cell >> 4) % ROWS == NO_BYTE {
                return Some(RARE_BYTE + (cell >> 8));
            }
            *byte = (cell >> 8) as u8;
            *context = (cell >> 4) % ROWS;
            *at = at.wrapping_add(1);
        }
        None
    }

    /// Returns the phrase's length.
    #[inline(always)]
    fn copy_phrase(&self, number: u16, out: &mut [u8]) -> usize {
        let (text, length) = self.dictionary.padded(number);
        out[..COPIED_BYTES].copy_from_slice(&text[..COPIED_BYTES]);
        if length > COPIED_BYTES {
            out[..length].copy_from_slice(&text[..length]);
        }
        length
    }
}

/// Fills one context's tables from its codes.
fn fill_tables(context: Context, codes: &[Code], encoder: &mut Encoder, decoder: &mut [u16]) {
    let row = context as usize;
    let rare = codes[RARE_BYTE];
    for (byte, code) in (0..=u8::MAX).zip(codes) {
        let column = usize::from(byte);
        let is_rare = code.length == 0;
        let rare_bits = u32::from(rare.bits) | u32::from(byte) << rare.length;
        encoder.bits[row][column] = if is_rare { rare_bits } else { code.bits.into() };
        encoder.lengths[row][column] = if is_rare { rare.length + 8 } else { code.length };
        encoder.next_contexts[row][column] = context.after(byte);
    }
    encoder.before_phrase[row] = [codes[PHRASE], codes[SUCCESSOR]];
    for (symbol, code) in codes.iter().enumerate() {
        let next = u8::try_from(symbol).map_or(NO_BYTE, |byte| context.after(byte) as usize);
        for place in code.places(SYMBOL_BITS) {
            decoder[place] = u16::from(symbol as u8) << 8 | (next as u16) << 4 | u16::from(code.length);
        }
    }
}
