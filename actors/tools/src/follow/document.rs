//! Compares JSON documents by their meaning. Older versions of Redis reorder members, and may change the last digit of a float.

use super::sample::WHOLE_BYTES_MAX;
use crate::remote::RemoteServer;
use anyhow::Result;
use serde_json::Value as Json;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::json::shortened_forms;

/// The relative error of a float that has been read from text a few times.
const FLOAT_TOLERANCE: f64 = 1e-14;

/// The type of a document's root, and the contents of a small one.
#[derive(Debug)]
pub struct DocumentSample {
    root_type: Value,
    /// Each server counts memory in its own way, so one side may have the contents while the other has none.
    contents: Option<Json>,
}

impl DocumentSample {
    pub async fn read(server: &mut RemoteServer, key: &[u8]) -> Result<Self> {
        let root_type = server.exchange(&[&b"JSON.TYPE"[..], key]).await?;
        let bytes = server.exchange(&[&b"JSON.DEBUG"[..], b"MEMORY", key]).await?;
        if matches!(bytes, Value::Integer(bytes) if bytes > WHOLE_BYTES_MAX) {
            return Ok(Self { root_type, contents: None });
        }
        let text = server.exchange(&[&b"JSON.GET"[..], key]).await?;
        let contents = if let Value::Bulk(text) = text { serde_json::from_slice(&text).ok() } else { None };
        Ok(Self { root_type, contents })
    }
}

impl PartialEq for DocumentSample {
    fn eq(&self, other: &Self) -> bool {
        let both = self.contents.as_ref().zip(other.contents.as_ref());
        self.root_type == other.root_type && both.is_none_or(|(left, right)| is_alike(left, right))
    }
}

fn is_alike(left: &Json, right: &Json) -> bool {
    match (left, right) {
        (Json::Array(left), Json::Array(right)) => {
            are_alike(left, right) || is_printed_as(left, right) || is_printed_as(right, left)
        }
        (Json::Object(left), Json::Object(right)) => {
            let is_shared = |(name, left): (&String, &Json)| right.get(name).is_some_and(|right| is_alike(left, right));
            left.len() == right.len() && left.iter().all(is_shared)
        }
        _ if left.is_f64() && right.is_f64() => {
            let floats = left.as_f64().zip(right.as_f64());
            floats.is_some_and(|(left, right)| (left - right).abs() <= left.abs() * FLOAT_TOLERANCE)
        }
        _ => left == right,
    }
}

fn are_alike(left: &[Json], right: &[Json]) -> bool {
    left.len() == right.len() && left.iter().zip(right).all(|(left, right)| is_alike(left, right))
}

fn is_printed_as(held: &[Json], printed: &[Json]) -> bool {
    let floats: Option<Vec<_>> = held.iter().map(|item| item.as_f64().filter(|_| item.is_f64())).collect();
    let Some(floats) = floats else { return false };
    shortened_forms(&floats).any(|form| are_alike(&Vec::from_iter(form.into_iter().map(Json::from)), printed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_order_of_members_and_a_last_digit_may_differ() {
        let alike = |left, right| is_alike(&serde_json::from_str(left).unwrap(), &serde_json::from_str(right).unwrap());
        assert!(alike(r#"{"a":[96225629.44110137],"b":1}"#, r#"{"b":1,"a":[96225629.44110136]}"#));
        assert!(alike("[508.3]", "[508.25]"));
        assert!(!alike("[508.3,0.1]", "[508.25,0.1]"));
        assert!(!alike("[2049.0]", "[2048.0]"));
        for (left, right) in
            [("[1,2]", "[2,1]"), ("[1]", "[1,1]"), ("1", "1.0"), ("0.5", "0.5001"), ("{}", r#"{"a":1}"#)]
        {
            assert!(!alike(left, right), "{left} and {right}");
        }
    }
}
