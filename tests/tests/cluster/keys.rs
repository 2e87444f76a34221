//! Keys in chosen slots.

use simurgh_protocol::HashSlot;

/// Names of keys whose slots lie below `end`.
pub fn keys_below(end: usize, count: usize) -> Vec<String> {
    let keys = (0..).map(|number| format!("key:{number}"));
    keys.filter(|key| HashSlot::of_key(key.as_bytes()).index() < end).take(count).collect()
}
