//! The tokens of an expression.

use super::operator::Operator;
use crate::error::{Error, Result, invalid, quote};
use crate::value::Text;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Token<'a> {
    Number(f64),
    Text(Text),
    Property(Text),
    Parameter(&'a [u8]),
    Symbol(&'a [u8]),
    Operator(Operator),
    Not,
    Open,
    Close,
    Comma,
    End,
}

#[derive(Clone)]
pub(super) struct Lexer<'a> {
    text: &'a [u8],
    position: usize,
    /// Where the last token begins.
    token_start: usize,
    /// The last token that is no punctuation.
    last_word: &'a [u8],
}

impl<'a> Lexer<'a> {
    pub(super) fn new(text: &'a [u8]) -> Self {
        Self { text, position: 0, token_start: 0, last_word: b"" }
    }

    /// A syntax error at the last token.
    pub(super) fn error(&self) -> Error {
        invalid!("Syntax error at offset {} near '{}'", self.token_start, quote(self.last_word))
    }

    pub(super) fn next_token(&mut self) -> Result<Token<'a>> {
        self.take_while(|byte| byte.is_ascii_whitespace());
        let Some(&first) = self.rest().first() else { return Ok(Token::End) };
        self.token_start = self.position;
        if let Some(token) = self.punctuation() {
            return Ok(token);
        }
        let token = self.word(first);
        self.last_word = &self.text[self.token_start..self.position];
        token.ok_or_else(|| self.error())
    }

    fn rest(&self) -> &'a [u8] {
        &self.text[self.position..]
    }

    fn take(&mut self, length: usize) -> &'a [u8] {
        let taken = &self.rest()[..length];
        self.position += length;
        taken
    }

    fn take_while(&mut self, belongs: fn(u8) -> bool) -> &'a [u8] {
        self.take(self.rest().iter().take_while(|&&byte| belongs(byte)).count())
    }

    fn punctuation(&mut self) -> Option<Token<'a>> {
        let rest = self.rest();
        let operator = Operator::SPELLINGS.iter().find(|(spelling, _)| rest.starts_with(spelling.as_bytes()));
        let (length, token) = match (operator, rest.first()?) {
            (Some((spelling, operator)), _) => (spelling.len(), Token::Operator(*operator)),
            (None, b'!') => (1, Token::Not),
            (None, b'(') => (1, Token::Open),
            (None, b')') => (1, Token::Close),
            (None, b',') => (1, Token::Comma),
            (None, _) => return None,
        };
        self.position += length;
        Some(token)
    }

    fn word(&mut self, first: u8) -> Option<Token<'a>> {
        match first {
            b'0'..=b'9' | b'.' => self.number().map(Token::Number),
            b'"' | b'\'' => self.quoted(first).map(Token::Text),
            b'@' => self.property().map(Token::Property),
            b'$' => {
                self.position += 1;
                self.name().map(Token::Parameter)
            }
            _ => self.name().map(Token::Symbol),
        }
    }

    fn name(&mut self) -> Option<&'a [u8]> {
        Some(self.take_while(is_in_name)).filter(|name| !name.is_empty())
    }

    fn number(&mut self) -> Option<f64> {
        self.take_while(|byte| byte.is_ascii_digit() || byte == b'.');
        let exponent_start = match self.rest() {
            [b'e' | b'E', b'0'..=b'9', ..] => 2,
            [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] => 3,
            _ => 0,
        };
        self.take(exponent_start);
        self.take_while(|byte| byte.is_ascii_digit());
        std::str::from_utf8(&self.text[self.token_start..self.position]).ok()?.parse().ok()
    }

    fn property(&mut self) -> Option<Text> {
        self.position += 1;
        Some(self.unescape_while(&is_in_name)).filter(|name| !name.is_empty())
    }

    fn quoted(&mut self, mark: u8) -> Option<Text> {
        self.position += 1;
        let text = self.unescape_while(&|byte| byte != mark);
        self.rest().first()?;
        self.position += 1;
        Some(text)
    }

    /// A backslash escapes punctuation and blanks. Before anything else it stands for itself.
    fn unescape_while(&mut self, belongs: &dyn Fn(u8) -> bool) -> Text {
        let mut bytes = Vec::new();
        loop {
            match *self.rest() {
                [b'\\', next, ..] if next.is_ascii_punctuation() || next.is_ascii_whitespace() => {
                    bytes.push(next);
                    self.position += 2;
                }
                [byte, ..] if belongs(byte) => {
                    bytes.push(byte);
                    self.position += 1;
                }
                _ => return bytes.as_slice().into(),
            }
        }
    }
}

fn is_in_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}
