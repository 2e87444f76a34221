//! Compares JSON documents by their values and the order of their members. Servers spell numbers and strings differently.

use super::sample::{WHOLE_BYTES_MAX, read_one};
use crate::remote::RemoteServer;
use anyhow::Result;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::json::{Container, Json, Number, Value as Part, shortened_forms};

/// The type of a document's root, and the contents of a small one.
#[derive(Debug)]
pub struct DocumentSample {
    root_type: Value,
    /// Each server counts memory in its own way, so one side may have the contents while the other has none.
    contents: Option<Json>,
}

impl DocumentSample {
    pub async fn read(server: &mut RemoteServer, key: &[u8]) -> Result<Self> {
        let root_type = read_one(server, vec![b"JSON.TYPE", key]).await?;
        let bytes = server.exchange(&[&b"JSON.DEBUG"[..], b"MEMORY", key]).await?;
        if matches!(bytes, Value::Integer(bytes) if bytes > WHOLE_BYTES_MAX) {
            return Ok(Self { root_type, contents: None });
        }
        let text = read_one(server, vec![b"JSON.GET", key]).await?;
        let contents = if let Value::Bulk(text) = text { Json::parse(&text).ok() } else { None };
        Ok(Self { root_type, contents })
    }
}

impl PartialEq for DocumentSample {
    fn eq(&self, other: &Self) -> bool {
        let both = self.contents.as_ref().zip(other.contents.as_ref());
        self.root_type == other.root_type && both.is_none_or(|(left, right)| is_alike(left.root(), right.root()))
    }
}

fn is_alike(left: Part<'_>, right: Part<'_>) -> bool {
    match (left, right) {
        (Part::Array(left), Part::Array(right)) => {
            are_alike(left, right) || is_printed_as(left, right) || is_printed_as(right, left)
        }
        (Part::Object(left), Part::Object(right)) => are_alike(left, right),
        (Part::Number(left), Part::Number(right)) => left == right,
        (Part::String(left), Part::String(right)) => left == right,
        (Part::Boolean(left), Part::Boolean(right)) => left == right,
        _ => matches!((left, right), (Part::Null, Part::Null)),
    }
}

fn are_alike(left: Container<'_>, right: Container<'_>) -> bool {
    let mut pairs = left.items().zip(right.items());
    left.len() == right.len() && pairs.all(|(left, right)| left.0 == right.0 && is_alike(left.1, right.1))
}

fn is_printed_as(held: Container<'_>, printed: Container<'_>) -> bool {
    let Some((held, printed)) = floats_of(held).zip(floats_of(printed)) else { return false };
    shortened_forms(&held).any(|form| form == printed)
}

fn floats_of(array: Container<'_>) -> Option<Vec<f64>> {
    array.values().map(|item| if let Part::Number(Number::Float(float)) = item { Some(float) } else { None }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn alike(left: &str, right: &str) -> bool {
        is_alike(Json::parse(left.as_bytes()).unwrap().root(), Json::parse(right.as_bytes()).unwrap().root())
    }

    #[test]
    fn only_the_spelling_may_differ() {
        assert!(alike(r#"{"a":[1.50,null],"\u00e9":true}"#, r#"{"a":[1.5,null],"é":true}"#));
        assert!(alike("[508.3]", "[508.25]"));
        for (left, right) in [
            ("[96225629.44110137]", "[96225629.44110136]"),
            (r#"{"a":1,"b":1}"#, r#"{"b":1,"a":1}"#),
            ("[508.3,0.1]", "[508.25,0.1]"),
            ("[2049.0]", "[2048.0]"),
            ("[1,2]", "[2,1]"),
            ("[1]", "[1,1]"),
            ("1", "1.0"),
            ("{}", r#"{"a":1}"#),
        ] {
            assert!(!alike(left, right), "{left} and {right}");
        }
    }
}
