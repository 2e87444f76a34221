//! A vector set: its elements, their order by name, and the changes that keep both in step with the graph.

use crate::codes::{CodeTarget, Codes, OwnedCode, Quantization};
use crate::contents::{Contents, Element};
use crate::graph::{Graph, NodeId};
use crate::projection::Projection;
use crate::rows::shared_bytes;
use simurgh_extension::size_class;
use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};
use std::sync;
use triomphe::Arc;

/// The values that `M` may have.
pub const M_RANGE: RangeInclusive<usize> = 4..=4096;
/// The most elements of a set. Nodes have 32 bits.
pub const ELEMENTS_MAX: usize = 1 << 31;
/// The memory of one node of the tree of names, and the entries that it has on average with its share of the inner nodes.
const NAME_NODE_BYTES: usize = 256;
const NAME_NODE_ENTRIES: usize = 6;

/// What the first element decides for all of a set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The components of a stored vector.
    pub dimension: usize,
    /// With `REDUCE`: the components of a vector as it is given.
    pub projected_from: Option<usize>,
    /// The precision of stored vectors.
    pub quantization: Quantization,
    /// The links of a node in an upper layer of the graph.
    pub m: usize,
}

/// Named vectors, each with optional attributes.
#[derive(Debug)]
pub struct VectorSet {
    pub(crate) contents: sync::Arc<Contents>,
    by_name: BTreeMap<Arc<[u8]>, NodeId>,
    /// The elements that have attributes.
    pub(crate) attributed: usize,
    pub(crate) attribute_bytes: usize,
    pub(crate) name_bytes: usize,
}

impl VectorSet {
    /// Makes an empty set.
    #[must_use]
    pub fn new(shape: Shape) -> Self {
        let projection = shape.projected_from.map(|inputs| Projection::hadamard(inputs, shape.dimension));
        Self::of_parts(Codes::new(shape.quantization, shape.dimension), Graph::new(shape.m), projection)
    }

    pub(crate) fn of_parts(codes: Codes, graph: Graph, projection: Option<Projection>) -> Self {
        let contents = sync::Arc::new(Contents::new(codes, graph, projection));
        Self { contents, by_name: BTreeMap::new(), attributed: 0, attribute_bytes: 0, name_bytes: 0 }
    }

    /// A view keeps the version that it has.
    pub(crate) fn contents_mut(&mut self) -> &mut Contents {
        sync::Arc::make_mut(&mut self.contents)
    }

    /// What it was made with.
    #[must_use]
    pub fn shape(&self) -> Shape {
        Shape {
            dimension: self.contents.codes.dimension,
            projected_from: self.contents.projection.as_ref().map(|projection| projection.inputs),
            quantization: self.contents.codes.quantization,
            m: self.contents.graph.links().m(),
        }
    }

    /// The number of elements.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    /// Whether there is no element.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Adds an element, or gives it another vector and keeps its attributes. Returns whether it is new.
    ///
    /// `vector` has the stored dimension. Its links are chosen among `width` near elements.
    pub fn add(&mut self, name: &[u8], vector: &[f32], width: usize) -> bool {
        let code = self.contents.codes.encode(vector);
        let Some(node) = self.node_of(name) else {
            self.link(name, &code, width);
            return true;
        };
        if self.contents.codes.get(node).has_direction_of(code.code()) {
            self.contents_mut().codes.set(node, code.code());
            return false;
        }
        let attributes = self.contents.element(node).attributes.clone();
        self.remove(name);
        let node = self.link(name, &code, width);
        self.put_attributes(node, attributes);
        false
    }

    fn link(&mut self, name: &[u8], code: &OwnedCode, width: usize) -> NodeId {
        self.push_name(name);
        let Contents { codes, graph, .. } = self.contents_mut();
        codes.push(code.code());
        graph.insert(codes, &CodeTarget { codes, code: code.code() }, graph.level_for(name), width)
    }

    /// Names the next node. The name must be new.
    pub(crate) fn push_name(&mut self, name: &[u8]) -> NodeId {
        let (name, node) = (Arc::<[u8]>::from(name), self.contents.elements.len());
        self.name_bytes += shared_bytes(&name);
        self.by_name.insert(name.clone(), node);
        self.contents_mut().elements.push(&[Element { name: Some(name), attributes: None }]);
        node
    }

    /// Removes an element. Returns whether it existed.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        let Some(node) = self.by_name.remove(name) else { return false };
        self.name_bytes -= shared_bytes(name);
        self.put_attributes(node, None);
        let Contents { codes, graph, elements, .. } = self.contents_mut();
        graph.remove(codes, node);
        codes.swap_remove(node);
        elements.swap_remove(node);
        if node < self.contents.elements.len() {
            *self.by_name.get_mut(self.contents.element(node).name()).expect("every node has its name") = node;
        }
        true
    }

    /// Replaces the attributes of an element, or removes them if they are empty. Returns whether the element exists.
    pub fn set_attributes(&mut self, name: &[u8], attributes: &[u8]) -> bool {
        let Some(node) = self.node_of(name) else { return false };
        self.set_attributes_of(node, attributes);
        true
    }

    pub(crate) fn set_attributes_of(&mut self, node: NodeId, attributes: &[u8]) {
        self.put_attributes(node, (!attributes.is_empty()).then(|| attributes.into()));
    }

    fn put_attributes(&mut self, node: NodeId, attributes: Option<Arc<[u8]>>) {
        if let Some(new) = &attributes {
            self.attributed += 1;
            self.attribute_bytes += shared_bytes(new);
        }
        if let Some(old) = std::mem::replace(&mut self.contents_mut().elements.item_mut(node).attributes, attributes) {
            self.attributed -= 1;
            self.attribute_bytes -= shared_bytes(&old);
        }
    }

    pub(crate) fn node_of(&self, name: &[u8]) -> Option<NodeId> {
        self.by_name.get(name).copied()
    }

    /// The names from `start` on, in the order of their bytes.
    pub(crate) fn names_from(&self, start: Bound<&[u8]>) -> impl Iterator<Item = &[u8]> {
        self.by_name.range::<[u8], _>((start, Bound::Unbounded)).map(|(name, _)| &**name)
    }

    pub(crate) fn memory(&self) -> usize {
        let names = self.name_bytes + self.len().div_ceil(NAME_NODE_ENTRIES) * NAME_NODE_BYTES;
        size_class(size_of::<Self>()) + self.contents.bytes() + names + self.attribute_bytes
    }

    /// Makes a copy that shares no memory, and so counts towards `maxmemory` by itself.
    pub(crate) fn deep_copy(&self) -> Self {
        let projection = self.contents.projection.as_ref().map(Projection::duplicate);
        let mut copy = Self::of_parts(self.contents.codes.duplicate(), self.contents.graph.duplicate(), projection);
        for node in 0..self.contents.elements.len() {
            let element = self.contents.element(node);
            copy.push_name(element.name());
            copy.set_attributes_of(node, element.attributes().unwrap_or_default());
        }
        copy
    }
}
