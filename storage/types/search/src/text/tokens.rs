//! Splits text into words at blanks and at ASCII punctuation other than `_`. A backslash keeps such a character in the word.
//!
//! Chinese has no blanks, so each of its characters is a word. `query/chinese.rs` puts them together again.

use super::Language;
use super::simplified::simplified;
use std::ops::Range;

/// From a letter, digit or sign of ASCII to the form that is as wide as an ideograph.
const TO_FULL_WIDTH: u32 = 0xfee0;
const WIDE_BYTES: usize = 3;

/// A backslash is none, because that depends on what follows it.
#[inline]
pub(crate) fn is_separator(byte: u8) -> bool {
    byte.is_ascii() && !byte.is_ascii_alphanumeric() && byte != b'_' && byte != b'\\'
}

pub(crate) fn is_escape(text: &[u8]) -> bool {
    matches!(text, [b'\\', next, ..] if next.is_ascii_whitespace() || next.is_ascii_punctuation())
}

/// What a character of three bytes is in Chinese text.
#[derive(PartialEq)]
enum Wide {
    Ideograph,
    Punctuation,
    /// It stands for this letter or digit of ASCII.
    Letter(u8),
}

impl Wide {
    fn at_start_of(text: &[u8]) -> Option<Self> {
        let bytes = text.get(..WIDE_BYTES).filter(|bytes| bytes[0] >= 0xe0)?;
        let character = str::from_utf8(bytes).ok()?.chars().next()?;
        match character {
            '０'..='９' | 'Ａ'..='Ｚ' | 'ａ'..='ｚ' => {
                Some(Self::Letter((u32::from(character) - TO_FULL_WIDTH) as u8))
            }
            '\u{2000}'..='\u{206f}' | '\u{3000}'..='\u{3004}' | '\u{3008}'..='\u{3020}' | '\u{ff01}'..='\u{ff65}' => {
                Some(Self::Punctuation)
            }
            '\u{3005}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{ff66}'..='\u{ff9f}' => Some(Self::Ideograph),
            _ => None,
        }
    }
}

/// Whether a term is one Chinese character.
pub(crate) fn is_ideograph(term: &[u8]) -> bool {
    term.len() == WIDE_BYTES && Wide::at_start_of(term) == Some(Wide::Ideograph)
}

/// The places of the words in a text.
pub(crate) struct Tokens<'a> {
    text: &'a [u8],
    position: usize,
    is_chinese: bool,
}

impl<'a> Tokens<'a> {
    pub fn new(text: &'a [u8], language: Language) -> Self {
        Self { text, position: 0, is_chinese: language.is_chinese() }
    }

    #[inline]
    fn wide(&self) -> Option<Wide> {
        if self.is_chinese { Wide::at_start_of(&self.text[self.position..]) } else { None }
    }

    /// How many bytes from here belong to a word of letters: 0 at its end.
    #[inline]
    fn letter_bytes(&self) -> usize {
        match &self.text[self.position..] {
            [] => 0,
            rest @ [b'\\', ..] => 2 * usize::from(is_escape(rest)),
            [byte, ..] if byte.is_ascii() => usize::from(!is_separator(*byte)),
            _ => usize::from(!matches!(self.wide(), Some(Wide::Ideograph | Wide::Punctuation))),
        }
    }
}

impl Iterator for Tokens<'_> {
    type Item = Range<usize>;

    fn next(&mut self) -> Option<Range<usize>> {
        while self.position < self.text.len() {
            let start = self.position;
            while let bytes @ 1.. = self.letter_bytes() {
                self.position += bytes;
            }
            if self.position > start {
                return Some(start..self.position);
            }
            let wide = self.wide();
            self.position += if wide.is_some() { WIDE_BYTES } else { 1 };
            if wide == Some(Wide::Ideograph) {
                return Some(start..self.position);
            }
        }
        None
    }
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
pub(crate) fn fold_into(out: &mut Vec<u8>, token: &[u8], language: Language) {
    if token.iter().all(|byte| byte.is_ascii() && *byte != b'\\') {
        out.extend(token.iter().map(u8::to_ascii_lowercase));
    } else if language.is_chinese() {
        out.append(&mut fold(&plain_forms(&unescape(token))));
    } else {
        out.append(&mut fold(&unescape(token)));
    }
}

/// With ASCII in place of wide letters and digits, and with simplified characters in place of traditional ones.
fn plain_forms(mut text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    while !text.is_empty() {
        let wide = Wide::at_start_of(text);
        let (character, rest) = text.split_at(if wide.is_some() { WIDE_BYTES } else { 1 });
        match wide {
            Some(Wide::Letter(letter)) => plain.push(letter),
            Some(Wide::Ideograph) => plain.extend_from_slice(simplified(character).unwrap_or(character)),
            Some(Wide::Punctuation) | None => plain.extend_from_slice(character),
        }
        text = rest;
    }
    plain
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

/// As a SORTABLE text is kept. The way through capitals gives `ß` the place of `ss`, and `ς` that of `σ`.
pub(crate) fn fold_for_sorting(text: &[u8]) -> Vec<u8> {
    match str::from_utf8(text) {
        Ok(text) if !text.is_ascii() => {
            let parts: Vec<_> =
                text.split('ı').map(|part| fold(part.to_lowercase().to_uppercase().as_bytes())).collect();
            // Its capital is that of `i`, but it is another letter.
            parts.join("ı".as_bytes())
        }
        _ => fold(text),
    }
}

/// The terms of a text.
pub(crate) fn split_words(text: &[u8], language: Language) -> impl Iterator<Item = Vec<u8>> {
    Tokens::new(text, language).map(move |token| {
        let mut term = Vec::new();
        fold_into(&mut term, &text[token], language);
        term
    })
}
