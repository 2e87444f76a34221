//! SORT's comparison: numeric or lexical, on the element or on its BY value.

use super::lookup::PatternValues;
use super::options::SortOptions;
use super::pattern::SortPattern;
use super::{COPIES_TOO_MUCH, meter_of_copies};
use crate::context::Context;
use simurgh_protocol::CommandError;
use std::cmp::Ordering;

/// Sorts the elements as the options say.
pub(super) fn sort(
    cx: &mut Context<'_>,
    elements: Vec<Vec<u8>>,
    options: &SortOptions<'_>,
) -> Result<Vec<Vec<u8>>, CommandError> {
    match (options.is_alphabetic, &options.by) {
        (true, None) if options.store.is_none() => Ok(collated(elements, options.is_descending)),
        (true, None) => Ok(by_text(elements, options.is_descending)),
        (true, Some(pattern)) => {
            let mut copies = meter_of_copies(cx);
            let mut outcome = Ok(());
            let weights = weights(cx, pattern, &elements, |text| {
                let text = text?;
                outcome = outcome.and_then(|()| copies.take(text.len()));
                outcome.is_ok().then(|| text.to_vec())
            });
            outcome.map_err(|_| COPIES_TOO_MUCH)?;
            // Missing weights sort first.
            Ok(ordered(weights, elements, options.is_descending, Option::cmp))
        }
        (false, by) => {
            let mut is_number = true;
            let weights = weights(cx, by.as_ref().unwrap_or(&SortPattern::Element), &elements, |text| {
                let weight = text.map_or(Some(0.0), number);
                is_number &= weight.is_some();
                weight.unwrap_or(0.0)
            });
            if !is_number {
                return Err(CommandError::Text("ERR One or more scores can't be converted into double"));
            }
            // Zero equals minus zero, and NaN was refused earlier.
            let compare = |one: &f64, other: &f64| one.partial_cmp(other).unwrap_or(Ordering::Equal);
            Ok(ordered(weights, elements, options.is_descending, compare))
        }
    }
}

/// What `weigh` makes of the pattern's value for each element.
fn weights<W>(
    cx: &mut Context<'_>,
    pattern: &SortPattern<'_>,
    elements: &[Vec<u8>],
    mut weigh: impl FnMut(Option<&[u8]>) -> W,
) -> Vec<W> {
    let mut values = PatternValues::new(std::slice::from_ref(pattern), elements);
    elements.iter().map(|_| values.with_next(cx, |value, _| weigh(value))).collect()
}

/// Sorts by the elements' own texts.
pub(super) fn by_text(mut elements: Vec<Vec<u8>>, is_descending: bool) -> Vec<Vec<u8>> {
    elements.sort_unstable();
    if is_descending {
        elements.reverse();
    }
    elements
}

/// Sorts by the elements' own texts as `strcoll` compares them for Redis, where nothing is stored: up to a zero byte.
/// Ties keep their order.
fn collated(mut elements: Vec<Vec<u8>>, is_descending: bool) -> Vec<Vec<u8>> {
    let compare = |one: &Vec<u8>, other: &Vec<u8>| until_zero(one).cmp(until_zero(other));
    elements.sort_by(|one, other| if is_descending { compare(other, one) } else { compare(one, other) });
    elements
}

fn until_zero(text: &[u8]) -> &[u8] {
    text.split(|byte| *byte == 0).next().unwrap_or(text)
}

/// Sorts by weight, and by text where the weights are equal.
fn ordered<W>(
    weights: Vec<W>,
    mut elements: Vec<Vec<u8>>,
    is_descending: bool,
    compare: impl Fn(&W, &W) -> Ordering,
) -> Vec<Vec<u8>> {
    // An index is a third of the size of an element, so it moves faster.
    let mut weighed: Vec<(W, usize)> = weights.into_iter().zip(0..).collect();
    weighed
        .sort_unstable_by(|one, other| compare(&one.0, &other.0).then_with(|| elements[one.1].cmp(&elements[other.1])));
    if is_descending {
        weighed.reverse();
    }
    weighed.into_iter().map(|(_, index)| std::mem::take(&mut elements[index])).collect()
}

/// A text as a number, as SORT reads one: none is 0, one too large is infinite, one too small 0. It ends at a zero byte.
fn number(text: &[u8]) -> Option<f64> {
    let text = until_zero(text);
    if text.is_empty() {
        return Some(0.0);
    }
    simurgh_protocol::number::parse_f64_of_any_size(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers that SORT accepts in Redis 8.8.
    #[test]
    fn numbers_are_read_as_redis_reads_them() {
        for (text, expected) in [
            ("", 0.0),
            ("1.", 1.0),
            (".5", 0.5),
            ("+1", 1.0),
            ("-0", 0.0),
            ("00", 0.0),
            ("0x10", 16.0),
            ("1e3", 1000.0),
            ("1E+3", 1000.0),
            ("inf", f64::INFINITY),
            ("-Infinity", f64::NEG_INFINITY),
            ("1e400", f64::INFINITY),
            ("1e-400", 0.0),
            ("1\0x", 1.0),
        ] {
            assert_eq!(number(text.as_bytes()), Some(expected), "{text}");
        }
        for text in ["nan", "-nan", " 1", "1 ", "-", ".", "1e", "1e+", "0x", "1_0", "in", "infinityx", "1d", "++1"] {
            assert_eq!(number(text.as_bytes()), None, "{text}");
        }
    }
}
