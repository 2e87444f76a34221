//! A set of documents that one query has collected.

use super::{Doc, END};

/// Beyond this, sorting costs more than a bitmap.
const LISTED_MAX: usize = 2048;

#[derive(Clone, Debug)]
pub(crate) enum DocSet {
    Sorted(Vec<Doc>),
    Bits(Vec<u64>),
}

/// Takes documents in any order, also repeatedly.
pub(crate) struct DocSetBuilder(DocSet);

impl DocSetBuilder {
    pub fn new() -> Self {
        Self(DocSet::Sorted(Vec::new()))
    }

    #[inline]
    pub fn add(&mut self, doc: Doc) {
        match &mut self.0 {
            DocSet::Bits(words) => set_bit(words, doc),
            DocSet::Sorted(docs) if docs.len() < LISTED_MAX => docs.push(doc),
            DocSet::Sorted(docs) => {
                let mut words = Vec::new();
                docs.iter().chain([&doc]).for_each(|doc| set_bit(&mut words, *doc));
                self.0 = DocSet::Bits(words);
            }
        }
    }

    pub fn finish(mut self) -> DocSet {
        if let DocSet::Sorted(docs) = &mut self.0 {
            docs.sort_unstable();
            docs.dedup();
        }
        self.0
    }
}

#[inline]
fn set_bit(words: &mut Vec<u64>, doc: Doc) {
    let word = doc as usize / 64;
    if word >= words.len() {
        words.resize(word + 1, 0);
    }
    words[word] |= 1 << (doc % 64);
}

impl DocSet {
    pub fn len(&self) -> usize {
        match self {
            Self::Sorted(docs) => docs.len(),
            Self::Bits(words) => words.iter().map(|word| word.count_ones() as usize).sum(),
        }
    }

    pub fn bytes(&self) -> usize {
        match self {
            Self::Sorted(docs) => size_of_val(&docs[..]),
            Self::Bits(words) => size_of_val(&words[..]),
        }
    }

    #[inline]
    pub fn contains(&self, doc: Doc) -> bool {
        match self {
            Self::Sorted(docs) => docs.binary_search(&doc).is_ok(),
            Self::Bits(words) => words.get(doc as usize / 64).is_some_and(|word| word >> (doc % 64) & 1 == 1),
        }
    }

    /// The first member that is not less than `doc`, or `END`.
    pub fn first_from(&self, doc: Doc) -> Doc {
        match self {
            Self::Sorted(docs) => docs.get(docs.partition_point(|other| *other < doc)).copied().unwrap_or(END),
            Self::Bits(words) => {
                let mut mask = u64::MAX << (doc % 64);
                for (position, word) in words.iter().enumerate().skip(doc as usize / 64) {
                    if word & mask != 0 {
                        return position as Doc * 64 + (word & mask).trailing_zeros();
                    }
                    mask = u64::MAX;
                }
                END
            }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = Doc> {
        let next = |doc: Doc| Some(self.first_from(doc)).filter(|doc| *doc != END);
        std::iter::successors(next(0), move |doc| next(doc + 1))
    }
}

impl FromIterator<Doc> for DocSet {
    fn from_iter<I: IntoIterator<Item = Doc>>(docs: I) -> Self {
        let mut builder = DocSetBuilder::new();
        docs.into_iter().for_each(|doc| builder.add(doc));
        builder.finish()
    }
}
