//! Decodes JSON, nested up to `decode_max_depth`. Error texts and offsets match lua-cjson's.

use super::super::native::builder::{self, Builder};
use super::super::number::read_f64;
use super::super::raise::{CodecError, fault};
use super::{DEPTH_MAX, JsonSettings};
use crate::lua::memory::CODEC_BUFFER_BYTES;
use mlua::{Lua, Value};

/// A JSON text as a value.
#[allow(unsafe_code)]
pub(super) fn decode(lua: &Lua, text: &[u8], settings: &JsonSettings) -> mlua::Result<Value> {
    if text.len() >= 2 && (text[0] == 0 || text[1] == 0) {
        return Err(fault(lua, "JSON parser does not support UTF-16 or UTF-32"));
    }
    let mut reader = JsonReader { text, at: 0, settings, depth: 0, string: Vec::with_capacity(CODEC_BUFFER_BYTES) };
    // SAFETY: the reader's buffer is owned here. Its methods hold only tokens, which are `Copy`, and a refusal ends the parse.
    unsafe { builder::build(lua, |out| reader.document(out)) }?.map_err(|refusal| refusal.into_error(lua))
}

#[derive(Clone, Copy)]
enum JsonTokenKind {
    ObjectBegin,
    ObjectEnd,
    ArrayBegin,
    ArrayEnd,
    /// Its bytes are in the reader's `string`.
    Text,
    Number(f64),
    Boolean(bool),
    Null,
    Colon,
    Comma,
    End,
    Error(&'static str),
}

impl JsonTokenKind {
    fn name(&self) -> &'static str {
        match self {
            Self::ObjectBegin => "T_OBJ_BEGIN",
            Self::ObjectEnd => "T_OBJ_END",
            Self::ArrayBegin => "T_ARR_BEGIN",
            Self::ArrayEnd => "T_ARR_END",
            Self::Text => "T_STRING",
            Self::Number(_) => "T_NUMBER",
            Self::Boolean(_) => "T_BOOLEAN",
            Self::Null => "T_NULL",
            Self::Colon => "T_COLON",
            Self::Comma => "T_COMMA",
            Self::End => "T_END",
            Self::Error(text) => text,
        }
    }
}

#[derive(Clone, Copy)]
struct JsonToken {
    kind: JsonTokenKind,
    at: usize,
}

struct JsonReader<'a> {
    text: &'a [u8],
    at: usize,
    settings: &'a JsonSettings,
    depth: i64,
    /// The last string that was read.
    string: Vec<u8>,
}

