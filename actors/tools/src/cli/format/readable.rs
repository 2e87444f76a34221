//! The format for people: types in brackets, strings in quotes, and numbered elements.

use simurgh_protocol::quoted::quote;
use simurgh_protocol::resp::decode::Value;

/// Writes `reply` without the end of its last line. Lines after the first begin with `indent` blanks.
pub fn write(reply: &Value, indent: usize, out: &mut Vec<u8>) {
    let mut labelled = |label: &str, text: &[u8]| out.extend([label.as_bytes(), text].concat());
    match reply {
        Value::Simple(text) | Value::Verbatim(_, text) => labelled("", text),
        Value::Bulk(text) => labelled("", &quote(text)),
        Value::Error(text) => labelled("(error) ", text),
        Value::Integer(number) => labelled("(integer) ", number.to_string().as_bytes()),
        Value::Double(text) => labelled("(double) ", text),
        Value::BigNumber(text) => labelled("(big number) ", text),
        Value::Null => out.extend(b"(nil)"),
        Value::Boolean(is_true) => out.extend(format!("({is_true})").bytes()),
        Value::Array(items) if items.is_empty() => out.extend(b"(empty array)"),
        Value::Push(items) if items.is_empty() => out.extend(b"(empty push)"),
        Value::Set(items) if items.is_empty() => out.extend(b"(empty set)"),
        Value::Map(entries) if entries.is_empty() => out.extend(b"(empty hash)"),
        Value::Array(items) | Value::Push(items) => write_numbered(items, ')', indent, out, write),
        Value::Set(items) => write_numbered(items, '~', indent, out, write),
        Value::Map(entries) => write_numbered(entries, '#', indent, out, write_entry),
    }
}

fn write_numbered<T>(items: &[T], mark: char, indent: usize, out: &mut Vec<u8>, write: fn(&T, usize, &mut Vec<u8>)) {
    let width = items.len().to_string().len();
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            begin_line(indent, out);
        }
        out.extend(format!("{:width$}{mark} ", index + 1).bytes());
        write(item, indent + width + 2, out);
    }
}

fn write_entry((key, value): &(Value, Value), indent: usize, out: &mut Vec<u8>) {
    write(key, indent, out);
    out.extend(b" => ");
    if takes_several_lines(value) {
        begin_line(indent, out);
    }
    write(value, indent, out);
}

fn begin_line(indent: usize, out: &mut Vec<u8>) {
    out.push(b'\n');
    out.resize(out.len() + indent, b' ');
}

fn takes_several_lines(reply: &Value) -> bool {
    match reply {
        Value::Array(items) | Value::Set(items) | Value::Push(items) => {
            items.len() > 1 || items.iter().any(takes_several_lines)
        }
        Value::Map(entries) => entries.len() > 1 || entries.iter().any(|(_, value)| takes_several_lines(value)),
        _ => false,
    }
}
