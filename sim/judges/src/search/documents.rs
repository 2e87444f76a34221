//! Documents, and what is left of them at a time.

use std::collections::BTreeMap;

/// The type of a document's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// A hash.
    Hash,
    /// A JSON document.
    Json,
}

/// The fields of a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    /// A tag, which may be missing.
    pub colour: Option<String>,
    /// Words with spaces between them.
    pub text: String,
    /// A number that no other document has. It is also the length of the document's vector.
    pub weight: u64,
    /// A number that no index has.
    pub note: u64,
}

/// What expires, with its time in Unix milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expiry {
    /// The whole document.
    Key(i64),
    /// One field of a hash.
    Colour(i64),
}

/// A hash or a JSON document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    /// Which of the two it is.
    pub format: Format,
    /// Its fields.
    pub content: Content,
    /// `None` if all of it stays.
    pub expiry: Option<Expiry>,
}

/// One state of a shelf: its documents by their keys.
pub type Shelf = BTreeMap<String, Document>;

/// The bounds of the nodes' wall clocks, in Unix milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clocks {
    /// No node's clock showed less during the request.
    pub earliest_ms: i64,
    /// No node's clock has ever shown more until the reply.
    pub latest_ms: i64,
}

impl Document {
    /// The contents that a search may find. `None` stands for a document that is gone.
    pub(super) fn remains(&self, clocks: Clocks) -> Vec<Option<Content>> {
        let whole = Some(self.content.clone());
        let (at_ms, expired) = match self.expiry {
            None => return vec![whole],
            Some(Expiry::Key(at_ms)) => (at_ms, None),
            Some(Expiry::Colour(at_ms)) => (at_ms, Some(Content { colour: None, ..self.content.clone() })),
        };
        if clocks.latest_ms < at_ms {
            vec![whole]
        } else if clocks.earliest_ms > at_ms {
            vec![expired]
        } else {
            vec![whole, expired]
        }
    }
}
