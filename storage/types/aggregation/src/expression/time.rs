//! The functions on times, which are seconds since 1970 in UTC, up to the year 9999.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::fmt::strtime::{BrokenDownTime, Config, PosixCustom};
use jiff::tz::{Offset, TimeZone};

use super::allowance::Allowance;
use super::strings::{text_argument, type_error};
use crate::error::Result;
use crate::value::Value;

const EPOCH: Date = Date::constant(1970, 1, 1);

/// The most bytes that one byte of a pattern can become: `%255Y` writes 255.
const GROWTH_MAX: usize = 51;

fn timestamp(value: &Value) -> Option<Timestamp> {
    let seconds = value.to_number().filter(|seconds| seconds.is_finite())?;
    Timestamp::from_second(seconds as i64).ok()
}

/// The date and time of a value, from 1970 on.
pub(super) fn moment(value: &Value) -> Option<DateTime> {
    timestamp(value).filter(|time| time.as_second() >= 0).map(|time| Offset::UTC.to_datetime(time))
}

/// The time at which `date` begins.
pub(super) fn midnight(date: Date) -> i64 {
    date.duration_since(EPOCH).as_secs()
}

pub(super) fn minutes_of_day(moment: DateTime) -> i64 {
    i64::from(moment.hour()) * 60 + i64::from(moment.minute())
}

pub(super) fn format(arguments: &[Value], allowance: &mut Allowance) -> Result<Value> {
    let pattern = match arguments.get(1) {
        Some(value) => value.as_text().ok_or_else(|| type_error("time", arguments, 1, "TYPE(v, RSValue_String)"))?,
        None => b"%FT%TZ",
    };
    allowance.make(pattern.len().saturating_mul(GROWTH_MAX))?;
    let text = timestamp(&arguments[0]).and_then(|time| to_text(time, pattern)).filter(|text| !text.is_empty());
    Ok(text.map_or(Value::Null, |text| Value::text(text.as_bytes())))
}

fn to_text(time: Timestamp, pattern: &[u8]) -> Option<String> {
    // C calls the zone GMT. Only `%Z` shows the name, so other patterns are spared building that zone.
    let zone =
        if pattern.contains(&b'Z') && pattern != b"%FT%TZ" { TimeZone::posix("GMT0").ok()? } else { TimeZone::UTC };
    let config = Config::new().custom(PosixCustom::new()).lenient(true);
    BrokenDownTime::from(&time.to_zoned_datetime(zone)).to_string_with_config(&config, pattern).ok()
}

/// As in C, the text may go on after the pattern has ended.
pub(super) fn parse(arguments: &[Value], _: &mut Allowance) -> Result<Value> {
    let text = text_argument("parsetime", arguments, 0)?;
    let pattern = text_argument("parsetime", arguments, 1)?;
    let parsed = BrokenDownTime::parse_prefix(pattern, text).ok().or_else(|| parse_with_full_names(pattern, text));
    let seconds = parsed.and_then(|(parts, _)| seconds_of(&parts));
    Ok(seconds.map_or(Value::Null, |seconds| Value::Number(seconds as f64)))
}

/// C's `%a` and `%b` also read the full names of days and months.
fn parse_with_full_names(pattern: &[u8], text: &[u8]) -> Option<(BrokenDownTime, usize)> {
    let pattern = std::str::from_utf8(pattern).ok()?.replace("%a", "%A").replace("%b", "%B");
    BrokenDownTime::parse_prefix(pattern, text).ok()
}

/// What the pattern lacks comes from the first moment of 1900. Days beyond a month's end run into the next month.
fn seconds_of(parts: &BrokenDownTime) -> Option<i64> {
    if let Some(time) = parts.timestamp() {
        return Some(time.as_second());
    }
    let (month, day) = match (parts.month(), parts.day_of_year()) {
        (None, Some(day)) => (1, day),
        (month, _) => (month.unwrap_or(1), parts.day().unwrap_or(1).into()),
    };
    let first = Date::new(parts.year().unwrap_or(1900), month, 1).ok()?;
    let hours = (i64::from(day) - 1) * 24 + i64::from(parts.hour().unwrap_or(0));
    let minutes = hours * 60 + i64::from(parts.minute().unwrap_or(0));
    let offset = parts.offset().map_or(0, Offset::seconds);
    Some(midnight(first) + minutes * 60 + i64::from(parts.second().unwrap_or(0)) - i64::from(offset))
}
