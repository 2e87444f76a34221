//! Turns a short text into codes.

use crate::bits::{BitWriter, WINDOW_BITS};
use crate::codes::{Codes, RARE_BYTE, SUCCESSOR, SYMBOL_BITS, Sequel, WIDTH_MAX};
use crate::context::{CONTEXTS, Context};
use crate::dictionary::{Dictionary, NONE, PHRASE_BYTES_MIN};
use crate::huffman::Code;
use std::hint::select_unpredictable;

/// So many rare bytes fit between two flushes of the writer, or one less and a phrase.
const BYTES_PER_FLUSH: usize = (WINDOW_BITS / (SYMBOL_BITS + 8)) as usize;
const _: () = assert!((BYTES_PER_FLUSH as u32 - 1) * (SYMBOL_BITS + 8) + SYMBOL_BITS + WIDTH_MAX <= WINDOW_BITS);

#[derive(Debug)]
pub(crate) struct Encoder {
    symbols: Box<SymbolCodes>,
    phrases: Box<[PhraseUse]>,
}

/// The code of each symbol in each context. Separate arrays spare the encoder the work of taking a number apart.
#[derive(Debug)]
struct SymbolCodes {
    /// The code of a rare byte includes that byte.
    bits: [[u32; 256]; CONTEXTS],
    lengths: [[u8; 256]; CONTEXTS],
    next_contexts: [[Context; 256]; CONTEXTS],
    /// The codes of the symbols from `RARE_BYTE` on.
    before_phrase: [[Code; 16]; CONTEXTS],
}

#[derive(Clone, Copy, Debug)]
struct PhraseUse {
    code: Code,
    sequel: Sequel,
}

impl SymbolCodes {
    fn fill(&mut self, context: Context, codes: &[Code]) {
        let row = context as usize;
        let rare = codes[RARE_BYTE];
        for (byte, code) in (0..=u8::MAX).zip(codes) {
            let column = usize::from(byte);
            let is_rare = code.length == 0;
            let rare_bits = u32::from(rare.bits) | u32::from(byte) << rare.length;
            self.bits[row][column] = if is_rare { rare_bits } else { code.bits.into() };
            self.lengths[row][column] = if is_rare { rare.length + 8 } else { code.length };
            self.next_contexts[row][column] = context.after(byte);
        }
        self.before_phrase[row][..codes.len() - RARE_BYTE].copy_from_slice(&codes[RARE_BYTE..]);
    }

    #[inline(always)]
    fn add(&self, byte: u8, context: &mut Context, out: &mut BitWriter<'_>) {
        let at = *context as usize * 256 + usize::from(byte);
        out.add(self.bits.as_flattened()[at], self.lengths.as_flattened()[at]);
        *context = self.next_contexts.as_flattened()[at];
    }
}

impl Encoder {
    pub fn new(codes: &Codes, sequels: &[Sequel]) -> Self {
        let mut symbols = Box::new(SymbolCodes {
            bits: [[0; _]; _],
            lengths: [[0; _]; _],
            next_contexts: [[Context::Open; _]; _],
            before_phrase: Default::default(),
        });
        for (context, codes) in Context::ALL.into_iter().zip(&codes.symbols) {
            symbols.fill(context, codes);
        }
        let phrases =
            codes.ranks.iter().zip(sequels).map(|(rank, &sequel)| PhraseUse { code: rank.code(), sequel }).collect();
        Self { symbols, phrases }
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.symbols) + size_of_val(&*self.phrases)
    }

    /// Returns the number of bytes, unless `out` is full.
    #[inline(always)]
    pub fn write(&self, dictionary: &Dictionary, mut text: &[u8], mut out: BitWriter<'_>) -> Option<usize> {
        let mut context = Context::Open;
        let mut successor = NONE;
        loop {
            self.write_bytes(dictionary, &mut text, &mut context, &mut out)?;
            if text.is_empty() {
                return out.finish();
            }
            let Some((number, length)) = dictionary.longest(text, successor) else {
                self.symbols.add(*text.split_off_first()?, &mut context, &mut out);
                continue;
            };
            let phrase = self.phrases[usize::from(number)];
            let column = select_unpredictable(number == successor, SUCCESSOR - RARE_BYTE, phrase.code.length.into());
            let symbol = self.symbols.before_phrase[context as usize][column % 16];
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
    fn write_bytes(
        &self,
        dictionary: &Dictionary,
        text: &mut &[u8],
        context: &mut Context,
        out: &mut BitWriter<'_>,
    ) -> Option<()> {
        while let Some(window) = text.first_chunk::<{ BYTES_PER_FLUSH + PHRASE_BYTES_MIN - 1 }>() {
            out.flush()?;
            for (offset, head) in window.array_windows().enumerate() {
                if dictionary.may_begin_with(head) {
                    *text = &text[offset..];
                    return Some(());
                }
                self.symbols.add(head[0], context, out);
            }
            *text = &text[BYTES_PER_FLUSH..];
        }
        out.flush()
    }
}
