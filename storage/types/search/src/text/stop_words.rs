//! Words that are neither indexed nor searched.

use super::fold;

#[derive(Clone, Debug, Default)]
pub(crate) struct StopWords {
    /// Sorted. Without a list, Redis's English words count.
    own: Option<Vec<Vec<u8>>>,
}

impl StopWords {
    pub fn of(words: &[&[u8]]) -> Self {
        let mut own: Vec<_> = words.iter().map(|word| fold(word)).collect();
        own.sort_unstable();
        own.dedup();
        Self { own: Some(own) }
    }

    pub fn own(&self) -> Option<&[Vec<u8>]> {
        self.own.as_deref()
    }

    pub fn contains(&self, term: &[u8]) -> bool {
        self.own
            .as_ref()
            .map_or_else(|| is_default(term), |own| own.binary_search_by(|word| word[..].cmp(term)).is_ok())
    }
}

#[rustfmt::skip]
fn is_default(term: &[u8]) -> bool {
    matches!(
        term,
        b"a" | b"an" | b"and" | b"are" | b"as" | b"at" | b"be" | b"but" | b"by" | b"for" | b"if" | b"in" | b"into" | b"is"
            | b"it" | b"no" | b"not" | b"of" | b"on" | b"or" | b"such" | b"that" | b"the" | b"their" | b"then" | b"there"
            | b"these" | b"they" | b"this" | b"to" | b"was" | b"will" | b"with"
    )
}
