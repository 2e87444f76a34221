//! A chunk: at least one sample, in the order of their times, in bytes that Redis can read.

mod bits;
mod gorilla;

use crate::sample::{Sample, TIME_MAX};
use crate::settings::{Encoding, Settings};
pub(crate) use gorilla::Coder;
use simurgh_extension::size_class;
use std::ops::Deref;

/// A change in the middle decodes a whole chunk, so a large `CHUNK_SIZE` must not make that arbitrarily slow.
pub(crate) const SAMPLES_MAX: usize = 1 << 15;
/// An uncompressed sample is two words.
pub(crate) const PLAIN_BITS: u32 = 128;
/// The bits of a loaded chunk must be countable in 32 bits, with room for one more sample.
const LOADED_BYTES_MAX: usize = 1 << 28;

#[derive(Clone, Debug)]
pub(crate) struct Chunk {
    words: Vec<u64>,
    encoding: Encoding,
    count: usize,
    first: Sample,
    end: Coder,
    /// The state before the last sample, so that a counter's last value changes without decoding.
    before_end: Coder,
}

impl Chunk {
    pub fn new(first: Sample, encoding: Encoding) -> Self {
        let words = match encoding {
            Encoding::Compressed => Vec::new(),
            Encoding::Uncompressed => vec![first.time, first.value.to_bits()],
        };
        let end = Coder { position: words.len() as u32 * 64, ..Coder::after_first(first) };
        Self { words, encoding, count: 1, first, end, before_end: end }
    }

    /// Checks stored bytes. Returns `None` unless they have `count` samples in order. `first` must be the first of them.
    pub fn load(bytes: &[u8], encoding: Encoding, first: Sample, count: usize) -> Option<Self> {
        if bytes.len() > LOADED_BYTES_MAX {
            return None;
        }
        let words = bytes.chunks(8).map(|part| part.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte)));
        let mut chunk = Self { words: words.collect(), count, ..Self::new(first, encoding) };
        for _ in 1..count {
            chunk.before_end = chunk.end;
            advance(&mut chunk.end, &chunk.words, encoding);
            if chunk.end.time <= chunk.before_end.time || chunk.end.position as usize > bytes.len() * 8 {
                return None;
            }
        }
        bits::truncate(&mut chunk.words, chunk.end.position);
        chunk.words.shrink_to_fit();
        (chunk.end.time <= TIME_MAX).then_some(chunk)
    }

    /// Its form in a page: whether it is compressed, the first sample, and the words.
    pub fn to_page(&self) -> Vec<u8> {
        let words = [self.first.time, self.first.value.to_bits()].into_iter().chain(self.words.iter().copied());
        std::iter::once((self.encoding == Encoding::Compressed).into())
            .chain(words.flat_map(u64::to_le_bytes))
            .collect()
    }

    pub fn of_page(count: usize, page: &[u8]) -> Option<Self> {
        let (is_compressed, rest) = page.split_first()?;
        let (time, rest) = rest.split_first_chunk()?;
        let (value, words) = rest.split_first_chunk()?;
        let encoding = if *is_compressed == 0 { Encoding::Uncompressed } else { Encoding::Compressed };
        Self::load(
            words,
            encoding,
            Sample { time: u64::from_le_bytes(*time), value: f64::from_le_bytes(*value) },
            count,
        )
    }

    pub fn encoding(&self) -> Encoding {
        self.encoding
    }

    pub fn count_before(&self, time: u64) -> usize {
        self.iter().take_while(|sample| sample.time < time).count()
    }

    /// Its samples with one more, which replaces any that has its time.
    pub fn samples_with(&self, sample: Sample) -> Vec<Sample> {
        let mut samples = Vec::from_iter(self.iter());
        match samples.binary_search_by_key(&sample.time, |old| old.time) {
            Ok(place) => samples[place] = sample,
            Err(place) => samples.insert(place, sample),
        }
        samples
    }

    pub fn count(&self) -> usize {
        self.count
    }

    pub fn first(&self) -> Sample {
        self.first
    }

    pub fn last(&self) -> Sample {
        self.end.sample()
    }

    pub fn end(&self) -> &Coder {
        &self.end
    }

    pub fn words(&self) -> &[u64] {
        &self.words
    }

    /// Its memory, with the count of its owners.
    pub fn bytes(&self) -> usize {
        size_class(size_of::<usize>() + size_of::<Self>()) + size_class(self.words.capacity() * 8)
    }

    /// Appends a later sample. Returns false if the chunk is full.
    #[inline]
    pub fn push(&mut self, sample: Sample, bytes_max: usize) -> bool {
        let mut end = self.end;
        let fields = match self.encoding {
            Encoding::Compressed => end.encode(sample),
            Encoding::Uncompressed => {
                (end.time, end.value_bits) = (sample.time, sample.value.to_bits());
                [(end.time, 64), (end.value_bits, 64), (0, 0), (0, 0)]
            }
        };
        let word_count = (end.position + fields.iter().map(|(_, width)| width).sum::<u32>()).div_ceil(64) as usize;
        if word_count * 8 > bytes_max || self.count >= SAMPLES_MAX {
            return false;
        }
        self.grow(word_count, bytes_max / 8);
        for (bits, width) in fields {
            bits::write(&mut self.words, end.position, bits, width);
            end.position += width;
        }
        self.before_end = std::mem::replace(&mut self.end, end);
        self.count += 1;
        true
    }

    /// A series with few samples takes little memory, whatever its `CHUNK_SIZE`.
    fn grow(&mut self, word_count: usize, words_max: usize) {
        if word_count > self.words.capacity() {
            self.words.reserve_exact(word_count.next_power_of_two().max(4).min(words_max) - self.words.len());
        }
        self.words.resize(word_count, 0);
    }

    /// Gives the last sample another value. Returns false if that no longer fits: the chunk then ends before that sample, and
    /// takes no further change of this kind.
    pub fn replace_last(&mut self, sample: Sample, settings: &Settings) -> bool {
        if self.count == 1 {
            *self = Self::new(sample, self.encoding);
            return true;
        }
        (self.end, self.count) = (self.before_end, self.count - 1);
        bits::truncate(&mut self.words, self.end.position);
        self.push(sample, settings.chunk_bytes)
    }

    /// Whether [`Chunk::replace_last`] may be called.
    pub fn can_replace_last(&self) -> bool {
        self.count == 1 || self.before_end != self.end
    }

    pub fn iter(&self) -> impl Iterator<Item = Sample> + '_ {
        samples_of(self)
    }
}

