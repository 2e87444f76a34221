//! `struct`: values to and from the bytes of C structures (the library of Roberto Ierusalimschy, in Redis's version).

use super::meter::{BYTES_PER_STEP, STEPS_PER_VALUE};
use super::native::direct::Direct;
use super::native::frame::{Frame, JoinedText};
use std::ffi::CStr;

/// The largest integer that is packed, in bytes.
const INTEGER_MAX: usize = 32;
/// Alignment that `!` alone asks for.
const ALIGNMENT_MAX: usize = 8;
/// A number in a format, and so a size, stays below this.
const SIZE_MAX: usize = i32::MAX as usize;

/// The library. Its functions own nothing that needs dropping.
pub(super) const FUNCTIONS: &[(&str, Direct)] = &[("pack", pack), ("unpack", unpack), ("size", size)];

/// A format being read.
struct StructFormat<'a> {
    text: &'a [u8],
    ignores_unknown: bool,
    is_little: bool,
    align: usize,
}

/// One item of a format: its letter, its size, and the padding before it.
struct StructItem {
    letter: u8,
    size: usize,
    padding: usize,
}

impl<'a> StructFormat<'a> {
    /// The format in argument 1, up to its first zero byte.
    fn of(call: &Frame<'a>) -> Self {
        let text = call.text(1).split(|byte| *byte == 0).next().unwrap_or_default();
        call.spend(text.len());
        Self { text, ignores_unknown: false, is_little: cfg!(target_endian = "little"), align: 1 }
    }

    fn number(&mut self, call: &Frame<'_>, default: usize) -> usize {
        let (digits, rest) = self.text.split_at(self.text.iter().take_while(|byte| byte.is_ascii_digit()).count());
        self.text = rest;
        let append =
            |value: usize, digit: &u8| Some(value * 10 + usize::from(digit - b'0')).filter(|it| *it <= SIZE_MAX);
        let value = if digits.is_empty() { Some(default) } else { digits.iter().try_fold(0, append) };
        value.unwrap_or_else(|| call.fail(format_args!("integral size overflow")))
    }

    /// The next item, at `position` of the structure; options between are obeyed.
    fn next(&mut self, call: &Frame<'_>, position: usize) -> Option<StructItem> {
        loop {
            let letter = *self.text.split_off_first()?;
            let size = match letter {
                b'b' | b'B' | b'x' => 1,
                b'h' | b'H' => 2,
                b'f' => 4,
                b'l' | b'L' | b'T' | b'd' => 8,
                b's' => 0,
                b'c' => self.number(call, 1),
                b'i' | b'I' => match self.number(call, 4) {
                    size @ ..=INTEGER_MAX => size,
                    size => call.fail(format_args!("integral size {size} is larger than limit of {INTEGER_MAX}")),
                },
                _ => {
                    self.option(call, letter);
                    continue;
                }
            };
            return Some(StructItem { letter, size, padding: self.padding(letter, size, position) });
        }
    }

    fn option(&mut self, call: &Frame<'_>, letter: u8) {
        match letter {
            b' ' => {}
            b'<' => self.is_little = true,
            b'>' => self.is_little = false,
            b'!' => {
                self.align = self.number(call, ALIGNMENT_MAX);
                if !self.align.is_power_of_two() {
                    call.fail(format_args!("alignment {} is not a power of 2", self.align));
                }
            }
            _ if self.ignores_unknown && letter.is_ascii_alphanumeric() => {}
            _ => {
                let mut text = *b"invalid format option '?'\0";
                text[text.len() - 3] = letter;
                call.bad_argument(1, CStr::from_bytes_until_nul(&text).unwrap_or_default());
            }
        }
    }

    fn padding(&self, letter: u8, size: usize, position: usize) -> usize {
        if size == 0 || letter == b'c' {
            return 0;
        }
        let size = size.min(self.align);
        if size < 2 { 0 } else { (size - (position & (size - 1))) & (size - 1) }
    }

    /// Writes the bits of a number as `size` bytes in the format's order.
    fn write(&self, out: &mut JoinedText, bits: u64, size: usize) {
        let mut bytes = [0; INTEGER_MAX];
        bytes[..8].copy_from_slice(&bits.to_le_bytes());
        if !self.is_little {
            bytes[..size].reverse();
        }
        out.add(&bytes[..size]);
    }

