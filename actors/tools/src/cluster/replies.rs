//! Reads the parts of CLUSTER's replies: lists, maps, numbers and ranges of slots.

use crate::remote::text_of;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::{HashSlot, SlotSet};

/// Nothing if the reply is no array.
pub fn items_of(value: &Value) -> &[Value] {
    if let Value::Array(items) = value { items } else { &[] }
}

/// A value in a reply of names and values. Null if it is absent.
pub fn field<'a>(map: &'a Value, name: &str) -> &'a Value {
    let pairs = items_of(map).as_chunks().0;
    pairs.iter().find(|[key, _]| text_of(key) == name).map_or(&Value::Null, |[_, value]| value)
}

pub fn number_of(value: &Value) -> Option<u64> {
    if let Value::Integer(number) = value { u64::try_from(*number).ok() } else { text_of(value).parse().ok() }
}

pub fn slot_of(value: &Value) -> Option<HashSlot> {
    HashSlot::new(number_of(value)?.try_into().ok()?)
}

/// Reads `0-99 105`.
pub fn parse_slots(text: &str) -> Option<SlotSet> {
    let slot = |text: &str| HashSlot::new(text.parse().ok()?);
    text.split_whitespace().try_fold(SlotSet::default(), |slots, range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let range = Some(SlotSet::range(slot(first)?, slot(last)?)).filter(|range| !range.is_empty())?;
        Some(slots.union(&range))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_read_as_they_are_printed() {
        assert_eq!(parse_slots("105 0-99").unwrap().to_string(), "0-99 105");
        for text in ["5-4", "16384", "1-", "-1", "a"] {
            assert_eq!(parse_slots(text), None, "{text}");
        }
    }
}
