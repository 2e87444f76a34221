//! Finds one field in an element's JSON attributes.
//!
//! Attributes are stored unchecked. They are read only as far as the field, and other fields are skipped without being built.

use super::value::{Items, Value};
use std::borrow::Cow;

/// A field whose arrays nest deeper is unreadable.
const DEPTH_MAX: usize = 32;
/// So is a field with more items, since each takes 16 times the memory of its shortest text.
const ITEMS_MAX: usize = 1 << 20;

/// The value of the first top-level field with this name. `None` if it is missing, is malformed or holds an object.
pub(super) fn field<'a>(json: &'a [u8], name: &[u8]) -> Option<Value<'a>> {
    let mut reader = Reader { rest: json, items_left: ITEMS_MAX };
    reader.expect(b'{')?;
    loop {
        let found = reader.quoted()?;
        reader.expect(b':')?;
        if found == name {
            return reader.value(DEPTH_MAX);
        }
        reader.skip_value()?;
        reader.expect(b',')?;
    }
}

struct Reader<'a> {
    rest: &'a [u8],
    items_left: usize,
}

impl<'a> Reader<'a> {
    /// Skips blanks, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.rest = self.rest.trim_ascii_start();
        self.rest.first().copied()
    }

    fn expect(&mut self, byte: u8) -> Option<()> {
        (self.peek()? == byte).then(|| self.rest = &self.rest[1..])
    }

    fn take_while(&mut self, is_part: impl Fn(u8) -> bool) -> Option<&'a [u8]> {
        let length = self.rest.iter().take_while(|byte| is_part(**byte)).count();
        self.rest.split_off(..length).filter(|taken| !taken.is_empty())
    }

    /// The text between two quotes, with its escapes.
    fn quoted(&mut self) -> Option<&'a [u8]> {
        self.expect(b'"')?;
        let mut end = 0;
        while *self.rest.get(end)? != b'"' {
            end += if self.rest[end] == b'\\' { 2 } else { 1 };
        }
        Some(&self.rest.split_off(..=end)?[..end])
    }

    fn digits(&mut self) -> Option<&'a [u8]> {
        self.take_while(|byte| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E'))
    }

    fn value(&mut self, depth_left: usize) -> Option<Value<'a>> {
        match self.peek()? {
            b'"' => unescape(self.quoted()?).map(Value::Text),
            b'[' => self.list(depth_left.checked_sub(1)?),
            b'0'..=b'9' | b'-' | b'+' => std::str::from_utf8(self.digits()?).ok()?.parse().ok().map(Value::Number),
            _ => match self.take_while(|byte| byte.is_ascii_alphanumeric())? {
                b"true" => Some(true.into()),
                b"false" => Some(false.into()),
                b"null" => Some(Value::Null),
                _ => None,
            },
        }
    }

    fn list(&mut self, depth_left: usize) -> Option<Value<'a>> {
        self.expect(b'[')?;
        let mut items = Vec::new();
        while self.expect(b']').is_none() {
            if !items.is_empty() {
                self.expect(b',')?;
            }
            self.items_left = self.items_left.checked_sub(1)?;
            items.push(self.value(depth_left)?);
        }
        Some(Value::List(Items::Owned(items)))
    }

    fn skip_value(&mut self) -> Option<()> {
        match self.peek()? {
            b'"' => self.quoted().map(drop),
            b'[' => self.skip_nested(b'[', b']'),
            b'{' => self.skip_nested(b'{', b'}'),
            b'0'..=b'9' | b'-' | b'+' => self.digits().map(drop),
            _ => self.value(0).map(drop),
        }
    }

    fn skip_nested(&mut self, open: u8, close: u8) -> Option<()> {
        let mut depth = 0_usize;
        loop {
            self.rest = &self.rest[memchr::memchr3(open, close, b'"', self.rest)?..];
            if self.expect(open).is_some() {
                depth += 1;
            } else if self.expect(close).is_none() {
                self.quoted()?;
            } else if depth == 1 {
                return Some(());
            } else {
                depth -= 1;
            }
        }
    }
}

fn unescape(mut text: &[u8]) -> Option<Cow<'_, [u8]>> {
    if !text.contains(&b'\\') {
        return Some(Cow::Borrowed(text));
    }
    let mut plain = Vec::with_capacity(text.len());
    while let Some(byte) = text.split_off_first() {
        if *byte != b'\\' {
            plain.push(*byte);
            continue;
        }
        match *text.split_off_first()? {
            b'b' => plain.push(0x08),
            b'f' => plain.push(0x0c),
            b'n' => plain.push(b'\n'),
            b'r' => plain.push(b'\r'),
            b't' => plain.push(b'\t'),
            b'u' => plain.extend_from_slice(code_point(&mut text)?.encode_utf8(&mut [0; 4]).as_bytes()),
            other => plain.push(other),
        }
    }
    Some(Cow::Owned(plain))
}

/// Reads what follows `\u`: four hexadecimal digits, and a second escape if they are half of a surrogate pair.
fn code_point(text: &mut &[u8]) -> Option<char> {
    let unit = |text: &mut &[u8]| u16::from_str_radix(std::str::from_utf8(text.split_off(..4)?).ok()?, 16).ok();
    let first = unit(text)?;
    char::from_u32(first.into()).or_else(|| {
        *text = text.strip_prefix(b"\\u")?;
        char::decode_utf16([first, unit(text)?]).next()?.ok()
    })
}
