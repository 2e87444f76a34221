//! A dictionary with its encoder and decoder.

use crate::bits::BitWriter;
use crate::codes::{Codes, Sequel};
use crate::decoder::{Decoder, ROUND_BYTES};
use crate::dictionary::Dictionary;
use crate::encoder::Encoder;
use crate::long::{self, LongCoder};
use simurgh_processor::wide::with_best_instructions;

/// The room that a decoder needs behind the text.
pub const SLACK: usize = long::ROOM_BYTES;
const _: () = assert!(SLACK >= ROUND_BYTES);

/// What was learned from a sample. It codes any text, but makes only similar ones shorter.
#[derive(Debug)]
pub struct Codebook {
    dictionary: Dictionary,
    encoder: Encoder,
    decoder: Decoder,
    /// `None` if the sample had no long text.
    long: Option<LongCoder>,
}

impl Codebook {
    pub(crate) fn new(dictionary: Dictionary, sequels: &[Sequel], codes: &Codes, long: Option<LongCoder>) -> Self {
        Self {
            encoder: Encoder::new(codes, sequels),
            decoder: Decoder::new(codes, sequels, &dictionary),
            long,
            dictionary,
        }
    }

    /// Allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let long_bytes = self.long.as_ref().map_or(0, LongCoder::bytes);
        self.dictionary.bytes() + self.encoder.bytes() + self.decoder.bytes() + long_bytes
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
        let length = self.write(text, &mut out[start..]).filter(|length| *length <= bytes_max);
        out.truncate(start + length.unwrap_or(0));
        length.is_some()
    }

    #[inline]
    fn long_coder(&self, length: usize) -> Option<&LongCoder> {
        self.long.as_ref().filter(|_| long::LENGTHS.contains(&length))
    }

    /// Returns the number of bytes, unless `out` is full.
    fn write(&self, text: &[u8], out: &mut [u8]) -> Option<usize> {
        match self.long_coder(text.len()) {
            Some(long) => with_best_instructions(
                #[inline(always)]
                || long.encoder.write(&self.dictionary, text, out),
            ),
            None => with_best_instructions(
                #[inline(always)]
                || self.encoder.write(&self.dictionary, text, BitWriter::new(out)),
            ),
        }
    }

    /// The length of the coded text, or that of the text if it does not become shorter.
    #[must_use]
    pub fn coded_length(&self, text: &[u8]) -> usize {
        let mut coded = Vec::new();
        if self.encode(text, text.len(), &mut coded) { coded.len() } else { text.len() }
    }

    /// Decodes what [`Codebook::encode`] has made. `out` is [`SLACK`] longer than the text, and that rest gets any bytes.
    pub fn decode(&self, coded: &[u8], out: &mut [u8]) {
        let length = out.len() - SLACK;
        if let Some(long) = self.long_coder(length) {
            long.decoder.read(&self.dictionary, coded, length, out);
        } else {
            self.decoder.read(coded, &mut out[..length + ROUND_BYTES]);
        }
    }
}
