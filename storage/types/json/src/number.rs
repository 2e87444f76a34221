//! Numbers: how they compare, and their arithmetic.

use crate::error::JsonError;
use std::cmp::Ordering;

/// All that a float holds exactly.
pub(crate) static POWERS_OF_TEN: [f64; 23] = [
    1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20,
    1e21, 1e22,
];

/// A number. `==` tells `1` from `1.0`, as JSON.TYPE does.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Number {
    /// Written without a fraction or an exponent.
    Integer(i64),
    /// Such a number above `i64::MAX`. It keeps its digits, but counts as a float in arithmetic.
    Unsigned(u64),
    /// Any other number. It is finite.
    Float(f64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Power,
}

impl Number {
    /// The nearest float.
    #[must_use]
    pub fn to_f64(self) -> f64 {
        match self {
            Self::Integer(number) => number as f64,
            Self::Unsigned(number) => number as f64,
            Self::Float(number) => number,
        }
    }

    pub(crate) fn finite(number: f64) -> Result<Self, JsonError> {
        if number.is_finite() { Ok(Self::Float(number)) } else { Err(JsonError::NotFinite) }
    }

    fn whole_part(self) -> i128 {
        match self {
            Self::Integer(number) => number.into(),
            Self::Unsigned(number) => number.into(),
            Self::Float(number) => number as i128,
        }
    }

    /// Compares by value. The whole parts decide between integers that round to the same float.
    pub(crate) fn compare(self, other: Self) -> Ordering {
        let as_floats = self.to_f64().partial_cmp(&other.to_f64()).expect("numbers are finite");
        as_floats.then_with(|| self.whole_part().cmp(&other.whole_part()))
    }
}

impl Arithmetic {
    /// Two integers give an integer, except by a division.
    pub fn apply(self, left: Number, right: Number) -> Result<Number, JsonError> {
        let (Number::Integer(first), Number::Integer(second)) = (left, right) else {
            return self.on_floats(left.to_f64(), right.to_f64());
        };
        let result = match self {
            Self::Add => first.checked_add(second),
            Self::Subtract => first.checked_sub(second),
            Self::Multiply => first.checked_mul(second),
            Self::Remainder => first.checked_rem(second),
            Self::Power => u32::try_from(second).ok().and_then(|exponent| first.checked_pow(exponent)),
            Self::Divide => return self.on_floats(left.to_f64(), right.to_f64()),
        };
        result.map(Number::Integer).ok_or(JsonError::IntegerOverflow)
    }

    fn on_floats(self, left: f64, right: f64) -> Result<Number, JsonError> {
        Number::finite(match self {
            Self::Add => left + right,
            Self::Subtract => left - right,
            Self::Multiply => left * right,
            Self::Divide => left / right,
            Self::Remainder => left % right,
            Self::Power => libm::pow(left, right),
        })
    }
}
