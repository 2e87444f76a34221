//! The values of a filter, and what its operators make of them. No operator fails: a value of the wrong kind is converted.

use simurgh_protocol::number::parse_f64_of_any_size;
use std::borrow::Cow;

/// A longer string is not read as a number.
pub(super) const NUMBER_BYTES_MAX: usize = 255;
/// What an item of a list counts as, beside its text.
const ITEM_WORK: usize = 4;

/// A boolean is the number 1 or 0.
#[derive(Clone, Debug)]
pub(super) enum Value<'a> {
    Null,
    Number(f64),
    Text(Cow<'a, [u8]>),
    List(Items<'a>),
}

/// As a `Cow`, which a type cannot have of itself without losing its variance.
#[derive(Clone, Debug)]
pub(super) enum Items<'a> {
    Borrowed(&'a [Value<'a>]),
    Owned(Vec<Value<'a>>),
}

impl<'a> Items<'a> {
    fn get(&self) -> &[Value<'a>] {
        match self {
            Self::Borrowed(items) => items,
            Self::Owned(items) => items,
        }
    }
}

impl From<bool> for Value<'_> {
    fn from(is_true: bool) -> Self {
        Self::Number(is_true.into())
    }
}

impl Value<'_> {
    pub fn borrowed(&self) -> Value<'_> {
        match self {
            Self::Null => Value::Null,
            Self::Number(number) => Value::Number(*number),
            Self::Text(text) => Value::Text(Cow::Borrowed(text)),
            Self::List(items) => Value::List(Items::Borrowed(items.get())),
        }
    }

    pub fn is_true(&self) -> bool {
        match self {
            Self::Null => false,
            Self::Number(number) => *number != 0.0,
            Self::Text(text) => !text.is_empty(),
            Self::List(_) => true,
        }
    }

    /// The bytes that an operator may look at.
    pub fn work(&self) -> usize {
        match self {
            Self::Null | Self::Number(_) => 0,
            Self::Text(text) => text.len(),
            Self::List(items) => items.get().iter().map(|item| ITEM_WORK + item.work()).sum(),
        }
    }

    /// What is no number counts as 0.
    fn number(&self) -> f64 {
        match self {
            Self::Number(number) => *number,
            Self::Text(text) if text.len() <= NUMBER_BYTES_MAX => {
                parse_f64_of_any_size(text.trim_ascii_start()).unwrap_or(0.0)
            }
            Self::Null | Self::Text(_) | Self::List(_) => 0.0,
        }
    }

    fn equals(&self, other: &Value<'_>) -> bool {
        match (self, other) {
            (Self::Text(a), Value::Text(b)) => a == b,
            (Self::Null, Value::Null) => true,
            (Self::Null, _) | (_, Value::Null) => false,
            _ => self.number() == other.number(),
        }
    }

    fn is_in(&self, container: &Value<'_>) -> bool {
        match (self, container) {
            (_, Value::List(items)) => items.get().iter().any(|item| self.equals(item)),
            (Self::Text(part), Value::Text(whole)) => memchr::memmem::find(whole, part).is_some(),
            _ => false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    Or,
    And,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    In,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Power,
}

impl Operator {
    /// A higher one binds more tightly. `not` binds more tightly than all.
    pub fn precedence(self) -> u8 {
        match self {
            Self::Or => 0,
            Self::And => 1,
            Self::Equal
            | Self::NotEqual
            | Self::Less
            | Self::LessOrEqual
            | Self::Greater
            | Self::GreaterOrEqual
            | Self::In => 2,
            Self::Add | Self::Subtract => 3,
            Self::Multiply | Self::Divide | Self::Remainder => 4,
            Self::Power => 5,
        }
    }

    pub fn work(self, left: &Value<'_>, right: &Value<'_>) -> usize {
        // A text is read as a number once for each number in the list.
        let conversions = match (self, left, right) {
            (Self::In, Value::Text(text), Value::List(items)) => {
                let others = items.get().iter().filter(|item| !matches!(item, Value::Text(_)));
                others.count() * text.len().min(NUMBER_BYTES_MAX)
            }
            _ => 0,
        };
        left.work() + right.work() + conversions
    }

    pub fn apply(self, left: &Value<'_>, right: &Value<'_>) -> Value<'static> {
        match self {
            Self::Or => (left.is_true() || right.is_true()).into(),
            Self::And => (left.is_true() && right.is_true()).into(),
            Self::Equal => left.equals(right).into(),
            Self::NotEqual => (!left.equals(right)).into(),
            Self::Less => (left.number() < right.number()).into(),
            Self::LessOrEqual => (left.number() <= right.number()).into(),
            Self::Greater => (left.number() > right.number()).into(),
            Self::GreaterOrEqual => (left.number() >= right.number()).into(),
            Self::In => left.is_in(right).into(),
            Self::Add => Value::Number(left.number() + right.number()),
            Self::Subtract => Value::Number(left.number() - right.number()),
            Self::Multiply => Value::Number(left.number() * right.number()),
            Self::Divide => Value::Number(left.number() / right.number()),
            Self::Remainder => Value::Number(left.number() % right.number()),
            Self::Power => Value::Number(left.number().powf(right.number())),
        }
    }
}
