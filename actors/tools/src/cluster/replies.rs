//! Reads the parts of CLUSTER's replies: numbers and ranges of slots.

use crate::remote::text_of;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::{HashSlot, SlotSet};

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
