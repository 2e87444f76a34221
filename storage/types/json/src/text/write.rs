//! From a value to text, compact or laid out.

use crate::error::JsonError;
use crate::number::Number;
use crate::value::{Kind, Value};

/// What JSON.GET puts between the tokens. The default is nothing.
#[derive(Clone, Copy, Default)]
pub(crate) struct Layout<'a> {
    /// Once for each level, at the beginning of a line.
    pub indent: &'a [u8],
    pub newline: &'a [u8],
    /// After a member's colon.
    pub space: &'a [u8],
}

pub(crate) struct TextWriter<'a> {
    pub text: Vec<u8>,
    layout: Layout<'a>,
    depth: usize,
    /// Once the text is longer, no further item is written.
    length_max: usize,
}

impl<'a> TextWriter<'a> {
    pub fn new(layout: Layout<'a>, length_max: usize) -> Self {
        Self { text: Vec::new(), layout, depth: 0, length_max }
    }

    pub fn compact() -> Self {
        Self::new(Layout::default(), usize::MAX)
    }

    pub fn finish(self) -> Result<Vec<u8>, JsonError> {
        if self.is_full() { Err(JsonError::ReplyTooLarge) } else { Ok(self.text) }
    }

    fn is_full(&self) -> bool {
        self.text.len() > self.length_max
    }

    pub fn value(&mut self, value: Value<'_>) {
        match value {
            Value::Null => self.text.extend_from_slice(b"null"),
            Value::Boolean(flag) => self.text.extend_from_slice(if flag { b"true" } else { b"false" }),
            Value::Number(number) => self.number(number),
            Value::String(string) => self.string(string),
            Value::Array(array) => self.container(Kind::Array, array.items(), Self::value),
            Value::Object(object) => self.container(Kind::Object, object.items(), Self::value),
        }
    }

    pub fn array<'v>(&mut self, values: impl Iterator<Item = Value<'v>>) {
        self.container(Kind::Array, values.map(|value| (&[][..], value)), Self::value);
    }

    /// Writes brackets, commas and names, and leaves each item's value to `write`.
    pub fn container<'n, T>(
        &mut self,
        kind: Kind,
        items: impl Iterator<Item = (&'n [u8], T)>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        self.text.push(brackets(kind)[0]);
        self.depth += 1;
        let mut is_first = true;
        for (name, item) in items {
            if self.is_full() {
                break;
            }
            self.begin_item(kind, name, is_first);
            write(self, item);
            is_first = false;
        }
        self.depth -= 1;
        if !is_first {
            self.new_line();
        }
        self.text.push(brackets(kind)[1]);
    }

    #[inline]
    pub(super) fn begin_item(&mut self, kind: Kind, name: &[u8], is_first: bool) {
        if !is_first {
            self.text.push(b',');
        }
        self.new_line();
        if kind == Kind::Object {
            self.string(name);
            self.text.push(b':');
            if !self.layout.space.is_empty() {
                self.text.extend_from_slice(self.layout.space);
            }
        }
    }

    #[inline]
    fn new_line(&mut self) {
        if self.layout.newline.is_empty() && self.layout.indent.is_empty() {
            return;
        }
        for piece in std::iter::once(self.layout.newline).chain(std::iter::repeat_n(self.layout.indent, self.depth)) {
            if !self.is_full() {
                self.text.extend_from_slice(piece);
            }
        }
    }

    fn number(&mut self, number: Number) {
        match number {
            Number::Integer(number) => self.text.extend_from_slice(itoa::Buffer::new().format(number).as_bytes()),
            Number::Unsigned(number) => self.text.extend_from_slice(itoa::Buffer::new().format(number).as_bytes()),
            Number::Float(number) => {
                let mut buffer = zmij::Buffer::new();
                let digits = buffer.format_finite(number).as_bytes();
                if number.abs() < 1e15 {
                    return self.text.extend_from_slice(digits);
                }
                // Redis gives a positive exponent no sign.
                self.text.extend(digits.iter().filter(|byte| **byte != b'+'));
            }
        }
    }

    fn string(&mut self, string: &[u8]) {
        self.text.push(b'"');
        self.escaped(string);
        self.text.push(b'"');
    }

    pub(super) fn escaped(&mut self, string: &[u8]) {
        for chunk in string.chunks(64) {
            if !has_escapes(chunk) {
                self.text.extend_from_slice(chunk);
                continue;
            }
            chunk.iter().for_each(|byte| if needs_escape(*byte) { self.escape(*byte) } else { self.text.push(*byte) });
        }
    }

    fn escape(&mut self, byte: u8) {
        let hex = |digit: u8| b"0123456789abcdef"[usize::from(digit)];
        match b"\"\\\x08\x0c\n\r\t".iter().position(|short| *short == byte) {
            Some(index) => self.text.extend_from_slice(&[b'\\', b"\"\\bfnrt"[index]]),
            None => self.text.extend_from_slice(&[b'\\', b'u', b'0', b'0', hex(byte >> 4), hex(byte & 15)]),
        }
    }
}

/// Most names and values are short, so this tests pieces of a fixed length, which may overlap.
#[inline(always)]
fn has_escapes(text: &[u8]) -> bool {
    /// A test without an early end becomes vector instructions.
    #[inline(always)]
    fn test(piece: &[u8]) -> bool {
        piece.iter().fold(false, |any, byte| any | needs_escape(*byte))
    }
    if let Some(last) = text.last_chunk::<16>() {
        return test(last) || text.as_chunks::<16>().0.iter().any(|piece| test(piece));
    }
    match (text.first_chunk::<8>().zip(text.last_chunk::<8>()), text.first_chunk::<4>().zip(text.last_chunk::<4>())) {
        (Some((first, last)), _) => test([*first, *last].as_flattened()),
        (_, Some((first, last))) => test([*first, *last, *first, *last].as_flattened()),
        _ => test(text),
    }
}

fn needs_escape(byte: u8) -> bool {
    (byte < b' ') | (byte == b'"') | (byte == b'\\')
}

pub(super) fn brackets(kind: Kind) -> [u8; 2] {
    if kind == Kind::Array { *b"[]" } else { *b"{}" }
}

impl Value<'_> {
    /// The value as compact JSON.
    #[must_use]
    pub fn to_text(self) -> Vec<u8> {
        let mut writer = TextWriter::compact();
        writer.value(self);
        writer.text
    }
}
