//! A suggestion, the letters of its text, and the order of texts.

use simurgh_extension::size_class;
use std::cmp::Ordering;
use triomphe::Arc;

/// A character, or a byte that is not UTF-8 added to [`FIRST_BYTE_LETTER`].
pub type Letter = u32;

const FIRST_BYTE_LETTER: Letter = char::MAX as Letter + 1;

/// The letters of a text, without their case.
pub fn folded(mut text: &[u8]) -> impl Iterator<Item = Letter> {
    std::iter::from_fn(move || {
        let first = *text.first()?;
        let (letter, length) = if first.is_ascii() { (first.to_ascii_lowercase().into(), 1) } else { fold_first(text) };
        text = &text[length..];
        Some(letter)
    })
}

/// Returns the letter and its bytes. The way through upper case joins `ς` with `σ`, and `ß` and `ẞ` with `s`.
fn fold_first(text: &[u8]) -> (Letter, usize) {
    let character = text[..text.len().min(4)].utf8_chunks().next().and_then(|chunk| chunk.valid().chars().next());
    let Some(character) = character else { return (FIRST_BYTE_LETTER + Letter::from(text[0]), 1) };
    let upper = character.to_lowercase().flat_map(char::to_uppercase);
    let lower = upper.flat_map(char::to_lowercase).next().unwrap_or(character);
    (lower.into(), character.len_utf8())
}

/// The text that has these letters.
pub fn text_of(letters: &[Letter]) -> Vec<u8> {
    let mut text = Vec::new();
    for letter in letters {
        match char::from_u32(*letter) {
            Some(character) => text.extend(character.encode_utf8(&mut [0; 4]).bytes()),
            None => text.push((letter - FIRST_BYTE_LETTER) as u8),
        }
    }
    text
}

/// The order of a dictionary: by folded letters, then by bytes.
pub fn compare(a: &[u8], b: &[u8]) -> Ordering {
    folded(a).cmp(folded(b)).then_with(|| a.cmp(b))
}

/// A text with its score and its payload. A clone shares the bytes.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The text, then the payload.
    bytes: Arc<[u8]>,
    text_length: u16,
    /// The number of the text's letters.
    pub letters: u8,
    /// Never NaN.
    pub score: f32,
}

impl Entry {
    /// Returns `None` unless the text has from 1 to 255 letters, as in Redis. An empty payload is none.
    pub fn new(text: &[u8], score: f32, payload: &[u8]) -> Option<Self> {
        let text_length = u16::try_from(text.len()).ok().filter(|length| *length > 0)?;
        let letters = u8::try_from(folded(text).count()).ok()?;
        Some(Self { bytes: [text, payload].concat().into(), text_length, letters, score })
    }

    pub fn text(&self) -> &[u8] {
        &self.bytes[..self.text_length.into()]
    }

    pub fn payload(&self) -> &[u8] {
        &self.bytes[self.text_length.into()..]
    }

    /// The memory beside this struct.
    pub fn memory(&self) -> usize {
        size_class(size_of::<usize>() + self.bytes.len())
    }

    pub fn with_score(&self, score: f32) -> Self {
        Self { score, ..self.clone() }
    }
}
