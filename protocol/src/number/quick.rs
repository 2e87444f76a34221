//! Reads the doubles that one operation of the processor rounds correctly. Most scores are such, as `12.5` or `0x1.8p3` are.

use super::parse_i64;

/// A double holds every integer up to this.
const MANTISSA_MAX: u64 = 1 << 53;
/// Each is exactly a double.
const POWERS_OF_TEN: [f64; 16] = [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];
/// 64 bits times two to at most this power, or to its negative, are a normal double.
const BINARY_EXPONENT_MAX: i64 = 900;
/// The general parser decides what a longer text is.
const HEXADECIMAL_BYTES_MAX: usize = 256;

/// Returns `None` for every other text, be it a number or not.
#[inline]
pub(super) fn parse(text: &[u8]) -> Option<f64> {
    let (is_negative, digits) = text.strip_prefix(b"-").map_or((false, text), |digits| (true, digits));
    let value = digits.strip_prefix(b"0x").map_or_else(|| parse_decimal(digits), parse_hexadecimal)?;
    Some(if is_negative { -value } else { value })
}

#[inline]
fn parse_decimal(text: &[u8]) -> Option<f64> {
    if text.len() > POWERS_OF_TEN.len() || matches!(text, [] | [b'.', ..] | [.., b'.']) {
        return None;
    }
    let (mut mantissa, mut places) = (0_u64, 0);
    for (at, &byte) in text.iter().enumerate() {
        match byte {
            b'0'..=b'9' => mantissa = mantissa * 10 + u64::from(byte - b'0'),
            b'.' if places == 0 => places = text.len() - 1 - at,
            _ => return None,
        }
    }
    // Both operands are exact, so the quotient is rounded once.
    (mantissa <= MANTISSA_MAX).then(|| mantissa as f64 / POWERS_OF_TEN[places])
}

#[cold]
fn parse_hexadecimal(text: &[u8]) -> Option<f64> {
    let mut parts = text.splitn(2, |byte| *byte == b'p');
    let digits =
        parts.next().filter(|digits| !matches!(digits, [] | [b'.', ..]) && text.len() <= HEXADECIMAL_BYTES_MAX)?;
    let mut exponent = parts.next().map_or(Some(0), |power| match power {
        [b'+', rest @ ..] if !rest.starts_with(b"-") => parse_i64(rest),
        _ => parse_i64(power),
    })?;
    let (mut mantissa, mut is_fraction) = (0_u64, false);
    for &byte in digits {
        if byte == b'.' && !is_fraction {
            is_fraction = true;
            continue;
        }
        let (digit, is_full) = (u64::from(char::from(byte).to_digit(16)?), mantissa >> 60 != 0);
        // Of further digits, rounding needs to know only whether they are all zero.
        mantissa = if is_full { mantissa | u64::from(digit != 0) } else { mantissa << 4 | digit };
        exponent = exponent.checked_add(4 * (i64::from(is_full) - i64::from(is_fraction)))?;
    }
    let is_normal = (-BINARY_EXPONENT_MAX..=BINARY_EXPONENT_MAX).contains(&exponent);
    is_normal.then(|| mantissa as f64 * f64::from_bits(((1023 + exponent) as u64) << 52))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn usual_scores_take_this_path() {
        let values = ["12.5", "-0.001", "7", "0x1.8p+3", "0x10"].map(|text| parse(text.as_bytes()));
        assert_eq!(values, [12.5, -0.001, 7.0, 12.0, 16.0].map(Some));
    }

    #[test]
    fn a_far_digit_decides_a_tie() {
        assert_eq!(parse(b"0x1.00000000000008000000000"), Some(1.0));
        assert_eq!(parse(b"0x1.00000000000008000000001"), Some(1.0 + f64::EPSILON));
        assert_eq!(parse(b"0xffffffffffffffffffffp-80"), Some(1.0));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4096))]
        #[test]
        fn it_agrees_with_the_general_parser(text in "-?([0-9]{0,9}[.]{0,2}[0-9]{0,9}|0x[0-9a-fA]{0,3}[.]?[0-9a-f]{0,13}(p[-+]{0,2}[0-9]{0,4})?)") {
            if let Some(value) = parse(text.as_bytes()) {
                prop_assert_eq!(Some(value.to_bits()), crate::number::parse_any_f64(text.as_bytes()).map(f64::to_bits));
            }
        }
    }
}
