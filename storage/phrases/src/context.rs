//! What the bytes before say about the next one. Each context has its own codes, so a digit of a hash costs four bits even beside prose.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Context {
    /// At the start, and behind punctuation.
    Open,
    Space,
    Capital,
    Vowel,
    Consonant,
    Digit,
    /// Behind punctuation within a number, such as a date.
    Separator,
    Hex,
    /// In a mix of capitals, small letters and digits, such as Base64.
    Token,
    Control,
    /// Behind a byte that begins a character of UTF-8.
    Lead,
    /// Behind any other byte above ASCII.
    Trail,
    /// Behind a phrase that is mostly followed by another.
    BeforePhrase,
    /// Behind a phrase that is mostly followed by a capital.
    BeforeCapital,
}

pub(crate) const CONTEXTS: usize = Context::ALL.len();

impl Context {
    /// Each stands at the place of its number.
    pub const ALL: [Self; 14] = [
        Self::Open,
        Self::Space,
        Self::Capital,
        Self::Vowel,
        Self::Consonant,
        Self::Digit,
        Self::Separator,
        Self::Hex,
        Self::Token,
        Self::Control,
        Self::Lead,
        Self::Trail,
        Self::BeforePhrase,
        Self::BeforeCapital,
    ];

    #[inline]
    pub fn after(self, byte: u8) -> Self {
        static NEXT: [[Context; 256]; CONTEXTS] = {
            let mut next = [[Context::Open; 256]; CONTEXTS];
            let mut at = 0;
            while at < CONTEXTS * 256 {
                next[at / 256][at % 256] = Context::ALL[at / 256].work_out(at as u8);
                at += 1;
            }
            next
        };
        NEXT[self as usize][usize::from(byte)]
    }

    const fn work_out(self, byte: u8) -> Self {
        match (self, byte) {
            (_, 0..0x20 | 0x7f) => Self::Control,
            (_, 0x80..0xc0) => Self::Trail,
            (_, 0xc0..) => Self::Lead,
            (_, b' ') => Self::Space,
            (Self::Token, b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' | b'-' | b'_' | b'+') => Self::Token,
            (Self::Hex, b'0'..=b'9' | b'a'..=b'f' | b'-') => Self::Hex,
            (Self::Digit | Self::Separator, b'a'..=b'f') | (Self::Vowel | Self::Consonant, b'0'..=b'9') => Self::Hex,
            (_, b'0'..=b'9') => Self::Digit,
            (Self::Digit, b'-' | b':' | b'.' | b'/' | b'T') => Self::Separator,
            (Self::Digit | Self::Hex, b'a'..=b'z' | b'A'..=b'Z') => Self::Token,
            (Self::Vowel | Self::Consonant, b'A'..=b'Z') => Self::Token,
            (_, b'A'..=b'Z') => Self::Capital,
            (_, b'a' | b'e' | b'i' | b'o' | b'u') => Self::Vowel,
            (_, b'a'..=b'z') => Self::Consonant,
            _ => Self::Open,
        }
    }

    /// The context that suits `bytes`, which follow `phrase` up to the next one.
    pub fn suiting(phrase: &[u8], bytes: &[u8]) -> Self {
        /// So many bytes tell a number from a hash.
        const TELLING_BYTES: usize = 6;
        let Some(first) = bytes.first() else { return Self::BeforePhrase };
        let later = bytes.iter().take(TELLING_BYTES).fold(Self::Open, |context, byte| context.after(*byte));
        if first.is_ascii_alphanumeric() && matches!(later, Self::Hex | Self::Token) {
            later
        } else if first.is_ascii_digit() {
            Self::Separator
        } else if first.is_ascii_uppercase() {
            Self::BeforeCapital
        } else {
            phrase.last().map_or(Self::Open, |last| Self::Open.after(*last))
        }
    }
}
