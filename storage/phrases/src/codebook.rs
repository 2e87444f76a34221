//! A dictionary with its encoder and decoder.

use crate::bits::BitWriter;
use crate::codes::{Codes, Sequel};
use crate::decoder::Decoder;
use crate::dictionary::{Dictionary, PHRASE_BYTES_MAX};
use crate::encoder::Encoder;
use crate::lanes::{self, LANES, Start};

/// What was learned from a sample. It codes any text, but makes only similar ones shorter.
#[derive(Debug)]
pub struct Codebook {
    dictionary: Dictionary,
    encoder: Encoder,
    decoder: Decoder,
}

impl Codebook {
    pub(crate) fn new(dictionary: Dictionary, sequels: &[Sequel], codes: &Codes) -> Self {
        Self { encoder: Encoder::new(codes, sequels), decoder: Decoder::new(codes, sequels, &dictionary), dictionary }
    }

    /// Allocated bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.dictionary.bytes() + self.encoder.bytes() + self.decoder.bytes()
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
        let length = self.write_lanes(text, &mut out[start..]).filter(|length| *length <= bytes_max);
        out.truncate(start + length.unwrap_or(0));
        length.is_some()
    }

    /// Returns the number of bytes, unless `out` is full.
    fn write_lanes(&self, text: &[u8], out: &mut [u8]) -> Option<usize> {
        let write =
            |text, spare, out: &mut [u8]| self.encoder.write(&self.dictionary, text, spare, BitWriter::new(out));
        if !lanes::LENGTHS.contains(&text.len()) {
            return Some(write(text, 0, out)?.0);
        }
        let mut start = Start { code: lanes::HEAD_BYTES, text: 0 };
        for number in 1..=LANES {
            // A lane may run over its share, so that it need not cut a phrase.
            let share = lanes::share(text.len(), number);
            let end = text.len().min(share + PHRASE_BYTES_MAX);
            let (written, left) = write(&text[start.text..end], end - share, out.get_mut(start.code..)?)?;
            start = Start { code: start.code + written, text: end - left };
            if number < LANES {
                start.write(out, text.len(), number)?;
            }
        }
        Some(start.code)
    }

    /// The length of the coded text, or that of the text if it does not become shorter.
    #[must_use]
    pub fn coded_length(&self, text: &[u8]) -> usize {
        let mut coded = Vec::new();
        if self.encode(text, text.len(), &mut coded) { coded.len() } else { text.len() }
    }

    /// Decodes what [`Codebook::encode`] has made. `out` is [`SLACK`](crate::SLACK) longer than the text, and that rest gets any bytes.
    pub fn decode(&self, coded: &[u8], out: &mut [u8]) {
        self.decoder.read(coded, out);
    }
}
