//! Splits a source into tokens as Lua 5.1 does (<https://www.lua.org/manual/5.1/manual.html#2.1>).
//!
//! Only valid sources must be split alike, because no other source runs.

use super::Unreadable;

/// The longest literal whose text is kept. Names of commands are shorter.
const LITERAL_BYTES_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token<'a> {
    Name(&'a [u8]),
    /// A keyword, an operator or punctuation.
    Symbol(&'a [u8]),
    /// A string, with its text if that is short and plain.
    String(Option<&'a [u8]>),
    /// A number, with its text if that is short.
    Number(Option<&'a [u8]>),
    End,
    /// No rule of the grammar accepts this token.
    Invalid,
}

#[derive(Clone)]
pub(super) struct Tokens<'a> {
    pub next: Token<'a>,
    /// The source after `next`.
    rest: &'a [u8],
}

impl<'a> Tokens<'a> {
    pub fn new(source: &'a [u8]) -> Self {
        let mut tokens = Self { next: Token::End, rest: source };
        tokens.advance();
        tokens
    }

    /// Takes the next token.
    pub fn advance(&mut self) -> Token<'a> {
        let following = self.read().unwrap_or(Token::Invalid);
        std::mem::replace(&mut self.next, following)
    }

    pub fn is_at(&self, symbol: &str) -> bool {
        self.next == Token::Symbol(symbol.as_bytes())
    }

    /// Takes `symbol` if it comes next, and returns whether it did.
    pub fn accept(&mut self, symbol: &str) -> bool {
        let is_next = self.is_at(symbol);
        if is_next {
            self.advance();
        }
        is_next
    }

    pub fn require(&mut self, symbol: &str) -> Result<(), Unreadable> {
        if self.accept(symbol) { Ok(()) } else { Err(Unreadable) }
    }

    pub fn name(&mut self) -> Result<&'a [u8], Unreadable> {
        if let Token::Name(name) = self.advance() { Ok(name) } else { Err(Unreadable) }
    }

    fn read(&mut self) -> Option<Token<'a>> {
        self.skip_blanks()?;
        if let Some(level) = bracket_level(self.rest, b'[') {
            self.skip_long_text(level)?;
            return Some(Token::String(None));
        }
        Some(match self.rest {
            [] => Token::End,
            [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => self.number(),
            [first, ..] if is_of_name(*first) => self.word(),
            [quote @ (b'"' | b'\''), ..] => self.quoted(*quote)?,
            [b'.', b'.', b'.', ..] => Token::Symbol(self.take(3)),
            [b'.', b'.', ..] | [b'=' | b'~' | b'<' | b'>', b'=', ..] => Token::Symbol(self.take(2)),
            [_, ..] => Token::Symbol(self.take(1)),
        })
    }

    fn skip_blanks(&mut self) -> Option<()> {
        loop {
            self.take_while(|byte| matches!(byte, b' ' | b'\t'..=b'\r'));
            let Some(comment) = self.rest.strip_prefix(b"--") else { return Some(()) };
            self.rest = comment;
            if let Some(level) = bracket_level(comment, b'[') {
                self.skip_long_text(level)?;
            } else {
                self.take_while(|byte| !matches!(byte, b'\n' | b'\r'));
            }
        }
    }

    fn skip_long_text(&mut self, level: usize) -> Option<()> {
        let end = (0..self.rest.len()).find(|at| bracket_level(&self.rest[*at..], b']') == Some(level))?;
        self.take(end + level + 2);
        Some(())
    }

    fn word(&mut self) -> Token<'a> {
        let word = self.take_while(is_of_name);
        match word {
            b"and" | b"break" | b"do" | b"else" | b"elseif" | b"end" | b"false" | b"for" | b"function" | b"if"
            | b"in" | b"local" | b"nil" | b"not" | b"or" | b"repeat" | b"return" | b"then" | b"true" | b"until"
            | b"while" => Token::Symbol(word),
            _ => Token::Name(word),
        }
    }

    fn number(&mut self) -> Token<'a> {
        let start = self.rest;
        self.take_while(|byte| byte.is_ascii_digit() || byte == b'.');
        if matches!(self.rest, [b'e' | b'E', b'+' | b'-', ..]) {
            self.take(2);
        }
        self.take_while(is_of_name);
        Token::Number(plain(&start[..start.len() - self.rest.len()]))
    }

    fn quoted(&mut self, quote: u8) -> Option<Token<'a>> {
        let mut end = 1;
        while *self.rest.get(end)? != quote {
            end += if self.rest[end] == b'\\' { 2 } else { 1 };
        }
        Some(Token::String(plain(&self.take(end + 1)[1..end])))
    }

    fn take_while(&mut self, is_wanted: impl Fn(u8) -> bool) -> &'a [u8] {
        self.take(self.rest.iter().take_while(|byte| is_wanted(**byte)).count())
    }

    fn take(&mut self, length: usize) -> &'a [u8] {
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken
    }
}

fn is_of_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

fn plain(text: &[u8]) -> Option<&[u8]> {
    (text.len() <= LITERAL_BYTES_MAX && !text.contains(&b'\\')).then_some(text)
}

/// The number of equals signs, if `text` begins with a long bracket such as `[==[`.
fn bracket_level(text: &[u8], bracket: u8) -> Option<usize> {
    let inside = text.strip_prefix(&[bracket])?;
    let level = inside.iter().take_while(|byte| **byte == b'=').count();
    (inside.get(level) == Some(&bracket)).then_some(level)
}
