//! The operators between two values.

use std::cmp::Ordering;

use crate::error::{Result, invalid, quote};
use crate::value::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operator {
    Or,
    And,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Power,
}

impl Operator {
    /// An operator stands before any that is its start.
    pub(super) const SPELLINGS: [(&str, Self); 14] = [
        ("||", Self::Or),
        ("&&", Self::And),
        ("==", Self::Equal),
        ("!=", Self::NotEqual),
        ("<=", Self::LessOrEqual),
        ("<", Self::Less),
        (">=", Self::GreaterOrEqual),
        (">", Self::Greater),
        ("+", Self::Add),
        ("-", Self::Subtract),
        ("*", Self::Multiply),
        ("/", Self::Divide),
        ("%", Self::Remainder),
        ("^", Self::Power),
    ];

    /// An operator with a higher number binds more tightly.
    pub(super) fn precedence(self) -> u8 {
        match self {
            Self::Or => 1,
            Self::And => 2,
            Self::Equal | Self::NotEqual | Self::Less | Self::LessOrEqual | Self::Greater | Self::GreaterOrEqual => 3,
            Self::Add | Self::Subtract => 4,
            Self::Multiply | Self::Divide | Self::Remainder => 5,
            Self::Power => 6,
        }
    }

    /// The result, if the left side alone decides it.
    pub(super) fn short_cut(self, left: &Value) -> Option<bool> {
        match (self, left.is_true()) {
            (Self::Or, true) => Some(true),
            (Self::And, false) => Some(false),
            _ => None,
        }
    }

    pub(super) fn apply(self, left: &Value, right: &Value) -> Result<Value> {
        let ordered = |holds: fn(Ordering) -> bool| Ok(compare(left, right)?.is_some_and(holds).into());
        let computed = |compute: fn(f64, f64) -> f64| Ok(Value::Number(compute(operand(left)?, operand(right)?)));
        match self {
            Self::Or => Ok((left.is_true() || right.is_true()).into()),
            Self::And => Ok((left.is_true() && right.is_true()).into()),
            Self::Equal => Ok(equals(left, right).into()),
            Self::NotEqual => Ok((!equals(left, right)).into()),
            Self::Less => ordered(Ordering::is_lt),
            Self::LessOrEqual => ordered(Ordering::is_le),
            Self::Greater => ordered(Ordering::is_gt),
            Self::GreaterOrEqual => ordered(Ordering::is_ge),
            Self::Add => computed(|left, right| left + right),
            Self::Subtract => computed(|left, right| left - right),
            Self::Multiply => computed(|left, right| left * right),
            Self::Divide => computed(|left, right| if right == 0.0 { f64::NAN } else { left / right }),
            Self::Remainder => computed(|left, right| left.trunc() % right.trunc()),
            Self::Power => computed(libm::pow),
        }
    }
}

fn operand(value: &Value) -> Result<f64> {
    value.to_number().ok_or_else(|| invalid!("Could not convert value to a number"))
}

fn equals(left: &Value, right: &Value) -> bool {
    if let (Some(left), Some(right)) = (left.as_text(), right.as_text()) {
        return left == right;
    }
    match (left.plain(), right.plain()) {
        (Value::Number(number), other) | (other, Value::Number(number)) => other.to_number() == Some(*number),
        (left, right) => left.order(right).is_eq(),
    }
}

/// Null is less than all else. Beside a number, the other side must be one too. NaN has no order.
fn compare(left: &Value, right: &Value) -> Result<Option<Ordering>> {
    Ok(match (left.plain(), right.plain()) {
        (Value::Null | Value::Missing, _) | (_, Value::Null | Value::Missing) => Some(left.order(right)),
        (Value::Number(_), _) | (_, Value::Number(_)) => comparand(left)?.partial_cmp(&comparand(right)?),
        (Value::Text(_), _) | (_, Value::Text(_)) => Some(left.to_text().cmp(&right.to_text())),
        _ => Some(left.order(right)),
    })
}

fn comparand(value: &Value) -> Result<f64> {
    value.to_number().ok_or_else(|| invalid!("Error converting string '{}' to number", quote(&value.to_text())))
}
