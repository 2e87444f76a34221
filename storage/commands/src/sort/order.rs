//! SORT's comparison: numeric or lexical, on the element or on its BY value.

use super::lookup::PatternValues;
use super::options::SortOptions;
use super::pattern::SortPattern;
use super::{COPIES_TOO_MUCH, meter_of_copies};
use crate::context::Context;
use simurgh_protocol::CommandError;
use std::cmp::Ordering;
use std::ops::Range;

/// Elements with their weights. The options say which of the two kinds of weight they have, if any.
#[derive(Default)]
pub(super) struct Weighed {
    pub elements: Vec<Vec<u8>>,
    texts: Vec<Option<Vec<u8>>>,
    numbers: Vec<f64>,
}

impl Weighed {
    /// Finds the weights. The keys that BY names must be in memory.
    pub fn new(cx: &mut Context<'_>, elements: Vec<Vec<u8>>, options: &SortOptions<'_>) -> Result<Self, CommandError> {
        let mut weighed = Self { elements, ..Self::default() };
        if options.is_numeric() {
            let mut is_number = true;
            let pattern = options.by.as_ref().unwrap_or(&SortPattern::Element);
            weighed.numbers = weights(cx, pattern, &weighed.elements, |text| {
                let weight = text.map_or(Some(0.0), number);
                is_number &= weight.is_some();
                weight.unwrap_or(0.0)
            });
            if !is_number {
                return Err(CommandError::Text("ERR One or more scores can't be converted into double"));
            }
        } else if let Some(pattern) = options.by.as_ref().filter(|pattern| pattern.has_place()) {
            let mut copies = meter_of_copies(cx);
            let mut outcome = Ok(());
            weighed.texts = weights(cx, pattern, &weighed.elements, |text| {
                let text = text?;
                outcome = outcome.and_then(|()| copies.take(text.len()));
                outcome.is_ok().then(|| text.to_vec())
            });
            outcome.map_err(|_| COPIES_TOO_MUCH)?;
        }
        Ok(weighed)
    }

    pub fn append(&mut self, mut later: Self) {
        self.elements.append(&mut later.elements);
        self.texts.append(&mut later.texts);
        self.numbers.append(&mut later.numbers);
    }

    /// About its memory.
    pub fn bytes(&self) -> usize {
        let texts = self.elements.iter().chain(self.texts.iter().flatten());
        texts.map(|text| size_of::<Vec<u8>>() + text.len()).sum::<usize>() + size_of_val(&self.numbers[..])
    }

    /// Sorts the elements as the options say, and keeps those with these ranks.
    pub fn keep(&mut self, ranks: Range<usize>, options: &SortOptions<'_>) {
        let elements = &mut self.elements;
        if !self.numbers.is_empty() {
            // Zero equals minus zero, and NaN was refused earlier.
            let compare = |one: &f64, other: &f64| one.partial_cmp(other).unwrap_or(Ordering::Equal);
            return keep_ordered(&mut self.numbers, elements, ranks, options.is_descending, compare);
        }
        if !self.texts.is_empty() {
            // Missing weights sort first.
            return keep_ordered(&mut self.texts, elements, ranks, options.is_descending, Option::cmp);
        }
        if options.by.is_none() && options.store.is_none() {
            collate(elements, options.is_descending);
        } else {
            sort_by_text(elements, options.is_descending);
        }
        elements.truncate(ranks.end);
        elements.drain(..ranks.start);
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
fn sort_by_text(elements: &mut [Vec<u8>], is_descending: bool) {
    elements.sort_unstable();
    if is_descending {
        elements.reverse();
    }
}

/// Sorts by the elements' own texts as `strcoll` compares them for Redis, where nothing is stored: up to a zero byte.
/// Ties keep their order.
fn collate(elements: &mut [Vec<u8>], is_descending: bool) {
    let compare = |one: &Vec<u8>, other: &Vec<u8>| until_zero(one).cmp(until_zero(other));
    elements.sort_by(|one, other| if is_descending { compare(other, one) } else { compare(one, other) });
}

fn until_zero(text: &[u8]) -> &[u8] {
    text.split(|byte| *byte == 0).next().unwrap_or(text)
}

/// Sorts by weight, and by text where the weights are equal. Keeps the elements and the weights with these ranks.
fn keep_ordered<W>(
    weights: &mut Vec<W>,
    elements: &mut Vec<Vec<u8>>,
    ranks: Range<usize>,
    is_descending: bool,
    compare: impl Fn(&W, &W) -> Ordering,
) {
    // An index is a third of the size of an element, so it moves faster.
    let mut weighed: Vec<(W, usize)> = std::mem::take(weights).into_iter().zip(0..).collect();
    weighed
        .sort_unstable_by(|one, other| compare(&one.0, &other.0).then_with(|| elements[one.1].cmp(&elements[other.1])));
    if is_descending {
        weighed.reverse();
    }
    let kept = weighed.drain(ranks).map(|(weight, index)| (weight, std::mem::take(&mut elements[index])));
    (*weights, *elements) = kept.unzip();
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
