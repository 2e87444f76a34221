//! The tokens of a path: signs, names, integers and quoted strings.

use super::parser::Parser;
use crate::error::JsonError;

impl<'a> Parser<'a> {
    pub fn rest(&self) -> &'a [u8] {
        &self.text[self.at..]
    }

    pub fn expected(&self, expected: &'static str) -> JsonError {
        JsonError::Path { position: self.at, expected }
    }

    /// Skips blanks, and shows the next byte.
    pub fn peek(&mut self) -> Option<u8> {
        self.take_while(|byte| byte.is_ascii_whitespace());
        self.rest().first().copied()
    }

    /// Skips blanks, and takes `sign` if it is next.
    #[inline]
    pub fn eat(&mut self, sign: &str) -> bool {
        let is_next = self.peek() == Some(sign.as_bytes()[0]) && self.rest().starts_with(sign.as_bytes());
        self.at += if is_next { sign.len() } else { 0 };
        is_next
    }

    pub fn expect(&mut self, sign: &'static str) -> Result<(), JsonError> {
        if self.eat(sign) { Ok(()) } else { Err(self.expected(sign)) }
    }

    pub fn take_while(&mut self, belongs: impl Fn(u8) -> bool) -> &'a [u8] {
        let rest = self.rest();
        let length = rest.iter().take_while(|byte| belongs(**byte)).count();
        self.at += length;
        &rest[..length]
    }

    /// A name without quotes, which may be empty.
    pub fn name(&mut self) -> &'a [u8] {
        self.take_while(|byte| {
            byte.is_ascii_alphanumeric()
                || matches!(byte, b'_' | b'-' | b'+' | b'/' | b'%' | b'$' | b'^' | b':' | b'#' | b'`' | 0x80..)
        })
    }

    /// An integer beyond 64 bits is out of every range, so it saturates.
    pub fn integer(&mut self) -> Result<Option<i64>, JsonError> {
        let sign = if self.eat("-") { -1 } else { 1 };
        match self.take_while(|byte| byte.is_ascii_digit()) {
            [] if sign > 0 => Ok(None),
            [] | [b'0', _, ..] => Err(self.expected("an integer without leading zeros")),
            digits => Ok(Some(sign * digits.iter().fold(0, append_digit))),
        }
    }

    /// The text of a number, which has yet to be checked.
    pub fn number(&mut self) -> &'a [u8] {
        let start = self.at;
        self.at += 1;
        let mantissa = self.take_while(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'e' | b'E'));
        if matches!((mantissa.last(), self.rest().first()), (Some(b'e' | b'E'), Some(b'+' | b'-'))) {
            self.at += 1;
            self.take_while(|byte| byte.is_ascii_digit());
        }
        &self.text[start..self.at]
    }

    /// The string that begins with the next byte, which is a quote.
    pub fn quoted(&mut self) -> Result<Vec<u8>, JsonError> {
        let quote = self.text[self.at];
        self.at += 1;
        let mut string = Vec::new();
        loop {
            string.extend_from_slice(self.take_while(|byte| byte != quote && byte != b'\\'));
            if self.next_byte().ok_or_else(|| self.expected("a closing quote"))? == quote {
                return Ok(string);
            }
            let character = self.escape().ok_or_else(|| self.expected("a valid escape"))?;
            string.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }

    fn next_byte(&mut self) -> Option<u8> {
        self.rest().first().copied().inspect(|_| self.at += 1)
    }

    fn escape(&mut self) -> Option<char> {
        match self.next_byte()? {
            b'b' => Some('\x08'),
            b'f' => Some('\x0c'),
            b'n' => Some('\n'),
            b'r' => Some('\r'),
            b't' => Some('\t'),
            b'u' => self.unicode_escape(),
            byte @ (b'"' | b'\'' | b'\\' | b'/') => Some(byte.into()),
            _ => None,
        }
    }

    fn unicode_escape(&mut self) -> Option<char> {
        let first = self.four_hex_digits()?;
        char::from_u32(first.into()).or_else(|| {
            (self.next_byte()? == b'\\' && self.next_byte()? == b'u').then_some(())?;
            char::decode_utf16([first, self.four_hex_digits()?]).next()?.ok()
        })
    }

    fn four_hex_digits(&mut self) -> Option<u16> {
        (0..4).try_fold(0, |unit, _| Some(unit << 4 | char::from(self.next_byte()?).to_digit(16)? as u16))
    }
}

fn append_digit(number: i64, digit: &u8) -> i64 {
    number.saturating_mul(10).saturating_add((digit - b'0').into())
}
