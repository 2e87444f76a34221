//! Sums without rounding. Neither the order of the rows nor their division among nodes changes a result.

use serde::{Deserialize, Serialize};

use crate::budget::Budget;
use crate::error::{Result, misfit};

const DIGIT_BITS: i32 = 32;
const MANTISSA_BITS: i32 = f64::MANTISSA_DIGITS as i32;
/// The square of any number lies within so many digits of the point.
const PLACE_MAX: u32 = 70;
/// A term has so many digits.
const TERM_DIGITS: i32 = i128::BITS as i32 / DIGIT_BITS;

/// A place, and a multiple of 2^(32 × place). A number adds less than 2^85 to it, so no index has rows enough to overflow it.
type Term = (i32, i128);

/// The exact sum of numbers. Those of similar size share one term.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Sum {
    terms: Vec<Term>,
    /// The sum of the infinities and NaNs.
    unbounded: f64,
}

/// A finite number as an integer, and the power of two that scales it.
#[inline]
fn split(number: f64) -> (i128, i32) {
    let (bits, fraction_bits) = (number.to_bits(), MANTISSA_BITS - 1);
    let biased = (bits >> fraction_bits & 0x7ff) as i32;
    let mantissa = i128::from(bits & ((1 << fraction_bits) - 1) | u64::from(biased > 0) << fraction_bits);
    (if number < 0.0 { -mantissa } else { mantissa }, biased.max(1) - 1023 - fraction_bits)
}

impl Sum {
    #[inline]
    pub(super) fn add(&mut self, number: f64, budget: &mut Budget<'_>) -> Result<()> {
        if !number.is_finite() {
            self.unbounded += number;
            return Ok(());
        }
        let (mantissa, exponent) = split(number);
        self.add_scaled(mantissa, exponent, budget)
    }

    #[inline]
    fn add_scaled(&mut self, mantissa: i128, exponent: i32, budget: &mut Budget<'_>) -> Result<()> {
        let is_new = self.add_term((exponent.div_euclid(DIGIT_BITS), mantissa << exponent.rem_euclid(DIGIT_BITS)));
        if is_new { budget.keep(size_of::<Term>()) } else { Ok(()) }
    }

    /// Returns whether its place is new. Only a peer's damaged terms can wrap.
    #[inline]
    fn add_term(&mut self, (place, multiple): Term) -> bool {
        match self.terms.iter_mut().find(|term| term.0 == place) {
            Some(term) => term.1 = term.1.wrapping_add(multiple),
            None if multiple == 0 => {}
            None => {
                self.terms.reserve_exact(1);
                self.terms.push((place, multiple));
                return true;
            }
        }
        false
    }

    pub(super) fn merge(&mut self, other: Self, budget: &mut Budget<'_>) -> Result<()> {
        self.unbounded += other.unbounded;
        for (place, multiple) in other.terms {
            if place.unsigned_abs() > PLACE_MAX {
                return Err(misfit());
            }
            self.add_scaled(multiple, place * DIGIT_BITS, budget)?;
        }
        Ok(())
    }

    /// The same sum as terms of one digit, from the lowest place up. The last is 0 or -1, and gives the sign.
    fn digits(&self) -> Vec<Term> {
        let places = || self.terms.iter().map(|term| term.0);
        let Some((first, last)) = places().min().zip(places().max()) else { return Vec::new() };
        let (mut digits, mut carry) = (Vec::new(), 0_i128);
        for place in first..last + TERM_DIGITS {
            carry = carry.wrapping_add(self.terms.iter().find(|term| term.0 == place).map_or(0, |term| term.1));
            digits.push((place, (carry as u32).into()));
            carry >>= DIGIT_BITS;
        }
        digits.push((last + TERM_DIGITS, carry));
        digits
    }

    /// The nearest number.
    pub(super) fn rounded(&self) -> f64 {
        if self.unbounded != 0.0 {
            return self.unbounded;
        }
        let (place, leading) = if let [only] = self.terms[..] { only } else { self.leading_digits() };
        libm::scalbn(leading as f64, place * DIGIT_BITS)
    }

    /// As many of the highest digits as fit one term. Its last bit is set if any lower digit is, which decides a tie in rounding.
    fn leading_digits(&self) -> Term {
        let (mut last_place, mut leading) = (0, 0_i128);
        for (place, digit) in self.digits().into_iter().rev() {
            if leading.unsigned_abs() < 1 << (3 * DIGIT_BITS - 2) {
                leading = (leading << DIGIT_BITS) + digit;
                last_place = place;
            } else {
                leading |= i128::from(digit != 0);
            }
        }
        (last_place, leading)
    }
}

/// The count, the sum and the sum of squares. They are exact, so large numbers that lie close together keep their deviation.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Moments {
    count: u64,
    sum: Sum,
    squares: Sum,
}

impl Moments {
    pub(super) fn add(&mut self, number: f64, budget: &mut Budget<'_>) -> Result<()> {
        self.count += 1;
        if number.is_finite() {
            let (mantissa, exponent) = split(number);
            let square = mantissa * mantissa;
            self.squares.add_scaled(square & ((1 << MANTISSA_BITS) - 1), 2 * exponent, budget)?;
            self.squares.add_scaled(square >> MANTISSA_BITS, 2 * exponent + MANTISSA_BITS, budget)?;
        }
        self.sum.add(number, budget)
    }

    pub(super) fn merge(&mut self, other: Self, budget: &mut Budget<'_>) -> Result<()> {
        self.count = self.count.checked_add(other.count).ok_or_else(misfit)?;
        self.sum.merge(other.sum, budget)?;
        self.squares.merge(other.squares, budget)
    }

    /// The root of (n Σx² − (Σx)²) / (n (n − 1)).
    pub(super) fn deviation(&self) -> f64 {
        if self.count < 2 {
            return 0.0;
        }
        if self.sum.unbounded != 0.0 {
            return f64::NAN;
        }
        let mut spread = Sum::default();
        for (place, digit) in self.squares.digits() {
            spread.add_term((place, digit * i128::from(self.count)));
        }
        let digits = self.sum.digits();
        for (place, digit) in &digits {
            for (other_place, other) in &digits {
                spread.add_term((place + other_place, -digit * other));
            }
        }
        let count = self.count as f64;
        (spread.rounded() / (count * (count - 1.0))).sqrt()
    }
}
