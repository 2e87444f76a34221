//! What a search reads of a vector set. The set shares it with its views, and makes another version before it changes.

use crate::codes::Codes;
use crate::graph::{Graph, NodeId};
use crate::projection::Projection;
use crate::rows::Rows;
use simurgh_extension::size_class;
use triomphe::Arc;

/// The name and the attributes of a node. Only an unused row has no name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Element {
    pub name: Option<Arc<[u8]>>,
    pub attributes: Option<Arc<[u8]>>,
}

impl Element {
    pub fn name(&self) -> &[u8] {
        self.name.as_deref().unwrap_or_default()
    }

    pub fn attributes(&self) -> Option<&[u8]> {
        self.attributes.as_deref()
    }
}

/// The elements of a set, by their nodes. A clone shares all pages.
#[derive(Clone, Debug)]
pub(crate) struct Contents {
    /// Its reference count is the number of versions.
    versions: Arc<()>,
    pub codes: Codes,
    pub graph: Graph,
    pub projection: Option<Projection>,
    pub elements: Rows<Element>,
}

impl Contents {
    pub fn new(codes: Codes, graph: Graph, projection: Option<Projection>) -> Self {
        Self { versions: Arc::new(()), codes, graph, projection, elements: Rows::new(1) }
    }

    pub fn element(&self, node: NodeId) -> &Element {
        self.elements.item(node)
    }

    /// Whether no other version keeps its pages alive.
    pub fn is_only_version(&self) -> bool {
        self.versions.is_unique()
    }

    /// The memory with this struct and its two reference counts, but without names and attributes.
    pub fn bytes(&self) -> usize {
        let own = size_class(size_of::<[usize; 2]>() + size_of::<Self>()) + size_class(size_of::<usize>());
        let projection = self.projection.as_ref().map_or(0, |projection| projection.rows.bytes());
        own + self.codes.bytes() + self.graph.bytes() + projection + self.elements.bytes()
    }
}