/// The samples of a chunk that is borrowed or shared.
pub(crate) fn samples_of(chunk: impl Deref<Target = Chunk>) -> impl Iterator<Item = Sample> {
    let start = if chunk.encoding == Encoding::Compressed { 0 } else { PLAIN_BITS };
    let mut coder = Coder { position: start, ..Coder::after_first(chunk.first) };
    (0..chunk.count).map(move |index| {
        if index > 0 {
            advance(&mut coder, &chunk.words, chunk.encoding);
        }
        coder.sample()
    })
}

#[inline]
fn advance(coder: &mut Coder, words: &[u64], encoding: Encoding) {
    if encoding == Encoding::Compressed {
        return coder.decode(words);
    }
    (coder.time, coder.value_bits) = (bits::peek(words, coder.position), bits::peek(words, coder.position + 64));
    coder.position += PLAIN_BITS;
}

/// Puts ordered samples into as few chunks as will hold them, with at most `count_max` in each.
pub(crate) fn pack(samples: &mut dyn Iterator<Item = Sample>, count_max: usize, settings: &Settings) -> Vec<Chunk> {
    let mut chunks: Vec<Chunk> = Vec::new();
    for sample in samples {
        if !chunks.last_mut().is_some_and(|last| last.count < count_max && last.push(sample, settings.chunk_bytes)) {
            chunks.push(Chunk::new(sample, settings.encoding));
        }
    }
    chunks
}

/// Packs the samples of changed chunks. One that overflows is split evenly, or each further insertion would split off a tiny one.
pub(crate) fn repack(samples: &[Sample], settings: &Settings) -> Vec<Chunk> {
    let chunks = pack(&mut samples.iter().copied(), SAMPLES_MAX, settings);
    if chunks.len() == 2 { pack(&mut samples.iter().copied(), samples.len().div_ceil(2), settings) } else { chunks }
}
