//! A sample, and its text in requests and replies.

use simurgh_protocol::Reply;
use simurgh_protocol::number::{parse_f64, parse_f64_of_any_size, parse_i64};
use simurgh_protocol::resp::Protocol;

/// The latest time of a sample. A reply has it as a signed integer.
pub(crate) const TIME_MAX: u64 = i64::MAX as u64;

/// One measurement.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Sample {
    /// In milliseconds.
    pub time: u64,
    /// NaN stands for a missing measurement.
    pub value: f64,
}

/// Processors give a computed NaN different bits, and nodes must store the same ones.
pub(crate) fn with_one_nan(value: f64) -> f64 {
    if value.is_nan() { f64::NAN } else { value }
}

/// Reads an integer from 0 to [`TIME_MAX`].
pub(crate) fn parse_time(word: &[u8]) -> Option<u64> {
    u64::try_from(parse_i64(word)?).ok()
}

/// Reads a finite number in JSON's syntax, or NaN.
pub(crate) fn parse_value(word: &[u8]) -> Option<f64> {
    let unsigned = word.strip_prefix(b"-").unwrap_or(word);
    if !is_json_number(unsigned) {
        return unsigned.eq_ignore_ascii_case(b"nan").then_some(f64::NAN);
    }
    parse_f64(word).or_else(|| parse_f64_of_any_size(word)).filter(|value| value.is_finite())
}

/// Checks the part before the exponent. The parser of doubles is as strict as JSON about the rest.
fn is_json_number(unsigned: &[u8]) -> bool {
    let (whole, rest) = unsigned.split_at(unsigned.iter().take_while(|byte| byte.is_ascii_digit()).count());
    matches!(whole, [b'0'] | [b'1'..=b'9', ..]) && matches!(rest, [] | [b'e' | b'E', ..] | [b'.', b'0'..=b'9', ..])
}

/// Answers a time with one value for each aggregator.
pub(crate) fn reply_row(reply: &mut Reply, time: u64, values: &[f64]) {
    reply.array(1 + values.len());
    reply.integer(time.min(TIME_MAX).cast_signed());
    values.iter().for_each(|value| reply_value(reply, *value));
}

#[inline]
pub(crate) fn reply_value(reply: &mut Reply, value: f64) {
    if reply.protocol() == Protocol::Resp3 { reply.double(value) } else { reply_as_status(reply, value) }
}

/// Answers a sample, or an empty array.
pub(crate) fn reply_sample(reply: &mut Reply, sample: Option<Sample>) {
    match sample {
        Some(Sample { time, value }) => reply_row(reply, time, &[value]),
        None => reply.array(0),
    }
}

/// RESP2 has the shortest digits, with an exponent below 1 and from 10^16 on.
fn reply_as_status(reply: &mut Reply, value: f64) {
    let thousandths = (value * 1000.0) as i64;
    if (1.0..1e12).contains(&value.abs()) && thousandths as f64 / 1000.0 == value {
        reply_thousandths(reply, thousandths);
    } else if value.is_infinite() {
        reply.simple(if value > 0.0 { "Infinity" } else { "-Infinity" });
    } else if value == 0.0 || (1.0..1e16).contains(&value.abs()) {
        reply.simple(&format!("{value}"));
    } else {
        reply.simple(&format!("{value:E}"));
    }
}

/// Most measurements have few decimals, and need no search for their shortest digits.
fn reply_thousandths(reply: &mut Reply, thousandths: i64) {
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(thousandths);
    let (whole, fraction) = digits.split_at(digits.len() - 3);
    let fraction = fraction.trim_end_matches('0');
    if fraction.is_empty() {
        return reply.simple(whole);
    }
    let (mut text, end) = ([b'.'; 24], whole.len() + 1 + fraction.len());
    text[..whole.len()].copy_from_slice(whole.as_bytes());
    text[whole.len() + 1..end].copy_from_slice(fraction.as_bytes());
    reply.simple_bytes(&text[..end]);
}
