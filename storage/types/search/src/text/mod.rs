//! Words: how text is split, and which words count as alike.

mod language;
mod pattern;
pub(crate) mod phonetic;
mod simplified;
mod stop_words;
mod tokens;

pub(crate) use language::Language;
pub(crate) use pattern::{Pattern, PatternKind, Verdict};
pub(crate) use stop_words::StopWords;
pub(crate) use tokens::{
    Tokens, fold, fold_for_sorting, fold_into, is_escape, is_ideograph, is_separator, split_words, unescape,
};

/// Begins the term of a stem. No word has this byte, so the two cannot be confused.
pub(crate) const STEM_MARK: u8 = 1;
/// Begins the term of a word's sound.
pub(crate) const SOUND_MARK: u8 = 2;
/// Begins the name under which a group of synonyms is counted.
pub(crate) const GROUP_MARK: u8 = 3;
/// Stems and sounds precede it, and all words follow it.
pub(crate) const LEAST_WORD: &[u8] = b" ";

/// A term as FT.EXPLAIN shows it.
pub(crate) fn shown_term(term: &[u8]) -> String {
    match term.split_first() {
        Some((&STEM_MARK, stem)) => format!("+{}", String::from_utf8_lossy(stem)),
        Some((&SOUND_MARK, sound)) => format!("<{}", String::from_utf8_lossy(sound)),
        _ => String::from_utf8_lossy(term).into_owned(),
    }
}