    /// The low 64 bits of a number in the format's order.
    fn read(&self, bytes: &[u8]) -> u64 {
        let append = |bits: u64, byte: &u8| bits << 8 | u64::from(*byte);
        if self.is_little { bytes.iter().rev().fold(0, append) } else { bytes.iter().fold(0, append) }
    }
}

fn pack(call: &mut Frame<'_>) {
    let format = StructFormat::of(call);
    call.push_joined(|call, out| write_items(call, format, out));
}

fn write_items(call: &Frame<'_>, mut format: StructFormat<'_>, out: &mut JoinedText) {
    let mut index = 2;
    while let Some(item) = format.next(call, out.length) {
        let zeros = item.padding + usize::from(item.letter == b'x');
        if zeros > 0 {
            out.add(&[0; INTEGER_MAX][..zeros]);
        }
        match item.letter {
            b'x' => continue,
            b'f' => format.write(out, (call.number(index) as f32).to_bits().into(), item.size),
            b'd' => format.write(out, call.number(index).to_bits(), item.size),
            b'c' | b's' => {
                let value = call.text(index);
                let size = if item.size == 0 { value.len() } else { item.size };
                call.spend(STEPS_PER_VALUE + size.min(value.len()) / BYTES_PER_STEP);
                out.add(value.get(..size).unwrap_or_else(|| call.bad_argument(index + 1, c"string too short")));
                if item.letter == b's' {
                    out.add(&[0]);
                }
            }
            _ => {
                format.write(out, bits_of(call.number(index)), item.size);
            }
        }
        index += 1;
    }
}

/// A number as an integer of 64 bits. From 2^64 on it is 0, as in Redis on x86-64.
fn bits_of(number: f64) -> u64 {
    if number < 0.0 { number as i64 as u64 } else { u64::try_from(number as u128).unwrap_or(0) }
}

/// An integer of `size` bytes, by its low 64 bits.
fn integer(bits: u64, size: usize, is_signed: bool) -> f64 {
    let unused = 64 - 8 * size.min(8) as u32;
    if is_signed && size > 0 { (((bits << unused) as i64) >> unused) as f64 } else { bits as f64 }
}

/// A negative length or position wraps in C, to far beyond the end.
fn length_of(number: f64) -> usize {
    if number <= -1.0 { usize::MAX } else { number as usize }
}

fn unpack(call: &mut Frame<'_>) {
    let mut format = StructFormat::of(call);
    let data = call.text(2);
    let start = if call.is_omitted(3) { 1.0 } else { call.number(3) };
    let mut at =
        length_of(start).checked_sub(1).unwrap_or_else(|| call.bad_argument(3, c"offset must be 1 or greater"));
    if at > data.len() && !format.text.is_empty() {
        call.bad_argument(2, c"data string too short");
    }
    while let Some(mut item) = format.next(call, at) {
        at = at.saturating_add(item.padding);
        if item.letter == b'c' && item.size == 0 {
            let Some(size) = call.results.pop_number() else {
                call.fail(format_args!("format 'c0' needs a previous size"))
            };
            item.size = length_of(size);
        }
        let Some((bytes, rest)) = data.get(at..).and_then(|rest| rest.split_at_checked(item.size)) else {
            call.bad_argument(2, c"data string too short")
        };
        at += item.size;
        match item.letter {
            b'x' => {}
            b'c' => call.results.push_text(bytes),
            b's' => {
                let Some(length) = memchr::memchr(0, rest) else {
                    call.fail(format_args!("unfinished string in data"))
                };
                call.results.push_text(&rest[..length]);
                at += length + 1;
            }
            b'f' => call.results.push_number(f32::from_bits(format.read(bytes) as u32).into()),
            b'd' => call.results.push_number(f64::from_bits(format.read(bytes))),
            letter => call.results.push_number(integer(format.read(bytes), item.size, letter.is_ascii_lowercase())),
        }
    }
    call.results.push_number(at.saturating_add(1) as f64);
}

fn size(call: &mut Frame<'_>) {
    let mut format = StructFormat { ignores_unknown: true, ..StructFormat::of(call) };
    let mut position = 0_usize;
    while let Some(item) = format.next(call, position) {
        match item.letter {
            b's' => call.bad_argument(1, c"option 's' has no fixed size"),
            b'c' if item.size == 0 => call.bad_argument(1, c"option 'c0' has no fixed size"),
            _ => position = position.saturating_add(item.padding).saturating_add(item.size),
        }
    }
    call.results.push_number(position as f64);
}
