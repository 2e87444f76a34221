//! The forms in which an array of floats is packed. An array takes the narrowest one that keeps every value exactly.
//!
//! A vector of 32 bits reaches us in two ways. Printed as doubles, its values are singles. Printed as singles, they are decimals of up
//! to nine digits, and no single is equal to them.

use crate::number::POWERS_OF_TEN;

/// A decimal has a sign, five bits for the places after its point, and then its digits as an integer.
const PLACES_SHIFT: u32 = 1;
const DIGITS_SHIFT: u32 = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FloatForm {
    FiveDigits,
    Single,
    TenDigits,
    Double,
}

impl FloatForm {
    /// From the narrowest to the widest, in the order of their tags.
    pub const ALL: [Self; 4] = [Self::FiveDigits, Self::Single, Self::TenDigits, Self::Double];

    pub fn width(self) -> usize {
        [3, 4, 5, 8][self as usize]
    }

    /// The bits of a number, if this form keeps it.
    #[inline]
    pub fn encode(self, number: f64) -> Option<u64> {
        let bits = match self {
            Self::FiveDigits => encode_decimal(number, 1e5)?,
            Self::Single => (number as f32).to_bits().into(),
            Self::TenDigits => encode_decimal(number, 1e10)?,
            Self::Double => number.to_bits(),
        };
        (self.decode(bits).to_bits() == number.to_bits()).then_some(bits)
    }

    /// Reads the number at the front of `bytes`.
    #[inline]
    pub fn read(self, bytes: &[u8]) -> f64 {
        let word = bytes.first_chunk().map_or_else(
            || bytes.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte)),
            |word| u64::from_le_bytes(*word),
        );
        self.decode(word & u64::MAX >> (64 - 8 * self.width()))
    }

    #[inline]
    fn decode(self, bits: u64) -> f64 {
        match self {
            Self::Single => f32::from_bits(bits as u32).into(),
            Self::Double => f64::from_bits(bits),
            Self::FiveDigits | Self::TenDigits => {
                // Both operands are exact, so the quotient is the float that the decimal's text would give.
                let size = (bits >> DIGITS_SHIFT) as i64 as f64 / POWERS_OF_TEN[(bits >> PLACES_SHIFT & 31) as usize];
                f64::from_bits(size.to_bits() | bits << 63)
            }
        }
    }
}

/// The nearest decimal whose digits stay below `digits_end`.
#[inline]
fn encode_decimal(number: f64, digits_end: f64) -> Option<u64> {
    let size = number.abs();
    let places = POWERS_OF_TEN.partition_point(|power| size * power < digits_end).checked_sub(1)?;
    let digits = (size * POWERS_OF_TEN[places] + 0.5) as i64 as u64;
    Some(digits << DIGITS_SHIFT | (places as u64) << PLACES_SHIFT | number.to_bits() >> 63)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_takes_the_narrowest_form_that_keeps_it() {
        let numbers = [0.0, -0.0, 0.1, -65500.0, 6e-8, 0.1_f32.into(), 0.012345679, 1e-23, 1e300, 0.1 + 0.2];
        for (number, width) in numbers.into_iter().zip([3, 3, 3, 3, 3, 4, 5, 8, 8, 8]) {
            let (form, bits) = FloatForm::ALL.into_iter().find_map(|form| Some((form, form.encode(number)?))).unwrap();
            assert_eq!(form.width(), width, "{number}");
            assert_eq!(form.read(&bits.to_le_bytes()[..width]).to_bits(), number.to_bits());
        }
    }
}
