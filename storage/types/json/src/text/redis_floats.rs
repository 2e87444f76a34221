//! Floats as Redis reads them. It makes a float of the digits, and multiplies or divides that by a power of ten. So it rounds up to
//! three times, and `96225629.44110137` becomes `96225629.44110136`.

use crate::number::POWERS_OF_TEN;
use std::borrow::Cow;

/// That of the largest power of ten that a float holds.
const EXPONENT_MAX: i64 = 308;

/// A text with valid syntax, in which each float is replaced by the one that Redis makes of it.
pub(super) fn as_redis_reads(text: &[u8]) -> Cow<'_, [u8]> {
    let mut changed = Vec::new();
    let mut copied = 0;
    let mut at = 0;
    while let Some(&byte) = text.get(at) {
        let length = match byte {
            b'"' => string_length(&text[at..]),
            b'0'..=b'9' => text[at..].iter().take_while(|byte| b"0123456789.eE+-".contains(byte)).count(),
            _ => 1,
        };
        if let Some(float) = byte.is_ascii_digit().then(|| misread(&text[at..at + length])).flatten() {
            changed.extend_from_slice(&text[copied..at]);
            changed.extend_from_slice(zmij::Buffer::new().format(float).as_bytes());
            copied = at + length;
        }
        at += length;
    }
    if copied == 0 {
        return Cow::Borrowed(text);
    }
    changed.extend_from_slice(&text[copied..]);
    Cow::Owned(changed)
}

/// With both quotes.
fn string_length(text: &[u8]) -> usize {
    let mut length = 1;
    while text.get(length).is_some_and(|byte| *byte != b'"') {
        length += if text[length] == b'\\' { 2 } else { 1 };
    }
    length + 1
}

/// Redis's value of a number without its sign, unless that is the nearest float or an integer.
fn misread(number: &[u8]) -> Option<f64> {
    let number = std::str::from_utf8(number).ok().filter(|number| number.parse::<u64>().is_err())?;
    let (digits, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let mut significand = 0;
    let skipped = whole.len() - append_digits(&mut significand, whole);
    let decimals = append_digits(&mut significand, fraction);
    let exponent = i64::from(exponent.parse::<i32>().ok()?) + skipped as i64 - decimals as i64;
    let float = scale(significand as f64, exponent);
    (float.is_finite() && number.parse() != Ok(float)).then_some(float)
}

/// Returns how many of the digits fit.
fn append_digits(significand: &mut u64, digits: &str) -> usize {
    for (count, digit) in digits.bytes().enumerate() {
        let Some(longer) = significand.checked_mul(10).and_then(|tens| tens.checked_add((digit - b'0').into())) else {
            return count;
        };
        *significand = longer;
    }
    digits.len()
}

fn scale(mut float: f64, mut exponent: i64) -> f64 {
    while exponent < -EXPONENT_MAX && float != 0.0 {
        float /= 1e308;
        exponent += EXPONENT_MAX;
    }
    let places = exponent.unsigned_abs() as usize;
    let power = POWERS_OF_TEN.get(places).copied();
    let power = power.unwrap_or_else(|| format!("1e{places}").parse().expect("it is a number"));
    if exponent < 0 { float / power } else { float * power }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_floats_outside_strings_change() {
        let text = br#"{"\"96225629.44110137":[-96225629.44110137,0.1,18446744073709551615,1e-400,0e999]}"#;
        let read = br#"{"\"96225629.44110137":[-96225629.44110136,0.1,18446744073709551615,1e-400,0e999]}"#;
        assert_eq!(*as_redis_reads(text), *read);
    }
}
