//! The tokens of a query. Punctuation without a meaning divides them as a blank does.

use crate::text::{PatternKind, is_escape, is_separator};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Word,
    Number,
    /// `$name`.
    Parameter,
    /// `@name`.
    Field,
    Quoted,
    /// A word, a number, a quoted text or a parameter with stars, or `w'...'`.
    Pattern {
        kind: PatternKind,
        is_parameter: bool,
    },
    /// One of `()[]{}|-~:;*%+`, a quote that is not closed, or a part of a comparison that is misspelt.
    Sign(u8),
    /// `=>`.
    Arrow,
    /// `==` or the like, after a field.
    Comparison,
    End,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Token<'a> {
    pub kind: Kind,
    /// Without its signs and quotes, but with its escapes.
    pub text: &'a [u8],
    pub offset: usize,
}

#[derive(Clone, Copy)]
pub(super) struct Lexer<'a> {
    text: &'a [u8],
    position: usize,
    dialect: u8,
    previous: Kind,
    /// There a backslash that escapes nothing belongs to its tag. Elsewhere it divides words.
    is_in_braces: bool,
}

impl<'a> Lexer<'a> {
    pub fn new(text: &'a [u8], dialect: u8) -> Self {
        Self { text, position: 0, dialect, previous: Kind::End, is_in_braces: false }
    }

    pub fn next(&mut self) -> Token<'a> {
        loop {
            let offset = self.position;
            let Some((kind, text, length)) = self.recognize(&self.text[offset..]) else {
                self.position += 1;
                continue;
            };
            self.position += length;
            self.previous = kind;
            if let Kind::Sign(brace @ (b'{' | b'}')) = kind {
                self.is_in_braces = brace == b'{';
            }
            return Token { kind, text, offset };
        }
    }

    /// The token at the beginning of `rest`, its text and its length.
    fn recognize(&self, rest: &'a [u8]) -> Option<(Kind, &'a [u8], usize)> {
        let whole = |kind, length| Some((kind, &rest[..length], length));
        let is_modern = self.dialect > 1;
        let may_compare = is_modern && self.previous == Kind::Field;
        match rest {
            [] => whole(Kind::End, 0),
            [b'=', b'>', ..] => whole(Kind::Arrow, 2),
            [b'=' | b'!' | b'<' | b'>', b'=', ..] if may_compare => whole(Kind::Comparison, 2),
            [b'<' | b'>', ..] if may_compare => whole(Kind::Comparison, 1),
            [sign @ (b'=' | b'!' | b'<' | b'>'), ..] if may_compare || self.previous == Kind::Comparison => {
                whole(Kind::Sign(*sign), 1)
            }
            [b'w', b'\'', ..] if is_modern && quoted(&rest[1..]).is_some() => {
                let kind = Kind::Pattern { kind: PatternKind::Wildcard, is_parameter: rest[2] == b'$' };
                quoted(&rest[1..]).map(|text| (kind, text.strip_prefix(b"$").unwrap_or(text), text.len() + 3))
            }
            [b'@', name @ ..] if self.word_length(name) > 0 => {
                Some((Kind::Field, &name[..self.word_length(name)], 1 + self.word_length(name)))
            }
            [b'+', b'$', ..] => whole(Kind::Sign(b'+'), 1),
            [first, ..] => self
                .starred(rest)
                .or_else(|| b"()[]{}|-~:;*%\"".contains(first).then(|| (Kind::Sign(*first), &rest[..1], 1))),
        }
    }

    /// A value with any stars around it.
    fn starred(&self, rest: &'a [u8]) -> Option<(Kind, &'a [u8], usize)> {
        let has_head = rest.starts_with(b"*");
        let (kind, text, length) = self.value(&rest[usize::from(has_head)..])?;
        let end = usize::from(has_head) + length;
        let has_tail = rest[end..].starts_with(b"*");
        let pattern = match (has_head, has_tail) {
            (false, false) => return Some((kind, text, end)),
            (false, true) => PatternKind::Prefix,
            (true, false) => PatternKind::Suffix,
            (true, true) => PatternKind::Infix,
        };
        Some((
            Kind::Pattern { kind: pattern, is_parameter: kind == Kind::Parameter },
            text,
            end + usize::from(has_tail),
        ))
    }

    /// A quoted text, a parameter, a number or a word.
    fn value(&self, rest: &'a [u8]) -> Option<(Kind, &'a [u8], usize)> {
        let as_quoted = || quoted(rest).map(|text| (Kind::Quoted, text, text.len() + 2));
        let (kind, start, length) = match rest {
            [b'"', ..] => return as_quoted(),
            [b'\'', ..] if self.dialect > 1 && !self.follows_word() => return as_quoted(),
            [b'$', name @ ..] => (Kind::Parameter, 1, self.word_length(name)),
            _ if number_length(rest) > 0 => (Kind::Number, 0, number_length(rest)),
            _ => (Kind::Word, 0, self.word_length(rest)),
        };
        (length > 0).then(|| (kind, &rest[start..start + length], start + length))
    }

    fn word_length(&self, text: &[u8]) -> usize {
        let mut length = 0;
        loop {
            length += match &text[length..] {
                rest if is_escape(rest) => 2,
                [b'\\', ..] if !self.is_in_braces => return length,
                [byte, ..] if !is_separator(*byte) => 1,
                _ => return length,
            };
        }
    }

    /// An apostrophe there is no quote.
    fn follows_word(&self) -> bool {
        self.text[..self.position].last().is_some_and(|byte| !is_separator(*byte))
    }
}

/// The text between the quote at the beginning and its partner.
fn quoted(text: &[u8]) -> Option<&[u8]> {
    let mut position = 1;
    while *text.get(position)? != text[0] {
        position += if text[position] == b'\\' { 2 } else { 1 };
    }
    Some(&text[1..position])
}

/// 0 if the text begins with no number, or with a longer word.
fn number_length(text: &[u8]) -> usize {
    let digits_after = |start: usize| start + text[start..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let sign = usize::from(matches!(text, [b'-' | b'+', ..]));
    let mut end = digits_after(sign);
    if matches!(text[end..], [b'.', b'0'..=b'9', ..]) {
        end = digits_after(end + 1);
    } else if end > sign && matches!(text[end..], [b'.', b'e' | b'E', b'0'..=b'9' | b'-' | b'+', ..]) {
        end += 1;
    }
    match text[end..] {
        [b'i' | b'I', b'n' | b'N', b'f' | b'F', ..] if end == sign => end += 3,
        _ if end == sign => return 0,
        [b'e' | b'E', b'0'..=b'9', ..] => end = digits_after(end + 1),
        [b'e' | b'E', b'-' | b'+', b'0'..=b'9', ..] => end = digits_after(end + 2),
        _ => {}
    }
    if text.get(end).is_some_and(|byte| !is_separator(*byte)) { 0 } else { end }
}
