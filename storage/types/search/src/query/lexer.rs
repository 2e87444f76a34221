//! The tokens of a query. Punctuation without a meaning divides them as a blank does.

use crate::text::{PatternKind, is_separator};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Word,
    Number,
    /// `$name`.
    Parameter,
    /// `@name`.
    Field,
    Quoted,
    /// A word or a parameter with stars, or `w'...'`.
    Pattern {
        kind: PatternKind,
        is_parameter: bool,
    },
    /// One of `()[]{}|-~:;*%+`, or a quote that is not closed.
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
    follows_field: bool,
}

impl<'a> Lexer<'a> {
    pub fn new(text: &'a [u8], dialect: u8) -> Self {
        Self { text, position: 0, dialect, follows_field: false }
    }

    pub fn next(&mut self) -> Token<'a> {
        loop {
            let offset = self.position;
            let Some((kind, text, length)) = self.recognize(&self.text[offset..]) else {
                self.position += 1;
                continue;
            };
            self.position += length;
            self.follows_field = kind == Kind::Field;
            return Token { kind, text, offset };
        }
    }

    /// The token at the beginning of `rest`, its text and its length.
    fn recognize(&self, rest: &'a [u8]) -> Option<(Kind, &'a [u8], usize)> {
        let whole = |kind, length| Some((kind, &rest[..length], length));
        let is_modern = self.dialect > 1;
        match rest {
            [] => whole(Kind::End, 0),
            [b'=', b'>', ..] => whole(Kind::Arrow, 2),
            [b'=' | b'!' | b'<' | b'>', b'=', ..] if is_modern && self.follows_field => whole(Kind::Comparison, 2),
            [b'<' | b'>', ..] if is_modern && self.follows_field => whole(Kind::Comparison, 1),
            [b'w', b'\'', ..] if is_modern && quoted(&rest[1..]).is_some() => {
                let kind = Kind::Pattern { kind: PatternKind::Wildcard, is_parameter: rest[2] == b'$' };
                quoted(&rest[1..]).map(|text| (kind, text.strip_prefix(b"$").unwrap_or(text), text.len() + 3))
            }
            [b'"', ..] => quoted(rest).map(|text| (Kind::Quoted, text, text.len() + 2)).or(whole(Kind::Sign(b'"'), 1)),
            [b'\'', ..] if is_modern && !self.follows_word() => {
                quoted(rest).map(|text| (Kind::Quoted, text, text.len() + 2))
            }
            [b'@', name @ ..] if word_length(name) > 0 => {
                Some((Kind::Field, &name[..word_length(name)], 1 + word_length(name)))
            }
            _ if number_length(rest) > 0 => whole(Kind::Number, number_length(rest)),
            [b'+', b'$', ..] => whole(Kind::Sign(b'+'), 1),
            [first, ..] => {
                word(rest).or_else(|| b"()[]{}|-~:;*%".contains(first).then(|| (Kind::Sign(*first), &rest[..1], 1)))
            }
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

fn word_length(text: &[u8]) -> usize {
    let mut length = 0;
    while text.get(length).is_some_and(|byte| !is_separator(*byte)) {
        length += if text[length] == b'\\' { 2 } else { 1 };
    }
    length.min(text.len())
}

/// A word or a parameter, with any stars around it.
fn word(text: &[u8]) -> Option<(Kind, &[u8], usize)> {
    let has_head = text.starts_with(b"*");
    let is_parameter = text[usize::from(has_head)..].starts_with(b"$");
    let start = usize::from(has_head) + usize::from(is_parameter);
    let end = start + word_length(&text[start..]);
    let has_tail = text[end..].starts_with(b"*");
    let kind = match (has_head, has_tail) {
        (false, false) if is_parameter => Kind::Parameter,
        (false, false) => Kind::Word,
        (false, true) => Kind::Pattern { kind: PatternKind::Prefix, is_parameter },
        (true, false) => Kind::Pattern { kind: PatternKind::Suffix, is_parameter },
        (true, true) => Kind::Pattern { kind: PatternKind::Infix, is_parameter },
    };
    (end > start).then(|| (kind, &text[start..end], end + usize::from(has_tail)))
}

/// 0 if the text begins with no number, or with a longer word or prefix.
fn number_length(text: &[u8]) -> usize {
    let digits_after = |start: usize| start + text[start..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let sign = usize::from(matches!(text, [b'-' | b'+', ..]));
    let mut end = digits_after(sign);
    if matches!(text[end..], [b'.', b'0'..=b'9', ..]) {
        end = digits_after(end + 1);
    }
    match text[end..] {
        [b'i' | b'I', b'n' | b'N', b'f' | b'F', ..] if end == sign => end += 3,
        _ if end == sign => return 0,
        [b'e' | b'E', b'0'..=b'9', ..] => end = digits_after(end + 1),
        [b'e' | b'E', b'-' | b'+', b'0'..=b'9', ..] => end = digits_after(end + 2),
        _ => {}
    }
    if text.get(end).is_some_and(|byte| !is_separator(*byte) || *byte == b'*') { 0 } else { end }
}
