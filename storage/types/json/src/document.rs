//! A document as the value of a key.

use crate::error::JsonError;
use crate::path::{Path, Work};
use crate::stored::{FrozenJson, JSON};
use crate::text;
use crate::value::{Node, Value};
use simurgh_extension::{Extension, ExtensionType, Frozen, Unpacker, size_class};
use simurgh_protocol::Args;
use simurgh_protocol::command::DataCommand;

/// A JSON document. A clone takes no time, and later changes of the original leave it alone.
#[derive(Clone, Debug)]
pub struct Json {
    pub(crate) root: Node,
}

impl Json {
    /// Reads JSON text.
    pub fn parse(text: &[u8]) -> Result<Self, JsonError> {
        text::parse(text).map(|root| Self { root })
    }

    /// The outermost value.
    #[must_use]
    pub fn root(&self) -> Value<'_> {
        self.root.value()
    }

    /// The values that a path matches. An index reads its fields so, from a clone and with no shard held.
    ///
    /// ```
    /// # use simurgh_json::{Json, Path};
    /// let document = Json::parse(br#"{"tags": ["red", "round"], "vector": [0.5, 2]}"#)?;
    /// let (tags, vector) = (Path::parse(b"$.tags[*]")?, Path::parse(b"$.vector")?);
    /// assert_eq!(document.select(&tags)?[1].string(), Some(&b"round"[..]));
    ///
    /// let elements = document.select(&vector)?[0].array().unwrap().values();
    /// let floats: Option<Vec<f64>> = elements.map(|element| Some(element.number()?.to_f64())).collect();
    /// assert_eq!(floats, Some(vec![0.5, 2.0]));
    /// # Ok::<(), simurgh_json::JsonError>(())
    /// ```
    pub fn select<'a>(&'a self, path: &'a Path) -> Result<Vec<Value<'a>>, JsonError> {
        path.select(self.root(), &mut Work::for_document(self.root()))
    }
}

impl Extension for Json {
    fn extension_type(&self) -> &'static ExtensionType {
        &JSON
    }

    fn bytes(&self) -> usize {
        size_class(size_of::<Self>()) + self.root.bytes()
    }

    fn free_effort(&self) -> usize {
        self.root.allocations()
    }

    fn request_steps(&self, command: DataCommand, args: &Args<'_>) -> usize {
        crate::effort::steps(self, command, args)
    }

    fn packed(&self) -> Option<(&[u8], Unpacker)> {
        let Node::Packed(bytes) = &self.root else { return None };
        Some((bytes, |bytes| Box::new(Self { root: Node::Packed(bytes.into()) })))
    }

    fn duplicate(&self) -> Box<dyn Extension> {
        Box::new(self.clone())
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        Box::new(FrozenJson::new(self.clone()))
    }
}
