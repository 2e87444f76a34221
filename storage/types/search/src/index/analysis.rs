//! From the texts of a document to its terms.

use super::occurrences::Occurrence;
use crate::schema::{Definition, Field, TextMask};
use crate::text::{Language, SOUND_MARK, STEM_MARK, Tokens, fold_into, phonetic};
use std::borrow::Cow;

/// The words between two values of one field, so that no phrase spans them. It is Redis's MULTI_TEXT_SLOP.
const GAP_BETWEEN_VALUES: u32 = 99;

/// As in Redis, a stem gets only a fifth of its field's weight, but at least 1.
const STEM_WEIGHT_DIVISOR: u32 = 5;

/// Takes the terms of a document.
pub(super) trait Terms {
    /// Returns what the index remembers of the term's stem.
    fn add(&mut self, term: &[u8], occurrences: &[Occurrence], is_word: bool) -> &mut KnownStem;
}

/// A word's stem in the language in which it was last indexed. Most stems begin their word, and stemming is slow.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KnownStem(Option<(Language, u8)>);

impl KnownStem {
    fn of<'w>(&mut self, word: &'w [u8], language: Language) -> Option<Cow<'w, [u8]>> {
        if let Some((_, length)) = self.0.filter(|(known, _)| *known == language) {
            return Some(Cow::Borrowed(&word[..length.into()]));
        }
        let stem = language.stem(word)?;
        let length = u8::try_from(stem.len()).ok().filter(|_| word.starts_with(stem.as_bytes()));
        self.0 = length.map(|length| (language, length));
        Some(Cow::Owned(stem.into_owned().into_bytes()))
    }
}

pub(super) struct Analysis<'a> {
    definition: &'a Definition,
    language: Language,
    stem_length_min: usize,
    words: Tally,
    position: u32,
    stemmed_fields: TextMask,
    phonetic_fields: TextMask,
}

impl<'a> Analysis<'a> {
    pub fn new(definition: &'a Definition, language: Language, stem_length_min: usize) -> Self {
        Self {
            definition,
            language,
            stem_length_min,
            words: Tally::default(),
            position: 0,
            stemmed_fields: 0,
            phonetic_fields: 0,
        }
    }

    /// Fields come in the schema's order.
    pub fn add_field(&mut self, field: &Field, texts: &[&[u8]]) {
        let Some(options) = field.text() else { return };
        self.stemmed_fields |= if options.has_stems { options.mask() } else { 0 };
        self.phonetic_fields |= if options.is_phonetic { options.mask() } else { 0 };
        let first = Occurrence { position: 0, frequency: options.frequency(), field: options.ordinal };
        for (ordinal, text) in texts.iter().enumerate() {
            self.position = self.position.saturating_add(if ordinal == 0 { 0 } else { GAP_BETWEEN_VALUES });
            if text.is_empty() && field.indexes_empty {
                self.add_word(text, first);
            }
            Tokens::new(text, self.language).for_each(|token| self.add_word(&text[token], first));
        }
    }

    fn add_word(&mut self, token: &[u8], occurrence: Occurrence) {
        let start = self.words.letters.len();
        fold_into(&mut self.words.letters, token, self.language);
        if self.definition.stop_words.contains(&self.words.letters[start..]) {
            return self.words.letters.truncate(start);
        }
        self.position = self.position.saturating_add(1);
        self.words.note(start, Occurrence { position: self.position, ..occurrence });
    }

    /// Adds each word once, then each stem and each sound.
    pub fn finish(self, terms: &mut impl Terms) {
        let mut derived = Tally::default();
        self.words.each_term(&mut |word, occurrences| {
            let known = terms.add(word, occurrences, true);
            let is_in = |fields: TextMask| occurrences.iter().any(|occurrence| fields >> occurrence.field & 1 == 1);
            if word.len() >= self.stem_length_min
                && is_in(self.stemmed_fields)
                && let Some(stem) = known.of(word, self.language).filter(|stem| **stem != *word)
            {
                derived.derive(STEM_MARK, &stem, occurrences, self.stemmed_fields);
            }
            if is_in(self.phonetic_fields)
                && let Some(code) = phonetic::code(word)
            {
                derived.derive(SOUND_MARK, &code, occurrences, self.phonetic_fields);
            }
        });
        derived.each_term(&mut |term, occurrences| _ = terms.add(term, occurrences, false));
    }
}

#[derive(Default)]
struct Tally {
    letters: Vec<u8>,
    entries: Vec<Entry>,
}

struct Entry {
    /// The term's first bytes, which decide most comparisons.
    beginning: u64,
    start: usize,
    end: usize,
    occurrence: Occurrence,
}

impl Tally {
    /// Notes an occurrence of the letters from `start` on.
    fn note(&mut self, start: usize, occurrence: Occurrence) {
        let beginning = self.letters[start..].iter().take(8).fold(0, |bits, byte| bits << 8 | u64::from(*byte));
        self.entries.push(Entry { beginning, start, end: self.letters.len(), occurrence });
    }

    fn derive(&mut self, mark: u8, text: &[u8], occurrences: &[Occurrence], fields: TextMask) {
        let start = self.letters.len();
        self.letters.push(mark);
        self.letters.extend_from_slice(text);
        for occurrence in occurrences.iter().filter(|occurrence| fields >> occurrence.field & 1 == 1) {
            let divisor = if mark == STEM_MARK { STEM_WEIGHT_DIVISOR } else { 1 };
            self.note(start, Occurrence { frequency: (occurrence.frequency / divisor).max(1), ..*occurrence });
        }
    }

    fn each_term(self, visit: &mut dyn FnMut(&[u8], &[Occurrence])) {
        let Self { letters, mut entries } = self;
        let term = |entry: &Entry| (entry.beginning, &letters[entry.start..entry.end]);
        let place = |entry: &Entry| (entry.occurrence.position, entry.occurrence.field);
        entries.sort_unstable_by(|a, b| term(a).cmp(&term(b)).then_with(|| place(a).cmp(&place(b))));
        let mut occurrences = Vec::new();
        for run in entries.chunk_by(|a, b| term(a) == term(b)) {
            occurrences.clear();
            occurrences.extend(run.iter().map(|entry| entry.occurrence));
            visit(term(&run[0]).1, &occurrences);
        }
    }
}
