//! What an index holds for one field.

use super::dictionary::Dictionary;
use super::document::codes_in;
use super::extract::Parsed;
use super::figures::Failures;
use crate::collections::{Doc, Tree, varint};
use crate::schema::{Field, FieldKind};
use simurgh_extension::size_class;
use simurgh_shapes::Shape;
use simurgh_vectors::field::FieldIndex;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(super) struct FieldData {
    pub values: Values,
    pub missing: Tree<Doc, ()>,
    pub failures: Failures,
}

#[derive(Clone, Debug)]
pub(crate) enum Values {
    /// Text is in the index's dictionary, and NOINDEX needs only the record.
    Elsewhere,
    Tags(Dictionary),
    Codes(Tree<Coded, ()>),
    Vectors(FieldIndex),
    /// With the bytes that the shapes have allocated.
    Shapes(Tree<Doc, Arc<[Shape]>>, usize),
}

/// A number or a point of a document. Packing saves a quarter of the tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C, packed(4))]
pub(crate) struct Coded {
    pub code: u64,
    pub doc: Doc,
}

impl FieldData {
    pub fn new(field: &Field) -> Self {
        let values = match field.kind {
            _ if !field.is_indexed => Values::Elsewhere,
            FieldKind::Text(_) => Values::Elsewhere,
            FieldKind::Tag { .. } => Values::Tags(Dictionary::new(field.has_suffixes)),
            FieldKind::Numeric | FieldKind::Geo => Values::Codes(Tree::default()),
            FieldKind::Vector(schema) => Values::Vectors(schema.empty_index()),
            FieldKind::Shape(_) => Values::Shapes(Tree::default(), 0),
        };
        Self { values, missing: Tree::default(), failures: Failures::default() }
    }

    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.missing.bytes() + self.values.bytes()
    }

    pub fn needs_linking(&self) -> bool {
        self.values.vectors().is_some_and(FieldIndex::needs_linking)
    }
}

impl Values {
    pub fn bytes(&self) -> usize {
        match self {
            Self::Elsewhere => 0,
            Self::Tags(dictionary) => dictionary.bytes(),
            Self::Codes(tree) => tree.bytes(),
            Self::Vectors(vectors) => vectors.bytes(),
            Self::Shapes(tree, bytes) => tree.bytes() + bytes,
        }
    }

    pub fn tags(&self) -> Option<&Dictionary> {
        if let Self::Tags(dictionary) = self { Some(dictionary) } else { None }
    }

    pub fn vectors(&self) -> Option<&FieldIndex> {
        if let Self::Vectors(vectors) = self { Some(vectors) } else { None }
    }

    pub(super) fn vectors_mut(&mut self) -> Option<&mut FieldIndex> {
        if let Self::Vectors(vectors) = self { Some(vectors) } else { None }
    }

    /// Gives a document new values, and returns its new section of the record. `old` is its section until now.
    pub(super) fn replace(&mut self, doc: Doc, old: &[u8], new: Parsed, level_seed: u64) -> Vec<u8> {
        let mut section = Vec::new();
        if let Parsed::Codes(codes) = &new {
            section.extend(codes.iter().flat_map(|code| code.to_le_bytes()));
        }
        match self {
            Self::Elsewhere => {}
            Self::Tags(dictionary) => {
                let tags = if let Parsed::Tags(tags) = new { tags } else { Vec::new() };
                varint::write_ascending(&mut section, replace_tags(dictionary, doc, old, &tags).into_iter());
            }
            Self::Codes(tree) if section != old => {
                codes_in(old).for_each(|code| _ = tree.remove(&Coded { code, doc }));
                codes_in(&section).for_each(|code| _ = tree.insert(Coded { code, doc }, ()));
            }
            Self::Codes(_) => {}
            Self::Vectors(index) => {
                index.insert(doc, if let Parsed::Vectors(vectors) = &new { vectors } else { &[] }, level_seed)
            }
            Self::Shapes(tree, bytes) => {
                *bytes -= tree.remove(&doc).map_or(0, |shapes| shape_bytes(&shapes));
                if let Parsed::Shapes(shapes, hash) = new
                    && !shapes.is_empty()
                {
                    *bytes += shape_bytes(&shapes);
                    tree.insert(doc, shapes.into());
                    section.extend(hash.to_le_bytes());
                }
            }
        }
        section
    }
}

/// Returns the ascending numbers of the tags. A tag that the document keeps is left alone.
fn replace_tags(dictionary: &mut Dictionary, doc: Doc, old: &[u8], tags: &[Vec<u8>]) -> Vec<u32> {
    let old: Vec<u32> = varint::read_ascending(old).collect();
    let mut scratch = Vec::new();
    let mut numbers: Vec<u32> = tags.iter().map(|tag| dictionary.put(tag, (doc, &old), &[], &mut scratch).0).collect();
    numbers.sort_unstable();
    dictionary.remove_all((doc, &old), &numbers, &mut scratch);
    numbers
}

pub(super) fn shape_bytes(shapes: &[Shape]) -> usize {
    size_class(2 * size_of::<usize>() + shapes.iter().map(Shape::bytes).sum::<usize>())
}
