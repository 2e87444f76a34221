//! Parts of a JSON document as the values of a row.

use simurgh_aggregation::Value;
use simurgh_json::Value as JsonValue;

/// As dialect 2 loads it: an array or an object is its text.
pub(crate) fn of_json(value: JsonValue<'_>) -> Value {
    match value {
        JsonValue::Null => Value::Null,
        JsonValue::Boolean(truth) => truth.into(),
        JsonValue::Number(number) => Value::Number(number.to_f64()),
        JsonValue::String(text) => Value::text(text),
        JsonValue::Array(_) | JsonValue::Object(_) => Value::text(&value.to_text()),
    }
}

/// As `FORMAT EXPAND` loads it.
pub(crate) fn expanded(value: JsonValue<'_>) -> Value {
    match value {
        JsonValue::Array(array) => Value::Array(array.values().map(expanded).collect()),
        JsonValue::Object(object) => {
            Value::Map(object.items().map(|(name, value)| (name.into(), expanded(value))).collect())
        }
        JsonValue::Null | JsonValue::Boolean(_) | JsonValue::Number(_) | JsonValue::String(_) => of_json(value),
    }
}
