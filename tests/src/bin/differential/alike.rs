//! Whether two replies count as the same.

use simurgh_tests::client::WireReply;
use simurgh_tests::grammar::Compare;
use simurgh_tests::resp::RespValue;
use simurgh_tests::text::show;

/// How far the clocks of two servers may be apart when they answer, with what lies between two requests.
const CLOCK_TOLERANCE_MS: i64 = 5_000;

/// Instants and spans up to here may come from the clock; beyond lie the absolute ones of the grammar.
const CLOCK_SECONDS_MAX: i64 = 5_000_000_000;

pub fn alike(compare: Compare, common_only: bool, ours: Option<&WireReply>, oracle: Option<&WireReply>) -> bool {
    let (Some(ours), Some(oracle)) = (ours, oracle) else { return ours.is_none() && oracle.is_none() };
    if ours.bytes == oracle.bytes || common_only && in_common(&ours.value) == in_common(&oracle.value) {
        return true;
    }
    match compare {
        Compare::Bytes => false,
        Compare::AnyOrder if common_only => members(&in_common(&ours.value)) == members(&in_common(&oracle.value)),
        Compare::AnyOrder => members(&ours.value).is_some_and(|all| Some(all) == members(&oracle.value)),
        Compare::Presence => {
            let kind = |reply: &WireReply| reply.bytes.first().filter(|kind| b"$*%".contains(kind)).copied();
            kind(ours).is_some()
                && kind(ours) == kind(oracle)
                && ours.value != RespValue::Nil
                && oracle.value != RespValue::Nil
        }
        Compare::Seconds => close(&ours.value, &oracle.value, 1),
        Compare::Milliseconds => close(&ours.value, &oracle.value, 1000),
        Compare::Moments if common_only => {
            without_moments(&in_common(&ours.value)) == without_moments(&in_common(&oracle.value))
        }
        Compare::Moments => without_moments(&ours.value) == without_moments(&oracle.value),
    }
}

/// Whether this names a field that XINFO has only since Redis 8.6. Simurgh shows it once a stream uses the feature.
fn is_later_field(name: &RespValue) -> bool {
    let starts = [&b"idmp-"[..], b"pids-", b"iids-", b"nacked-"];
    matches!(name, RespValue::Bulk(name) if starts.iter().any(|start| name.starts_with(start)))
}

/// The reply as far as Redis and Valkey agree: errors without their texts, numbers without the way in which they are written.
pub fn in_common(value: &RespValue) -> RespValue {
    let number = |text: &str| match text.parse::<f64>() {
        // Valkey writes seventeen places behind the point, so that small ones have few digits.
        Ok(number) if number.abs() < 0.001 => RespValue::Double(format!("{number:.14}")),
        Ok(number) => RespValue::Double(format!("{number:.12e}")),
        Err(_) => RespValue::Double(text.to_owned()),
    };
    match value {
        RespValue::Error(_) | RespValue::BulkError(_) => RespValue::Error(Vec::new()),
        RespValue::Double(text) => number(text),
        RespValue::Bulk(text) if text.len() > LENGTH_OF_A_SHORT_NUMBER && text.contains(&b'.') => {
            std::str::from_utf8(text).map_or_else(|_| value.clone(), number)
        }
        RespValue::Array(items) => {
            let is_shared = |at: &usize| !items[at.saturating_sub(1)..=*at].iter().any(is_later_field);
            RespValue::Array((0..items.len()).filter(is_shared).map(|at| in_common(&items[at])).collect())
        }
        RespValue::Set(items) => RespValue::Set(items.iter().map(in_common).collect()),
        RespValue::Push(items) => RespValue::Push(items.iter().map(in_common).collect()),
        RespValue::Map(pairs) => {
            let shared = pairs.iter().filter(|(key, _)| !is_later_field(key));
            RespValue::Map(shared.map(|(key, value)| (in_common(key), in_common(value))).collect())
        }
        other => other.clone(),
    }
}

/// Up to here a text with a point is compared as it is.
const LENGTH_OF_A_SHORT_NUMBER: usize = 8;

/// The names before moments and idle times, and before the size of the tree in which Redis keeps nodes: after XTRIM with DELREF or
/// ACKED it keeps some that have no entry left.
const MOMENTS: &[&[u8]] =
    &[b"seen-time", b"active-time", b"idle", b"inactive", b"radix-tree-keys", b"radix-tree-nodes"];

/// A reply about streams in which every moment and idle time is 1, if it is any: `active-time` may be none, which is -1.
pub fn without_moments(value: &RespValue) -> RespValue {
    let moment = |number: i64| RespValue::Integer(if number >= 0 { 1 } else { number });
    match value {
        RespValue::Array(items) => {
            let mut items: Vec<RespValue> = items.iter().map(without_moments).collect();
            // A pending entry: an id, perhaps its consumer or its fields, since when or for how long, how often.
            if let [RespValue::Bulk(_), middle @ .., RespValue::Integer(_)] = items.as_mut_slice()
                && let [RespValue::Integer(number)]
                | [RespValue::Bulk(_) | RespValue::Array(_), RespValue::Integer(number)] = middle
            {
                *number = 1;
            }
            for at in 1..items.len() {
                if let (RespValue::Bulk(name), RespValue::Integer(number)) = (&items[at - 1], &items[at])
                    && MOMENTS.contains(&name.as_slice())
                {
                    items[at] = moment(*number);
                }
            }
            RespValue::Array(items)
        }
        RespValue::Map(pairs) => RespValue::Map(
            pairs
                .iter()
                .map(|(name, value)| match (name, value) {
                    (RespValue::Bulk(text), RespValue::Integer(number)) if MOMENTS.contains(&text.as_slice()) => {
                        (name.clone(), moment(*number))
                    }
                    _ => (name.clone(), without_moments(value)),
                })
                .collect(),
        ),
        other => other.clone(),
    }
}

pub fn members(value: &RespValue) -> Option<Vec<String>> {
    let mut texts: Vec<String> = match value {
        RespValue::Array(items) | RespValue::Set(items) => items.iter().map(show).collect(),
        RespValue::Map(pairs) => pairs.iter().map(|(key, value)| format!("{} {}", show(key), show(value))).collect(),
        _ => return None,
    };
    texts.sort();
    Some(texts)
}

fn close(ours: &RespValue, oracle: &RespValue, per_second: i64) -> bool {
    if let (RespValue::Array(ours), RespValue::Array(oracle)) = (ours, oracle) {
        let is_close = |(ours, oracle): (&RespValue, &RespValue)| ours == oracle || close(ours, oracle, per_second);
        return ours.len() == oracle.len() && ours.iter().zip(oracle).all(is_close);
    }
    let (RespValue::Integer(ours), RespValue::Integer(oracle)) = (ours, oracle) else { return false };
    let is_time = *ours > 0 && *oracle > 0;
    let absolute = *oracle / per_second > CLOCK_SECONDS_MAX && *ours / per_second > CLOCK_SECONDS_MAX;
    // What is left until an absolute instant moves too; only its EXPIRETIME does not, and that has equal bytes.
    let tolerance = CLOCK_TOLERANCE_MS * per_second / 1000;
    is_time && (ours - oracle).abs() <= if absolute { tolerance.min(3 * per_second) } else { tolerance }
}
