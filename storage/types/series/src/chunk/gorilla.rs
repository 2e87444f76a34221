//! Gorilla's code for a sample, in the variant that Redis stores.
//!
//! A time is 0 to 6 one-bits, of which fewer than 6 end with a zero, and then the signed change of the step between two times.
//! A value is XORed with the one before. `0` means no difference, `10` one within the last window, and `11` one with a new
//! window: 5 bits for its leading zeros, and 6 for its width minus one.

use super::bits::{lowest, peek};
use crate::sample::Sample;

/// The bits of a change of the step, by the number of one-bits before it.
const STEP_WIDTHS: [u32; 7] = [0, 5, 8, 11, 15, 32, 64];
const WINDOW_BITS: u32 = 5 + 6;
const LEADING_MAX: u8 = 31;
/// A new window also covers the last one if that adds at most so many bits. Otherwise values whose differences lie a bit to the
/// left and a bit to the right would pay for a window again and again. Redis does not write such windows, but reads them.
const WIDENING_BITS_MAX: u32 = 4;

/// The bits of a field, and their number.
pub(super) type Field = (u64, u32);

/// What writer and reader know after a sample. Each chunk has two, so its numbers are narrow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Coder {
    /// Where the next sample begins, in bits.
    pub position: u32,
    pub time: u64,
    /// The distance from the time before.
    pub step: u64,
    pub value_bits: u64,
    /// The zeros on either side of the last window.
    pub leading: u8,
    pub trailing: u8,
}

fn with_sign(bits: u64, width: u32) -> u64 {
    ((bits << (64 - width)).cast_signed() >> (64 - width)).cast_unsigned()
}

/// The bits between so many zeros on either side.
fn width_between(leading: u8, trailing: u8) -> u32 {
    u32::from(64 - leading - trailing)
}

impl Coder {
    /// The state after a chunk's first sample, which takes no bits. Its window is empty.
    pub fn after_first(first: Sample) -> Self {
        Self { position: 0, time: first.time, step: 0, value_bits: first.value.to_bits(), leading: 32, trailing: 32 }
    }

    #[inline]
    pub fn sample(&self) -> Sample {
        Sample { time: self.time, value: f64::from_bits(self.value_bits) }
    }

    fn window(&self) -> u32 {
        width_between(self.leading, self.trailing)
    }

    /// Returns the fields of the next sample. The caller moves `position`.
    #[inline]
    pub(super) fn encode(&mut self, sample: Sample) -> [Field; 4] {
        let ([time_prefix, change], [value_prefix, difference]) =
            (self.encode_time(sample.time), self.encode_value(sample.value.to_bits()));
        [time_prefix, change, value_prefix, difference]
    }

    fn encode_time(&mut self, time: u64) -> [Field; 2] {
        let step = time - self.time;
        let change = step.wrapping_sub(self.step);
        (self.time, self.step) = (time, step);
        let fits = |width: &u32| if *width == 0 { change == 0 } else { with_sign(change, *width) == change };
        let ones = STEP_WIDTHS.iter().take_while(|width| !fits(width)).count();
        [((1 << ones) - 1, (ones as u32 + 1).min(6)), (change, STEP_WIDTHS[ones])]
    }

    fn encode_value(&mut self, bits: u64) -> [Field; 2] {
        let difference = bits ^ std::mem::replace(&mut self.value_bits, bits);
        if difference == 0 {
            return [(0, 1), (0, 0)];
        }
        let (leading, trailing) =
            (LEADING_MAX.min(difference.leading_zeros() as u8), difference.trailing_zeros() as u8);
        let width = width_between(leading, trailing);
        if leading >= self.leading && trailing >= self.trailing && self.window() <= WINDOW_BITS + width {
            return [(0b01, 2), (difference >> self.trailing, self.window())];
        }
        let both = (leading.min(self.leading), trailing.min(self.trailing));
        let covers_both = width_between(both.0, both.1) <= width + WIDENING_BITS_MAX;
        (self.leading, self.trailing) = if covers_both { both } else { (leading, trailing) };
        let prefix = 0b11 | u32::from(self.leading) << 2 | (self.window() - 1) << 7;
        [(prefix.into(), 2 + WINDOW_BITS), (difference >> self.trailing, self.window())]
    }

    /// Moves on to the next sample. Any bits are safe to read.
    #[inline]
    pub(super) fn decode(&mut self, words: &[u64]) {
        self.decode_time(words);
        self.decode_value(words);
    }

    #[inline]
    fn take(&mut self, words: &[u64], width: u32) -> u64 {
        let bits = lowest(peek(words, self.position), width);
        self.position += width;
        bits
    }

    #[inline]
    fn decode_time(&mut self, words: &[u64]) {
        let ones = peek(words, self.position).trailing_ones().min(6);
        self.position += (ones + 1).min(6);
        if ones > 0 {
            let width = STEP_WIDTHS[ones as usize];
            self.step = self.step.wrapping_add(with_sign(self.take(words, width), width));
        }
        self.time = self.time.wrapping_add(self.step);
    }

    #[inline]
    fn decode_value(&mut self, words: &[u64]) {
        let prefix = peek(words, self.position) as u32;
        if prefix & 1 == 0 {
            self.position += 1;
            return;
        }
        self.position += 2;
        if prefix & 2 != 0 {
            self.position += WINDOW_BITS;
            let (leading, width) = ((prefix >> 2 & 31) as u8, (prefix >> 7 & 63) as u8 + 1);
            let Some(trailing) = 64_u8.checked_sub(leading + width) else {
                // No sample has this time, so the loader refuses the chunk.
                self.time = u64::MAX;
                return;
            };
            (self.leading, self.trailing) = (leading, trailing);
        }
        self.value_bits ^= self.take(words, self.window()) << self.trailing;
    }
}
