//! Reads the parts of a reply, whether it came in RESP2 or in RESP3.

use crate::remote::text_of;
use simurgh_protocol::resp::decode::Value;

/// The elements of an array or a set.
pub fn items(reply: &Value) -> &[Value] {
    match reply {
        Value::Array(items) | Value::Set(items) => items,
        _ => &[],
    }
}

/// The names and values of a map. In RESP2 they alternate in an array.
pub fn entries(reply: &Value) -> Vec<(&Value, &Value)> {
    match reply {
        Value::Map(entries) => entries.iter().map(|(name, value)| (name, value)).collect(),
        _ => items(reply).chunks_exact(2).map(|pair| (&pair[0], &pair[1])).collect(),
    }
}

/// The value under `name` in a map. Null if it is absent.
pub fn value_in<'a>(reply: &'a Value, name: &str) -> &'a Value {
    entries(reply).into_iter().find(|(key, _)| text_of(key) == name).map_or(&Value::Null, |(_, value)| value)
}

/// The text under `name` in a map. Empty if it is absent.
pub fn text_in(reply: &Value, name: &str) -> String {
    text_of(value_in(reply, name))
}
