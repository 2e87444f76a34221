//! Languages and their stems.

use frostem::Algorithm as Recent;
use rust_stemmers::Algorithm as Classic;
use std::borrow::Cow;

/// Stemming takes time that grows faster than a word's length, and no language has longer words.
const STEMMED_LENGTH_MAX: usize = 128;

#[derive(Clone, Copy)]
enum Stemmer {
    /// The release of Snowball whose stems are the oracle's.
    Classic(Classic),
    /// For languages that were added later.
    Recent(Recent),
    None,
}

/// In the order of their numbers in Redis's files.
static LANGUAGES: [(&str, Stemmer); 29] = [
    ("english", Stemmer::Classic(Classic::English)),
    ("arabic", Stemmer::Classic(Classic::Arabic)),
    ("basque", Stemmer::Recent(Recent::Basque)),
    ("catalan", Stemmer::Recent(Recent::Catalan)),
    ("chinese", Stemmer::None),
    ("danish", Stemmer::Classic(Classic::Danish)),
    ("dutch", Stemmer::Classic(Classic::Dutch)),
    ("finnish", Stemmer::Classic(Classic::Finnish)),
    ("french", Stemmer::Classic(Classic::French)),
    ("german", Stemmer::Classic(Classic::German)),
    ("greek", Stemmer::Classic(Classic::Greek)),
    ("hindi", Stemmer::Recent(Recent::Hindi)),
    ("hungarian", Stemmer::Classic(Classic::Hungarian)),
    ("italian", Stemmer::Classic(Classic::Italian)),
    ("indonesian", Stemmer::Recent(Recent::Indonesian)),
    ("irish", Stemmer::Recent(Recent::Irish)),
    ("lithuanian", Stemmer::Recent(Recent::Lithuanian)),
    ("nepali", Stemmer::Recent(Recent::Nepali)),
    ("norwegian", Stemmer::Classic(Classic::Norwegian)),
    ("portuguese", Stemmer::Classic(Classic::Portuguese)),
    ("romanian", Stemmer::Classic(Classic::Romanian)),
    ("russian", Stemmer::Classic(Classic::Russian)),
    ("spanish", Stemmer::Classic(Classic::Spanish)),
    ("swedish", Stemmer::Classic(Classic::Swedish)),
    ("tamil", Stemmer::Classic(Classic::Tamil)),
    ("turkish", Stemmer::Classic(Classic::Turkish)),
    ("armenian", Stemmer::Recent(Recent::Armenian)),
    ("serbian", Stemmer::Recent(Recent::Serbian)),
    ("yiddish", Stemmer::Recent(Recent::Yiddish)),
];

/// The default is English.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Language(u8);

impl Language {
    pub const CHINESE: Self = Self(4);

    pub fn named(name: &[u8]) -> Option<Self> {
        let position = LANGUAGES.iter().position(|(known, _)| name.eq_ignore_ascii_case(known.as_bytes()));
        position.map(|position| Self(position as u8))
    }

    pub fn numbered(number: u64) -> Option<Self> {
        (number < LANGUAGES.len() as u64).then_some(Self(number as u8))
    }

    pub fn name(self) -> &'static str {
        LANGUAGES[usize::from(self.0)].0
    }

    pub fn is_chinese(self) -> bool {
        self == Self::CHINESE
    }

    /// The stem of a word in small letters. It may be the word itself.
    pub fn stem(self, word: &[u8]) -> Option<Cow<'_, str>> {
        let word = str::from_utf8(word).ok().filter(|word| word.len() <= STEMMED_LENGTH_MAX)?;
        match LANGUAGES[usize::from(self.0)].1 {
            Stemmer::Classic(algorithm) => Some(rust_stemmers::Stemmer::create(algorithm).stem(word)),
            Stemmer::Recent(algorithm) => Some(frostem::Stemmer::new(algorithm).stem(word)),
            Stemmer::None => None,
        }
    }
}
