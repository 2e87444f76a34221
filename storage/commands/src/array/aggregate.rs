//! AROP: one result from the elements in a range of an array. Arithmetic is that of Redis's `long double`.

use super::{parse_range, reply_unsigned};
use crate::context::Context;
use simurgh_arrays::{Array, Element, IndexRange};
use simurgh_protocol::long_double::LongDouble;
use simurgh_protocol::resp::Reply;
use simurgh_protocol::{Args, CommandError};
use std::cmp::Ordering;
use std::ops::ControlFlow;

#[derive(Clone, Copy)]
enum Aggregate<'a> {
    Sum,
    /// MIN or MAX: how a better element compares with the best so far.
    Extreme(Ordering),
    Bitwise(fn(i64, i64) -> i64),
    Match(Element<'a>),
    Used,
}

impl<'a> Aggregate<'a> {
    fn parse(args: &Args<'a>) -> Result<Self, CommandError> {
        let aggregate = match () {
            () if args.is(4, "SUM") => Self::Sum,
            () if args.is(4, "MIN") => Self::Extreme(Ordering::Less),
            () if args.is(4, "MAX") => Self::Extreme(Ordering::Greater),
            () if args.is(4, "AND") => Self::Bitwise(|left, right| left & right),
            () if args.is(4, "OR") => Self::Bitwise(|left, right| left | right),
            () if args.is(4, "XOR") => Self::Bitwise(|left, right| left ^ right),
            () if args.is(4, "USED") => Self::Used,
            () if args.is(4, "MATCH") && args.len() == 6 => return Ok(Self::Match(Element::of(args.at(5)))),
            () if args.is(4, "MATCH") => return Err(CommandError::Text("ERR MATCH requires a value argument")),
            () => return Err(CommandError::Text("ERR unknown operation")),
        };
        if args.len() == 5 { Ok(aggregate) } else { Err(CommandError::WrongArity("arop")) }
    }
}

/// A long double. Integers stay integers while that gives the same result, because long doubles are computed in software.
#[derive(Clone, Copy)]
enum Number {
    Integer(i64),
    Real(LongDouble),
    /// The sum of opposite infinities.
    Undefined,
}

impl Number {
    fn of(element: Element<'_>) -> Option<Self> {
        match element {
            Element::Integer(integer) => Some(Self::Integer(integer)),
            Element::Float(bits) => Some(Self::Real(LongDouble::of_f64(f64::from_bits(bits)))),
            Element::Text(text) => LongDouble::parse(text).map(Self::Real),
        }
    }

    fn real(self) -> Option<LongDouble> {
        match self {
            Self::Integer(integer) => Some(integer.into()),
            Self::Real(real) => Some(real),
            Self::Undefined => None,
        }
    }

    fn truncated(self) -> Option<i64> {
        if let Self::Integer(integer) = self { Some(integer) } else { self.real()?.truncated() }
    }

    fn plus(self, other: Self) -> Self {
        if let (Self::Integer(left), Self::Integer(right)) = (self, other)
            && let Some(sum) = left.checked_add(right)
        {
            return Self::Integer(sum);
        }
        let (Some(left), Some(right)) = (self.real(), other.real()) else { return Self::Undefined };
        // `checked_add` never gives minus zero, which is the sum of two such.
        if right.is_sign_negative() && right == LongDouble::ZERO {
            return self;
        }
        left.checked_add(right).map_or(Self::Undefined, Self::Real)
    }

    fn compare(self, other: Self) -> Ordering {
        match (self, other) {
            (Self::Integer(left), Self::Integer(right)) => left.cmp(&right),
            _ => self.real().cmp(&other.real()),
        }
    }

    fn reply(self, reply: &mut Reply) {
        match (self, self.real()) {
            (Self::Integer(integer), _) if integer.unsigned_abs() < 10_u64.pow(17) => reply.bulk_integer(integer),
            (_, Some(real)) => reply.bulk(real.format_significant().as_bytes()),
            (_, None) => reply.bulk(b"nan"),
        }
    }
}

/// `AROP key start end SUM | MIN | MAX | AND | OR | XOR | MATCH value | USED`. Elements that are no numbers are left out of the
/// first six, which answer null if none is left.
pub fn arop(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let range = parse_range(args, 2)?;
    let aggregate = Aggregate::parse(args)?;
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let array = array.as_deref();
    let number = match aggregate {
        Aggregate::Sum => reduce(array, range, Number::of, Number::plus),
        Aggregate::Extreme(better) => {
            reduce(array, range, Number::of, |best, next| if next.compare(best) == better { next } else { best })
        }
        Aggregate::Bitwise(combine) => {
            match reduce(array, range, |element| Number::of(element)?.truncated(), combine) {
                Some(bits) => reply.integer(bits),
                None => reply.null(),
            }
            return Ok(());
        }
        Aggregate::Match(wanted) => {
            reply_unsigned(reply, count(array, range, |element| element == wanted));
            return Ok(());
        }
        Aggregate::Used => {
            reply_unsigned(reply, count(array, range, |_| true));
            return Ok(());
        }
    };
    match number {
        Some(number) => number.reply(reply),
        None => reply.null(),
    }
    Ok(())
}

fn count(array: Option<&Array>, range: IndexRange, counts: impl Fn(Element<'_>) -> bool) -> u64 {
    reduce(array, range, |element| Some(u64::from(counts(element))), |sum, next| sum + next).unwrap_or(0)
}

/// Combines the values of the elements in `range`, in its order. Returns `None` if no element has a value.
fn reduce<T: Copy>(
    array: Option<&Array>,
    range: IndexRange,
    value_of: impl Fn(Element<'_>) -> Option<T>,
    combine: impl Fn(T, T) -> T,
) -> Option<T> {
    let mut result = None;
    array?.visit(range, |_, element| {
        if let Some(value) = value_of(element) {
            result = Some(result.map_or(value, |result| combine(result, value)));
        }
        ControlFlow::Continue(())
    });
    result
}
