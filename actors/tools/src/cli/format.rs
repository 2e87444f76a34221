//! Turns a reply into the text that redis-cli prints for it.

mod json;
mod readable;

use simurgh_protocol::quoted::quote;
use simurgh_protocol::resp::decode::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// With types, quotes and numbered elements.
    Readable,
    Raw,
    Csv,
    Json,
    /// JSON whose strings hold the escapes of [`Format::Readable`].
    QuotedJson,
}

/// What [`Format::Raw`] writes between elements, and after a reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delimiters {
    pub element: Vec<u8>,
    pub reply: Vec<u8>,
}

impl Format {
    /// The whole text of a reply, with what ends it.
    pub fn text(self, reply: &Value, delimiters: &Delimiters) -> Vec<u8> {
        let mut out = Vec::new();
        match self {
            Self::Readable => readable::write(reply, 0, &mut out),
            Self::Raw => write_raw(reply, &delimiters.element, &mut out),
            Self::Csv => write_csv(reply, &mut out),
            Self::Json | Self::QuotedJson => json::write(reply, self == Self::QuotedJson, &mut out),
        }
        out.extend_from_slice(if self == Self::Raw { &delimiters.reply } else { b"\n" });
        out
    }
}

pub fn write_raw(reply: &Value, delimiter: &[u8], out: &mut Vec<u8>) {
    match reply {
        Value::Null => {}
        Value::Error(text) => out.extend([text.as_slice(), b"\n"].concat()),
        Value::Simple(text)
        | Value::Bulk(text)
        | Value::Verbatim(_, text)
        | Value::Double(text)
        | Value::BigNumber(text) => out.extend(text),
        Value::Integer(number) => out.extend(number.to_string().bytes()),
        Value::Boolean(is_true) => out.extend(format!("({is_true})").bytes()),
        Value::Array(items) | Value::Set(items) | Value::Push(items) => {
            write_joined(items, delimiter, out, |item, out| write_raw(item, delimiter, out));
        }
        Value::Map(entries) => write_joined(entries, delimiter, out, |(key, value), out| {
            write_raw(key, delimiter, out);
            out.push(b' ');
            write_raw(value, delimiter, out);
        }),
    }
}

fn write_csv(reply: &Value, out: &mut Vec<u8>) {
    match reply {
        Value::Null => out.extend(b"NULL"),
        Value::Error(text) => out.extend([b"ERROR,".to_vec(), quote(text)].concat()),
        Value::Simple(text) | Value::Bulk(text) | Value::Verbatim(_, text) => out.extend(quote(text)),
        Value::Double(text) | Value::BigNumber(text) => out.extend(text),
        Value::Integer(number) => out.extend(number.to_string().bytes()),
        Value::Boolean(is_true) => out.extend(is_true.to_string().bytes()),
        Value::Array(items) | Value::Set(items) | Value::Push(items) => write_joined(items, b",", out, write_csv),
        Value::Map(entries) => write_joined(entries, b",", out, |(key, value), out| {
            write_csv(key, out);
            out.push(b',');
            write_csv(value, out);
        }),
    }
}

fn write_joined<T>(items: &[T], delimiter: &[u8], out: &mut Vec<u8>, write: impl Fn(&T, &mut Vec<u8>)) {
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            out.extend(delimiter);
        }
        write(item, out);
    }
}
