//! `bit`: operations on 32-bit words (the interface of LuaBitOp, <https://bitop.luajit.org/api.html>).

use super::native::direct::Direct;
use super::native::frame::Frame;
use std::ffi::c_int;

/// The library. Its functions own nothing that needs dropping.
pub(super) const FUNCTIONS: &[(&str, Direct)] = &[
    ("tobit", |call| map(call, |word| word)),
    ("bnot", |call| map(call, |word| !word)),
    ("bswap", |call| map(call, u32::swap_bytes)),
    ("band", |call| fold(call, |one, other| one & other)),
    ("bor", |call| fold(call, |one, other| one | other)),
    ("bxor", |call| fold(call, |one, other| one ^ other)),
    ("lshift", |call| shift(call, |word, by| word << by)),
    ("rshift", |call| shift(call, |word, by| word >> by)),
    ("arshift", |call| shift(call, |word, by| ((word as i32) >> by) as u32)),
    ("rol", |call| shift(call, u32::rotate_left)),
    ("ror", |call| shift(call, u32::rotate_right)),
    ("tohex", to_hex),
];

/// An argument as a word: rounded to an integer, of which the low 32 bits count.
fn word(call: &Frame<'_>, index: c_int) -> u32 {
    // Adding 2^52 + 2^51 leaves the integer's low bits in the low bits of the sum.
    (call.number(index) + 6_755_399_441_055_744.0).to_bits() as u32
}

fn push_signed(call: &mut Frame<'_>, word: u32) {
    call.results.push_number(f64::from(word as i32));
}

fn map(call: &mut Frame<'_>, operation: impl Fn(u32) -> u32) {
    push_signed(call, operation(word(call, 1)));
}

fn fold(call: &mut Frame<'_>, operation: impl Fn(u32, u32) -> u32) {
    let first = word(call, 1);
    push_signed(call, (2..=call.arguments()).rev().map(|index| word(call, index)).fold(first, operation));
}

fn shift(call: &mut Frame<'_>, operation: impl Fn(u32, u32) -> u32) {
    push_signed(call, operation(word(call, 1), word(call, 2) & 31));
}

fn to_hex(call: &mut Frame<'_>) {
    let number = word(call, 1);
    let digits = if call.arguments() > 1 { word(call, 2) as i32 } else { 8 };
    let alphabet = if digits < 0 { b"0123456789ABCDEF" } else { b"0123456789abcdef" };
    let text: [u8; 8] = std::array::from_fn(|place| alphabet[(number >> (28 - 4 * place)) as usize & 15]);
    call.results.push_text(&text[8 - digits.unsigned_abs().min(8) as usize..]);
}
