//! Reads the words of a command from left to right.

use crate::error::{Result, refusal, refuse, shown};
use simurgh_protocol::number::{parse_f64_of_any_size, parse_i64};

#[derive(Clone, Copy)]
pub(crate) struct Arguments<'a> {
    rest: &'a [&'a [u8]],
}

pub(crate) fn is(word: &[u8], keyword: &str) -> bool {
    word.eq_ignore_ascii_case(keyword.as_bytes())
}

/// A word in capitals, for a `match`. A word that is too long for a keyword gives an empty text.
pub(crate) fn keyword(word: &[u8]) -> String {
    if word.len() > 32 { String::new() } else { String::from_utf8_lossy(word).to_ascii_uppercase() }
}

pub(crate) fn unsigned(word: &[u8]) -> Option<usize> {
    usize::try_from(parse_i64(word)?).ok()
}

/// Any number but NaN.
pub(crate) fn float(word: &[u8]) -> Option<f64> {
    parse_f64_of_any_size(word).filter(|number| !number.is_nan())
}

/// Checks the number of words, the command's name included.
pub(crate) fn check_arity(words: &[&[u8]], least: usize, most: usize) -> Result<()> {
    if !(least..=most).contains(&words.len()) {
        let name = words.first().map(|name| shown(name).to_ascii_uppercase()).unwrap_or_default();
        refuse!("ERR wrong number of arguments for '{name}' command");
    }
    Ok(())
}

impl<'a> Arguments<'a> {
    pub fn new(words: &'a [&'a [u8]]) -> Self {
        Self { rest: words }
    }

    pub fn rest(&self) -> &'a [&'a [u8]] {
        self.rest
    }

    pub fn peek(&self) -> Option<&'a [u8]> {
        self.rest.first().copied()
    }

    pub fn next(&mut self) -> Option<&'a [u8]> {
        self.rest.split_off_first().copied()
    }

    /// Passes the next word if it is this keyword.
    pub fn accept(&mut self, keyword: &str) -> bool {
        self.peek().is_some_and(|word| is(word, keyword)) && self.next().is_some()
    }

    /// The argument of an option.
    pub fn value(&mut self, option: &str) -> Result<&'a [u8]> {
        Ok(self.take(1, option)?[0])
    }

    pub fn take(&mut self, count: usize, option: &str) -> Result<&'a [&'a [u8]]> {
        let words = self.rest.split_off(..count);
        words.ok_or_else(|| refusal!("Bad arguments for {option}: Expected an argument, but none provided"))
    }

    pub fn converted<T>(&mut self, option: &str, convert: fn(&[u8]) -> Option<T>) -> Result<T> {
        let value = convert(self.value(option)?);
        value.ok_or_else(|| refusal!("Bad arguments for {option}: Could not convert argument to expected type"))
    }

    /// A count, and so many words.
    pub fn list(&mut self, option: &str) -> Result<&'a [&'a [u8]]> {
        let count = self.converted(option, unsigned)?;
        self.take(count, option)
    }
}
