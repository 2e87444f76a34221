//! Reads the parts of a reply, whether it came in RESP2 or in RESP3.
#![allow(clippy::wildcard_enum_match_arm, reason = "all other reply types have no parts")]

use crate::remote::text_of;
use simurgh_protocol::resp::decode::Value;

/// The elements of an array or a set.
pub fn items_of(reply: &Value) -> &[Value] {
    match reply {
        Value::Array(items) | Value::Set(items) => items,
        _ => &[],
    }
}

/// The names and values of a map. In RESP2 they alternate in an array.
pub fn entries(reply: &Value) -> Vec<(&Value, &Value)> {
    match reply {
        Value::Map(entries) => entries.iter().map(|(name, value)| (name, value)).collect(),
        _ => items_of(reply).as_chunks().0.iter().map(|[name, value]| (name, value)).collect(),
    }
}

/// The value under `name` in a map. Null if it is absent.
pub fn field<'a>(reply: &'a Value, name: &str) -> &'a Value {
    entries(reply).into_iter().find(|(key, _)| text_of(key) == name).map_or(&Value::Null, |(_, value)| value)
}

/// The text under `name` in a map. Empty if it is absent.
pub fn text_in(reply: &Value, name: &str) -> String {
    text_of(field(reply, name))
}
