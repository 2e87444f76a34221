//! When a node's reply counts as equal to the reference's. Most must be equal to the byte.

use simurgh_protocol::command::Categories;
use simurgh_protocol::resp::decode::Value;

use crate::request::{self, Request};

/// Commands whose replies tell how a node stores a value, or when it has last seen a client. A copy need not keep that.
const UNJUDGED: [&str; 14] = [
    "object",
    "memory",
    "dump",
    "pfdebug",
    "xinfo|stream",
    "xinfo|consumers",
    "json.debug",
    "ts.info",
    "arinfo",
    "tdigest.info",
    "vinfo",
    "hscan",
    "sscan",
    "zscan",
];

/// Whether `got` may be the reply to `request`, for which the reference has `expected`.
pub fn agree(request: &Request, expected: &Value, got: &Value) -> bool {
    let Some(spec) = request::spec(request).filter(|_| expected != got) else { return true };
    let is_among =
        |names: &[&str]| names.iter().any(|name| [Some(spec.name), spec.name.split('|').next()].contains(&Some(name)));
    match (expected, got) {
        _ if is_among(&UNJUDGED) => true,
        // As in Redis, a score of -0 becomes 0 whenever its set is packed.
        _ if spec.categories.contains(Categories::SORTEDSET) && unsigned(expected) == unsigned(got) => true,
        _ if spec.name.contains("rand") || spec.name == "spop" => size_of(expected) == size_of(got),
        _ if spec.tips.contains(&"nondeterministic_output_order") || is_among(&["sort", "sort_ro"]) => {
            sorted(expected).is_some_and(|expected| Some(expected) == sorted(got))
        }
        _ => false,
    }
}

fn unsigned(reply: &Value) -> Value {
    match reply {
        Value::Array(items) => Value::Array(items.iter().map(unsigned).collect()),
        Value::Bulk(text) if text == b"-0" => Value::Bulk(b"0".to_vec()),
        other => other.clone(),
    }
}

/// Of a random choice, only this is certain.
fn size_of(reply: &Value) -> Option<usize> {
    match reply {
        Value::Array(items) | Value::Set(items) => Some(items.len()),
        Value::Bulk(_) => Some(1),
        Value::Null => Some(0),
        _ => None,
    }
}

fn sorted(reply: &Value) -> Option<Vec<String>> {
    let mut items: Vec<String> = match reply {
        Value::Array(items) | Value::Set(items) => items.iter().map(|item| format!("{item:?}")).collect(),
        Value::Map(pairs) => pairs.iter().map(|pair| format!("{pair:?}")).collect(),
        _ => return None,
    };
    items.sort_unstable();
    Some(items)
}

/// The request that has the effect of a random one, given the node's reply. `None` if the request has that effect itself.
pub fn same_effect(request: &Request, reply: &Value) -> Option<Request> {
    request::spec(request).filter(|spec| spec.name == "spop")?;
    let members = match reply {
        Value::Array(members) | Value::Set(members) if !members.is_empty() => &members[..],
        Value::Bulk(_) => std::slice::from_ref(reply),
        _ => return None,
    };
    let texts = members.iter().filter_map(|it| if let Value::Bulk(text) = it { Some(text.clone()) } else { None });
    Some([b"SREM".to_vec(), request[1].clone()].into_iter().chain(texts).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn array(words: &str) -> Value {
        Value::Array(request::parse(words).into_iter().map(Value::Bulk).collect())
    }

    #[test]
    fn only_the_order_of_a_set_and_the_members_of_a_draw_are_free() {
        let agrees = |line, got| agree(&request::parse(line), &array("a b"), &array(got));
        assert!(agrees("SMEMBERS k", "b a") && !agrees("SMEMBERS k", "a c"));
        assert!(agrees("LRANGE k 0 -1", "a b") && !agrees("LRANGE k 0 -1", "b a"));
        assert!(agrees("SRANDMEMBER k 2", "c d") && !agrees("SRANDMEMBER k 2", "a"));
    }

    #[test]
    fn a_random_pop_removes_what_the_node_has_drawn() {
        assert_eq!(same_effect(&request::parse("SPOP k 2"), &array("x y")), Some(request::parse("SREM k x y")));
        assert_eq!(same_effect(&request::parse("LPOP k 2"), &array("x y")), None);
    }
}
