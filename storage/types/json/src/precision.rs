//! The precisions in which Redis 8 keeps an array of floats: the one that FPHA names, or else a narrow one that loses nothing.

use crate::error::JsonError;
use crate::number::POWERS_OF_TEN;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Precision {
    Half,
    Brain,
    Single,
    Double,
}

/// What the option FPHA of JSON.SET makes of a number.
#[derive(Clone, Copy)]
pub(crate) enum Rounding {
    /// The value that Redis holds.
    Exact(Precision),
    /// The decimal that Redis prints within the array.
    Printed(Precision),
}

impl Rounding {
    pub fn apply(self, number: f64) -> Result<f64, JsonError> {
        match self {
            Self::Exact(precision) => precision.round_in_range(number),
            Self::Printed(precision) => precision.reduce(number),
        }
    }
}

/// The ways in which Redis 8 may print an array of these floats with fewer digits. It holds `[508.25]`, and prints `[508.3]`.
pub fn shortened_forms(floats: &[f64]) -> impl Iterator<Item = Vec<f64>> {
    Precision::NARROW.into_iter().filter_map(|precision| {
        floats.iter().map(|&float| precision.reduce(float).ok().filter(|_| precision.holds(float))).collect()
    })
}

impl Precision {
    pub const NARROW: [Self; 3] = [Self::Half, Self::Brain, Self::Single];
    pub const NAMED: [(&str, Self); 4] =
        [("FP16", Self::Half), ("BF16", Self::Brain), ("FP32", Self::Single), ("FP64", Self::Double)];

    /// Rounds a number, and returns the shortest decimal that rounds to the same value. Clients read that decimal from Redis too.
    fn reduce(self, number: f64) -> Result<f64, JsonError> {
        let rounded = self.round_in_range(number)?;
        // Redis shows all digits of a whole number of 16 bits.
        let is_whole = self != Self::Single && rounded.fract() == 0.0;
        if self == Self::Double || rounded == 0.0 || is_whole {
            return Ok(rounded);
        }
        let fewest_places = -libm::log10(rounded.abs()).floor() as i32;
        let round = if self == Self::Single { f64::round_ties_even } else { f64::round };
        let mut decimals = (fewest_places..fewest_places + 9).map(|places| round_to_places(rounded, places, round));
        Ok(decimals.find(|decimal| self.round(*decimal) == Some(rounded)).unwrap_or(rounded))
    }

    /// The number that these bits stand for. It may be no finite one.
    pub fn decode(self, bits: u64) -> f64 {
        match self {
            Self::Half => decode_half(bits as u16),
            Self::Brain => f32::from_bits((bits as u32) << 16).into(),
            Self::Single => f32::from_bits(bits as u32).into(),
            Self::Double => f64::from_bits(bits),
        }
    }

    pub fn holds(self, number: f64) -> bool {
        self.round(number) == Some(number)
    }

    fn round_in_range(self, number: f64) -> Result<f64, JsonError> {
        self.round(number).ok_or(JsonError::FloatOutOfRange(["F16", "BF16", "F32", "F64"][self as usize]))
    }

    /// The nearest value of this precision, or `None` beyond its range.
    fn round(self, number: f64) -> Option<f64> {
        let (rounded, largest) = match self {
            Self::Half => (round_to_bits(number, 10, -14), 65504.0),
            Self::Brain => (round_to_bits(number, 7, -126), f32::MAX.into()),
            Self::Single => ((number as f32).into(), f32::MAX.into()),
            Self::Double => (number, f64::MAX),
        };
        (rounded.abs() <= largest).then_some(rounded)
    }
}

fn decode_half(bits: u16) -> f64 {
    let fraction = f64::from(bits & 0x3ff);
    let magnitude = match i32::from(bits >> 10 & 31) {
        0 => libm::ldexp(fraction, -24),
        31 => f64::INFINITY,
        exponent => libm::ldexp(fraction + 1024.0, exponent - 25),
    };
    if bits >> 15 == 0 { magnitude } else { -magnitude }
}

fn round_to_bits(number: f64, fraction_bits: i64, exponent_min: i64) -> f64 {
    let exponent = ((number.to_bits() >> 52 & 0x7ff) as i64 - 1023).max(exponent_min);
    let unit = f64::from_bits(((exponent - fraction_bits + 1023) as u64) << 52);
    (number / unit).round_ties_even() * unit
}

/// Only an exact power of ten gives the decimal's nearest float. Other decimals go through their text.
fn round_to_places(number: f64, places: i32, round: fn(f64) -> f64) -> f64 {
    if let Some(power) = usize::try_from(places).ok().and_then(|places| POWERS_OF_TEN.get(places)) {
        return round(number * power) / power;
    }
    let digits = round(number * libm::pow(10.0, places.into()));
    format!("{digits}e{}", -places).parse().expect("it is a number")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tie_rounds_to_even_and_the_range_ends() {
        assert_eq!(Precision::Half.round(2049.0), Some(2048.0));
        assert_eq!(Precision::Half.round(2051.0), Some(2052.0));
        assert_eq!(Precision::Half.round(65519.0), Some(65504.0));
        assert_eq!(Precision::Half.round(65520.0), None);
        assert_eq!(Precision::Brain.round(f32::MAX.into()), None);
        assert_eq!(Precision::Single.round(1e39), None);
    }

    #[test]
    fn a_single_becomes_the_decimal_that_prints_it() {
        for single in (1..f32::INFINITY.to_bits()).step_by(400_009).map(f32::from_bits) {
            let printed: f64 = zmij::Buffer::new().format(-single).parse().unwrap();
            assert_eq!(Precision::Single.reduce((-single).into()), Ok(printed));
        }
    }
}
