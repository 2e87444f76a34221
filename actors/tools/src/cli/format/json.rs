//! Replies as redis-cli's JSON. It is not always valid: errors are `error:"..."`, and strings keep bytes that are not UTF-8.

use super::write_joined;
use simurgh_protocol::quoted::quote;
use simurgh_protocol::resp::decode::Value;

/// With `is_quoted`, strings hold `\xNN` for bytes outside ASCII.
pub fn write(reply: &Value, is_quoted: bool, out: &mut Vec<u8>) {
    match reply {
        Value::Null => out.extend(b"null"),
        Value::Error(text) => {
            out.extend(b"error:");
            write_text(text, is_quoted, out);
        }
        Value::Simple(text) | Value::Bulk(text) | Value::Verbatim(_, text) => write_text(text, is_quoted, out),
        Value::Double(text) | Value::BigNumber(text) => out.extend(text),
        Value::Integer(number) => out.extend(number.to_string().bytes()),
        Value::Boolean(is_true) => out.extend(is_true.to_string().bytes()),
        Value::Array(items) | Value::Set(items) | Value::Push(items) => {
            out.push(b'[');
            write_joined(items, b",", out, |item, out| write(item, is_quoted, out));
            out.push(b']');
        }
        Value::Map(entries) => {
            out.push(b'{');
            write_joined(entries, b",", out, |(key, value), out| {
                write_key(key, is_quoted, out);
                out.push(b':');
                write(value, is_quoted, out);
            });
            out.push(b'}');
        }
    }
}

/// A key of JSON must be a string, but one of RESP3 may have any type.
fn write_key(key: &Value, is_quoted: bool, out: &mut Vec<u8>) {
    let mut text = Vec::new();
    write(key, is_quoted, &mut text);
    if text.starts_with(b"\"") { out.extend(text) } else { write_string(&text, out) }
}

fn write_text(text: &[u8], is_quoted: bool, out: &mut Vec<u8>) {
    if is_quoted {
        let quoted = quote(text);
        write_string(&quoted[1..quoted.len() - 1], out);
    } else {
        write_string(text, out);
    }
}

fn write_string(text: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    for &byte in text {
        match byte {
            b'\\' | b'"' => out.extend([b'\\', byte]),
            b'\n' => out.extend(br"\n"),
            b'\r' => out.extend(br"\r"),
            b'\t' => out.extend(br"\t"),
            0x08 => out.extend(br"\b"),
            0x0c => out.extend(br"\f"),
            ..0x20 => out.extend(format!(r"\u{byte:04x}").bytes()),
            _ => out.push(byte),
        }
    }
    out.push(b'"');
}
