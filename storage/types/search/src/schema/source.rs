//! Where in a key's value something is found.

use super::KeyKind;
use crate::content::{Content, HashField};
use crate::error::{Result, refusal, refuse, shown};
use simurgh_json::{Json, Path, Value};

/// The name of a hash's field, or a JSON path.
#[derive(Debug)]
pub(crate) struct Source {
    pub text: Vec<u8>,
    path: Option<Path>,
}

/// As in Redis, `$name` is short for `$.name`.
fn parse_path(text: &[u8]) -> Option<Path> {
    match text {
        [b'$', rest @ ..] if rest.first().is_some_and(u8::is_ascii_alphanumeric) => {
            Path::parse(&[b"$.", rest].concat()).ok()
        }
        _ => Path::parse(text).ok(),
    }
}

impl Source {
    /// For a schema, which must have valid paths.
    pub fn checked(text: &[u8], kind: KeyKind) -> Result<Self> {
        let path = if kind == KeyKind::Json { parse_path(text) } else { None };
        if kind == KeyKind::Json && path.is_none() {
            refuse!("Invalid JSONPath '{}'", shown(text));
        }
        Ok(Self { text: text.to_vec(), path })
    }

    /// For a query. In JSON, anything but a valid path that begins with `$` finds nothing.
    pub fn lenient(text: &[u8], kind: KeyKind) -> Self {
        let is_path = kind == KeyKind::Json && text.starts_with(b"$");
        Self { text: text.to_vec(), path: if is_path { parse_path(text) } else { None } }
    }

    /// Fails if the path takes too much work.
    pub fn select<'a>(&'a self, document: &'a Json) -> Result<Vec<Value<'a>>> {
        let found = self.path.as_ref().map_or(Ok(Vec::new()), |path| document.select(path));
        found.map_err(|_| refusal!("The path '{}' takes too much work on this document", shown(&self.text)))
    }

    /// A hash's field, or the text of a path's first match.
    pub fn first_text(&self, content: &Content) -> Result<Option<Vec<u8>>> {
        Ok(match content {
            Content::Hash(fields) => fields.get(&self.text).map(|HashField { value, .. }| value.to_vec()),
            Content::Json(document) => {
                let first = self.select(document)?.first().copied();
                first.map(|value| value.string().map_or_else(|| value.to_text(), <[u8]>::to_vec))
            }
        })
    }
}
