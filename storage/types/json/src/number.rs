//! Numbers: how they compare, and their arithmetic.

use crate::error::JsonError;
use simurgh_extension::Author;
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
    /// Such a number above `i64::MAX`. It keeps its digits, but counts as a float in arithmetic outside an array of integers.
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

    pub(crate) fn of_unsigned(number: u64) -> Self {
        i64::try_from(number).map_or(Self::Unsigned(number), Self::Integer)
    }

    pub(crate) fn is_float(self) -> bool {
        matches!(self, Self::Float(_))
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

    /// As that server computes a number in a document.
    pub fn apply_as(self, author: Author, left: Number, right: Number) -> Result<Number, JsonError> {
        match (self.apply(left, right), author) {
            // Redis logs an overflow only in the releases that wrap it.
            (Err(JsonError::IntegerOverflow), _) if author.is_redis() => self.wrapping(left, right),
            (Ok(sum @ Number::Integer(_)), Author::Valkey) if self == Self::Add => Ok(sum),
            (_, Author::Valkey) => {
                self.on_floats(left.to_f64(), right.to_f64()).map(|result| self.as_valkey_keeps(result))
            }
            (result, _) => result,
        }
    }

    /// A whole product becomes an integer. A sum is printed with 17 digits, and without a fraction of zero.
    fn as_valkey_keeps(self, result: Number) -> Number {
        let float = result.to_f64();
        let bound = if self == Self::Multiply { i64::MAX as f64 } else { 1e17 };
        if float.fract() == 0.0 && float.abs() < bound { Number::Integer(float as i64) } else { result }
    }

    fn wrapping(self, left: Number, right: Number) -> Result<Number, JsonError> {
        let first = left.whole_part() as i64;
        let second = right.whole_part() as i64;
        Ok(Number::Integer(match self {
            Self::Add => first.wrapping_add(second),
            Self::Multiply => first.wrapping_mul(second),
            Self::Power => first.wrapping_pow(second as u32),
            Self::Subtract | Self::Divide | Self::Remainder => return Err(JsonError::IntegerOverflow),
        }))
    }

    /// On two integers, with a result that may be signed or unsigned.
    pub fn widening(self, left: Number, right: Number) -> Option<Number> {
        let first = left.whole_part();
        let second = right.whole_part();
        let result = match self {
            Self::Add => first + second,
            Self::Multiply => first.checked_mul(second)?,
            Self::Power => first.checked_pow(second.try_into().ok()?)?,
            Self::Subtract | Self::Divide | Self::Remainder => return None,
        };
        i64::try_from(result).map(Number::Integer).or(u64::try_from(result).map(Number::Unsigned)).ok()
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