impl JsonReader<'_> {
    fn document(&mut self, out: &mut Builder<'_>) -> Result<(), CodecError> {
        let first = self.next();
        self.value(first, out)?;
        let last = self.next();
        if matches!(last.kind, JsonTokenKind::End) { Ok(()) } else { self.expected("the end", &last) }
    }

    fn expected(&self, what: &str, found: &JsonToken) -> Result<(), CodecError> {
        let text = format!("Expected {what} but found {} at character {}", found.kind.name(), found.at + 1);
        CodecError::of(text)
    }

    fn peek(&self) -> u8 {
        self.text.get(self.at).copied().unwrap_or(0)
    }

    fn next(&mut self) -> JsonToken {
        while matches!(self.peek(), b' ' | b'\t' | b'\n' | b'\r') {
            self.at += 1;
        }
        let at = self.at;
        let single = match self.peek() {
            b'{' => JsonTokenKind::ObjectBegin,
            b'}' => JsonTokenKind::ObjectEnd,
            b'[' => JsonTokenKind::ArrayBegin,
            b']' => JsonTokenKind::ArrayEnd,
            b':' => JsonTokenKind::Colon,
            b',' => JsonTokenKind::Comma,
            // A zero byte ends the text too.
            0 => return JsonToken { kind: JsonTokenKind::End, at },
            b'"' => return self.string(),
            _ => return JsonToken { kind: self.word(), at },
        };
        self.at += 1;
        JsonToken { kind: single, at }
    }

    /// A number or a name.
    fn word(&mut self) -> JsonTokenKind {
        let rest = &self.text[self.at..];
        if matches!(rest[0], b'-' | b'0'..=b'9') {
            if !self.settings.decode_invalid && is_invalid_number(rest) {
                return JsonTokenKind::Error("invalid number");
            }
            return self.number();
        }
        for (name, kind) in [
            ("true", JsonTokenKind::Boolean(true)),
            ("false", JsonTokenKind::Boolean(false)),
            ("null", JsonTokenKind::Null),
        ] {
            if rest.starts_with(name.as_bytes()) {
                self.at += name.len();
                return kind;
            }
        }
        if self.settings.decode_invalid && is_invalid_number(rest) {
            return self.number();
        }
        JsonTokenKind::Error("invalid token")
    }

    fn number(&mut self) -> JsonTokenKind {
        match read_f64(&self.text[self.at..]) {
            Some((number, length)) => {
                self.at += length;
                JsonTokenKind::Number(number)
            }
            None => JsonTokenKind::Error("invalid number"),
        }
    }

    fn string(&mut self) -> JsonToken {
        let start = self.at;
        self.at += 1;
        self.string.clear();
        loop {
            match self.peek() {
                b'"' => {
                    self.at += 1;
                    return JsonToken { kind: JsonTokenKind::Text, at: start };
                }
                0 => return JsonToken { kind: JsonTokenKind::Error("unexpected end of string"), at: self.at },
                b'\\' => {
                    if let Err(error) = self.escape() {
                        return JsonToken { kind: JsonTokenKind::Error(error), at: self.at };
                    }
                }
                byte => {
                    self.string.push(byte);
                    self.at += 1;
                }
            }
        }
    }

    fn escape(&mut self) -> Result<(), &'static str> {
        let byte = match self.text.get(self.at + 1) {
            Some(byte @ (b'"' | b'\\' | b'/')) => *byte,
            Some(b'b') => 8,
            Some(b'f') => 12,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'u') => return self.unicode(),
            _ => return Err("invalid escape code"),
        };
        self.string.push(byte);
        self.at += 2;
        Ok(())
    }

    fn unicode(&mut self) -> Result<(), &'static str> {
        const BAD: &str = "invalid unicode escape code";
        let mut code = self.four_digits(self.at + 2).ok_or(BAD)?;
        let mut length = 6;
        if code & 0xF800 == 0xD800 {
            if code & 0x400 != 0 || self.text.get(self.at + 6..self.at + 8) != Some(b"\\u") {
                return Err(BAD);
            }
            let low = self.four_digits(self.at + 8).filter(|low| low & 0xFC00 == 0xDC00).ok_or(BAD)?;
            code = ((code & 0x3FF) << 10 | (low & 0x3FF)) + 0x1_0000;
            length = 12;
        }
        let letter = char::from_u32(code).ok_or(BAD)?;
        self.string.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
        self.at += length;
        Ok(())
    }

    fn four_digits(&self, from: usize) -> Option<u32> {
        let digits = self.text.get(from..from + 4)?;
        digits.iter().try_fold(0, |value, digit| Some(value << 4 | char::from(*digit).to_digit(16)?))
    }

    fn value(&mut self, token: JsonToken, out: &mut Builder<'_>) -> Result<(), CodecError> {
        match token.kind {
            JsonTokenKind::Text => out.push_text(&self.string),
            JsonTokenKind::Number(number) => out.push_number(number),
            JsonTokenKind::Boolean(value) => out.push_boolean(value),
            JsonTokenKind::Null => out.push_null(),
            JsonTokenKind::ObjectBegin | JsonTokenKind::ArrayBegin => return self.nested(token.kind, out),
            JsonTokenKind::ObjectEnd
            | JsonTokenKind::ArrayEnd
            | JsonTokenKind::Colon
            | JsonTokenKind::Comma
            | JsonTokenKind::End
            | JsonTokenKind::Error(_) => {
                return self.expected("value", &token);
            }
        }
        Ok(())
    }

    fn nested(&mut self, begin: JsonTokenKind, out: &mut Builder<'_>) -> Result<(), CodecError> {
        self.depth += 1;
        if self.depth > self.settings.decode_depth_max.min(DEPTH_MAX) {
            let text = format!("Found too many nested data structures ({}) at character {}", self.depth, self.at);
            return CodecError::of(text);
        }
        out.push_table();
        if matches!(begin, JsonTokenKind::ObjectBegin) { self.object(out) } else { self.array(out) }?;
        self.depth -= 1;
        Ok(())
    }

    fn object(&mut self, out: &mut Builder<'_>) -> Result<(), CodecError> {
        let mut token = self.next();
        if matches!(token.kind, JsonTokenKind::ObjectEnd) {
            return Ok(());
        }
        loop {
            let JsonTokenKind::Text = token.kind else { return self.expected("object key string", &token) };
            out.push_text(&self.string);
            let colon = self.next();
            if !matches!(colon.kind, JsonTokenKind::Colon) {
                return self.expected("colon", &colon);
            }
            let first = self.next();
            self.value(first, out)?;
            out.set_pair();
            let after = self.next();
            if matches!(after.kind, JsonTokenKind::ObjectEnd) {
                return Ok(());
            }
            if !matches!(after.kind, JsonTokenKind::Comma) {
                return self.expected("comma or object end", &after);
            }
            token = self.next();
        }
    }

    fn array(&mut self, out: &mut Builder<'_>) -> Result<(), CodecError> {
        let mut token = self.next();
        if matches!(token.kind, JsonTokenKind::ArrayEnd) {
            return Ok(());
        }
        for index in 1.. {
            self.value(token, out)?;
            out.set_item(index);
            let after = self.next();
            if matches!(after.kind, JsonTokenKind::ArrayEnd) {
                break;
            }
            if !matches!(after.kind, JsonTokenKind::Comma) {
                return self.expected("comma or array end", &after);
            }
            token = self.next();
        }
        Ok(())
    }
}

/// Numbers that `strtod` reads but JSON does not allow: hexadecimal, leading zeros, infinities, NaN.
fn is_invalid_number(text: &[u8]) -> bool {
    if text.starts_with(b"+") {
        return true;
    }
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let starts = |name: &str| digits.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name.as_bytes()));
    match digits.first() {
        Some(b'0') => matches!(digits.get(1), Some(b'x' | b'X' | b'0'..=b'9')),
        Some(b'1'..=b'9') => false,
        _ => starts("inf") || starts("nan"),
    }
}
