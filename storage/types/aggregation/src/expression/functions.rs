//! The table of functions.

use std::ops::RangeInclusive;

use jiff::civil::DateTime;

use super::allowance::Allowance;
use super::{geo, strings, time};
use crate::error::{Error, Result, invalid, quote};
use crate::value::Value;

/// The terms that `matched_terms` returns by default, and at most.
const TERMS_MAX: usize = 100;

#[derive(Debug)]
pub(super) struct Function {
    pub(super) name: &'static str,
    arity: RangeInclusive<usize>,
    body: Body,
}

#[derive(Debug)]
enum Body {
    /// Gives NaN for anything but a number.
    Math(fn(f64) -> f64),
    /// Gives null for anything but a time from 1970 on.
    Calendar(fn(DateTime) -> i64),
    General(General),
}

type General = fn(&[Value], &mut Allowance) -> Result<Value>;

static FUNCTIONS: &[Function] = &[
    math("abs", f64::abs),
    math("ceil", f64::ceil),
    math("exp", libm::exp),
    math("floor", f64::floor),
    math("log", libm::log),
    math("log2", libm::log2),
    math("sqrt", f64::sqrt),
    calendar("minute", |moment| time::midnight(moment.date()) + time::minutes_of_day(moment) * 60),
    calendar("hour", |moment| time::midnight(moment.date()) + i64::from(moment.hour()) * 3600),
    calendar("day", |moment| time::midnight(moment.date())),
    calendar("month", |moment| time::midnight(moment.date().first_of_month())),
    calendar("year", |moment| moment.year().into()),
    calendar("dayofweek", |moment| moment.weekday().to_sunday_zero_offset().into()),
    calendar("dayofmonth", |moment| moment.day().into()),
    calendar("dayofyear", |moment| i64::from(moment.day_of_year()) - 1),
    calendar("monthofyear", |moment| i64::from(moment.month()) - 1),
    general("timefmt", 1..=2, time::format),
    general("parsetime", 2..=2, time::parse),
    general("upper", 1..=1, |arguments, allowance| strings::map(&arguments[0], <[u8]>::to_ascii_uppercase, allowance)),
    general("lower", 1..=1, |arguments, allowance| strings::map(&arguments[0], <[u8]>::to_ascii_lowercase, allowance)),
    general("startswith", 2..=2, strings::starts_with),
    general("contains", 2..=2, strings::contains),
    general("strlen", 1..=1, strings::length),
    general("substr", 3..=3, strings::substring),
    general("format", 1..=usize::MAX, strings::format),
    general("split", 1..=3, strings::split),
    general("to_number", 1..=1, to_number),
    general("to_str", 1..=1, |arguments, _| Ok(Value::Text(arguments[0].to_text()))),
    general("exists", 1..=1, |arguments, _| Ok((!arguments[0].is_missing()).into())),
    general("matched_terms", 0..=1, matched_terms),
    general("geodistance", 2..=4, |arguments, _| geo::distance(arguments).map(Value::Number)),
];

const fn math(name: &'static str, body: fn(f64) -> f64) -> Function {
    Function { name, arity: 1..=1, body: Body::Math(body) }
}

const fn calendar(name: &'static str, body: fn(DateTime) -> i64) -> Function {
    Function { name, arity: 1..=1, body: Body::Calendar(body) }
}

const fn general(name: &'static str, arity: RangeInclusive<usize>, body: General) -> Function {
    Function { name, arity, body: Body::General(body) }
}

impl Function {
    /// The function `name`, if it takes `count` arguments.
    pub(super) fn find(name: &[u8], count: usize) -> Result<&'static Self> {
        let found = FUNCTIONS.iter().find(|function| name.eq_ignore_ascii_case(function.name.as_bytes()));
        let function = found.ok_or_else(|| invalid!("Unknown function name '{}'", quote(name)))?;
        if function.arity.contains(&count) { Ok(function) } else { Err(function.arity_error()) }
    }

    fn arity_error(&self) -> Error {
        match (self.name, &self.body) {
            ("format", _) => invalid!("Need at least one argument for format"),
            ("timefmt", _) => invalid!("Invalid arguments for function 'time'"),
            ("abs", _) => invalid!("Invalid number of arguments for fabs"),
            (name @ "split", _) | (name, Body::Math(_)) => invalid!("Invalid number of arguments for {name}"),
            (name, _) => invalid!("Invalid arguments for function '{name}'"),
        }
    }

    pub(super) fn call(&self, arguments: &[Value], allowance: &mut Allowance) -> Result<Value> {
        match self.body {
            Body::Math(body) => Ok(Value::Number(arguments[0].to_number().map_or(f64::NAN, body))),
            Body::Calendar(body) => {
                Ok(time::moment(&arguments[0]).map_or(Value::Null, |moment| Value::Number(body(moment) as f64)))
            }
            Body::General(body) => body(arguments, allowance),
        }
    }
}

fn to_number(arguments: &[Value], _: &mut Allowance) -> Result<Value> {
    let value = &arguments[0];
    let error = || invalid!("to_number: cannot convert string '{}'", quote(value.as_text().unwrap_or(b"(null)")));
    value.to_number().map(Value::Number).ok_or_else(error)
}

/// The parser puts the row's terms before the optional limit.
fn matched_terms(arguments: &[Value], allowance: &mut Allowance) -> Result<Value> {
    let Value::Array(terms) = &arguments[0] else { return Ok(Value::Null) };
    let asked = arguments.get(1).and_then(Value::to_number).filter(|count| *count >= 1.0);
    let count = asked.map_or(TERMS_MAX, |count| count as usize).min(TERMS_MAX).min(terms.len());
    allowance.make(count * size_of::<Value>())?;
    Ok(if count == 0 { Value::Null } else { Value::Array(terms[..count].into()) })
}
