//! Splits text into words at blanks and at ASCII punctuation other than `_`. A backslash keeps the next character in the word.

use super::Language;
use std::ops::Range;

#[inline]
pub(crate) fn is_separator(byte: u8) -> bool {
    byte.is_ascii() && !byte.is_ascii_alphanumeric() && byte != b'_' && byte != b'\\'
}

/// The places of the words in a text.
pub(crate) struct Tokens<'a> {
    text: &'a [u8],
    position: usize,
    /// Chinese has no blanks. Each of its characters is a word, and a query looks for them as a phrase.
    splits_ideographs: bool,
}

impl<'a> Tokens<'a> {
    pub fn new(text: &'a [u8], language: Language) -> Self {
        Self { text, position: 0, splits_ideographs: language.is_chinese() }
    }

    fn is_at_ideograph(&self) -> bool {
        self.splits_ideographs && matches!(self.text[self.position..], [0xe3..=0xe9 | 0xef, _, _, ..])
    }

    fn pass_word(&mut self) {
        if self.is_at_ideograph() {
            self.position += 3;
            return;
        }
        while self.text.get(self.position).is_some_and(|byte| !is_separator(*byte)) && !self.is_at_ideograph() {
            self.position += if is_escape(&self.text[self.position..]) { 2 } else { 1 };
        }
    }
}

impl Iterator for Tokens<'_> {
    type Item = Range<usize>;

    fn next(&mut self) -> Option<Range<usize>> {
        self.position += self.text[self.position..].iter().position(|byte| !is_separator(*byte))?;
        let start = self.position;
        self.pass_word();
        Some(start..self.position)
    }
}

fn is_escape(text: &[u8]) -> bool {
    matches!(text, [b'\\', next, ..] if *next == b' ' || next.is_ascii_punctuation())
}

pub(crate) fn unescape(mut text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    while !text.is_empty() {
        let skipped = usize::from(is_escape(text));
        plain.push(text[skipped]);
        text = &text[skipped + 1..];
    }
    plain
}

/// Appends a token as its term: without escapes, and in small letters.
pub(crate) fn fold_into(out: &mut Vec<u8>, token: &[u8]) {
    if token.iter().all(|byte| byte.is_ascii() && *byte != b'\\') {
        out.extend(token.iter().map(u8::to_ascii_lowercase));
    } else {
        out.append(&mut fold(&unescape(token)));
    }
}

/// In small letters. Bytes that are no UTF-8 stay.
pub(crate) fn fold(text: &[u8]) -> Vec<u8> {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = Vec::with_capacity(text.len());
    for chunk in text.utf8_chunks() {
        for letter in chunk.valid().chars().flat_map(char::to_lowercase) {
            folded.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
        }
        folded.extend_from_slice(chunk.invalid());
    }
    folded
}

/// The terms of a text.
pub(crate) fn split_words(text: &[u8], language: Language) -> impl Iterator<Item = Vec<u8>> {
    Tokens::new(text, language).map(|token| fold(&unescape(&text[token])))
}
