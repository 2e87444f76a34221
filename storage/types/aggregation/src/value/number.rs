//! Numbers as text, and text as numbers.

use simurgh_protocol::number::parse_f64;

const DIGITS: i32 = 12;

/// Reads a number as C's `strtod` does: blanks may lead, and the empty text is zero.
pub(crate) fn parse_number(text: &[u8]) -> Option<f64> {
    if text.is_empty() { Some(0.0) } else { parse_f64(text.trim_ascii_start()) }
}

/// The number as an integer, if it is one that fits.
pub(super) fn whole(number: f64) -> Option<i64> {
    let integer = number as i64;
    (integer as f64 == number && integer != i64::MAX).then_some(integer)
}

/// A number as Redis's search writes it: an integer with all its digits, and any other as C's `%.12g` does.
#[must_use]
pub fn format_number(number: f64) -> String {
    if let Some(integer) = whole(number) {
        return integer.to_string();
    }
    if !number.is_finite() {
        return number.to_string().to_ascii_lowercase();
    }
    let scientific = format!("{number:.*e}", DIGITS as usize - 1);
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..DIGITS).contains(&exponent) {
        let places = (DIGITS - 1 - exponent) as usize;
        return without_trailing_zeros(&format!("{number:.places$}")).to_owned();
    }
    format!("{}e{exponent:+03}", without_trailing_zeros(mantissa))
}

fn without_trailing_zeros(decimal: &str) -> &str {
    if decimal.contains('.') { decimal.trim_end_matches('0').trim_end_matches('.') } else { decimal }
}
