//! The query language, in dialects 1 to 4. Dialects 3 and 4 read as 2 does.

mod attributes;
mod chinese;
mod expand;
mod explain;
mod lexer;
mod parser;
mod predicates;
mod vector;

pub(crate) use expand::{Expander, Expansions};
pub(crate) use predicates::{NumberRange, parse_bound};
pub(crate) use vector::{Nearest, Policy, VectorQuery};

use crate::error::{Result, refusal, refuse, shown};
use crate::geo::Circle;
use crate::schema::{ALL_TEXT, Definition, TextMask};
use crate::text::{Language, Pattern};
use simurgh_shapes::{Relation, Shape};
use std::collections::BTreeMap;

/// The most terms and other conditions of one query, after its expansion.
const NODES_MAX: usize = 100_000;
const YIELDED_MAX: usize = 64;

/// A condition, and perhaps a search for the nearest vectors among the documents that meet it.
#[derive(Debug)]
pub(crate) struct Query {
    pub root: Node,
    pub nearest: Option<Nearest>,
}

#[derive(Debug)]
pub(crate) struct Node {
    pub kind: NodeKind,
    /// The text fields that it is limited to.
    pub fields: TextMask,
    pub weight: f64,
    pub slop: Option<u32>,
    pub in_order: Option<bool>,
    pub is_phonetic: Option<bool>,
}

#[derive(Debug)]
pub(crate) enum NodeKind {
    Nothing,
    Everything,
    Term(Vec<u8>, Origin),
    Pattern(Pattern),
    /// The name of a group, and its members. They count as one term.
    Synonyms(Vec<u8>, Vec<Vec<u8>>),
    /// Terms that follow one another directly.
    Phrase(Vec<Node>),
    And(Vec<Node>),
    Or(Vec<Node>),
    Not(Box<Node>),
    Optional(Box<Node>),
    /// Terms and patterns, of which one must be a tag of the field.
    Tags(FieldName, Vec<Node>),
    Numbers(FieldName, NumberRange),
    Circle(FieldName, Circle),
    Shape(FieldName, Box<ShapeQuery>),
    /// Vectors within a radius.
    Near(Box<VectorQuery>, f64),
    Missing(FieldName),
    Keys(Vec<Vec<u8>>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// It may get stems and synonyms.
    Word,
    /// It is searched as it is.
    Verbatim,
    /// It stands for a word of the query.
    Expansion,
}

/// A field as a query names it. In dialect 1, a condition on an unknown field or one of another type matches nothing.
#[derive(Debug)]
pub(crate) struct FieldName {
    pub text: Vec<u8>,
    /// Its position in the schema, if it is of the right type.
    pub position: Option<usize>,
}

pub(crate) enum Misfit {
    Unknown,
    OtherType,
}

#[derive(Debug)]
pub(crate) struct ShapeQuery {
    pub relation: Relation,
    pub shape: Shape,
    pub shown: String,
}

impl Node {
    pub fn new(kind: NodeKind) -> Self {
        Self { kind, fields: ALL_TEXT, weight: 1.0, slop: None, in_order: None, is_phonetic: None }
    }

    fn has_attributes(&self) -> bool {
        self.weight != 1.0 || self.slop.is_some() || self.in_order.is_some() || self.is_phonetic.is_some()
    }

    /// The nodes below it that are conditions of their own.
    pub fn children(&self) -> &[Self] {
        match &self.kind {
            NodeKind::Phrase(children) | NodeKind::And(children) | NodeKind::Or(children) => children,
            NodeKind::Not(child) | NodeKind::Optional(child) => std::slice::from_ref(child),
            NodeKind::Nothing
            | NodeKind::Everything
            | NodeKind::Term(..)
            | NodeKind::Pattern(_)
            | NodeKind::Synonyms(..)
            | NodeKind::Tags(..)
            | NodeKind::Numbers(..)
            | NodeKind::Circle(..)
            | NodeKind::Shape(..)
            | NodeKind::Near(..)
            | NodeKind::Missing(_)
            | NodeKind::Keys(_) => &[],
        }
    }

    /// Visits it and the nodes below it, except the negated ones.
    pub fn visit_positive<'a>(&'a self, visit: &mut dyn FnMut(&'a Self)) {
        if !matches!(self.kind, NodeKind::Not(_)) {
            visit(self);
            self.children().iter().for_each(|child| child.visit_positive(visit));
        }
    }

    /// Adds a condition, as INKEYS and FILTER do.
    pub fn restrict(&mut self, condition: Self) {
        if !matches!(self.kind, NodeKind::And(_)) || self.has_attributes() {
            let inner = std::mem::replace(self, Self::new(NodeKind::Nothing));
            self.kind = NodeKind::And(vec![inner]);
        }
        if let NodeKind::And(children) = &mut self.kind {
            children.insert(0, condition);
        }
    }
}

/// The values of PARAMS.
pub(crate) type Parameters<'a> = BTreeMap<&'a [u8], &'a [u8]>;

/// What decides the meaning of a query's text.
#[derive(Clone, Copy)]
pub(crate) struct Syntax<'a> {
    pub definition: &'a Definition,
    pub dialect: u8,
    pub parameters: &'a Parameters<'a>,
    pub language: Language,
    /// INFIELDS.
    pub fields: TextMask,
    pub keeps_stop_words: bool,
}

impl<'a> Syntax<'a> {
    pub fn parameter(&self, name: &[u8]) -> Result<&'a [u8]> {
        self.parameters.get(name).copied().ok_or_else(|| refusal!("No such parameter `{}`", shown(name)))
    }

    /// Why a condition that needs the type `kind` cannot have this field. Dialect 1 takes any field.
    pub fn misfit(&self, name: &[u8], kind: &str) -> Option<Misfit> {
        match self.definition.field(name) {
            _ if self.dialect == 1 => None,
            Some((_, field)) => (field.kind.name() != kind).then_some(Misfit::OtherType),
            None => Some(Misfit::Unknown),
        }
    }

    /// `kind` is the name of the type that the condition needs.
    pub fn field(&self, name: &[u8], kind: &str) -> FieldName {
        let field = self.definition.field(name).filter(|(_, field)| field.is_indexed && field.kind.name() == kind);
        FieldName { text: name.to_vec(), position: field.map(|(position, _)| position) }
    }
}

impl Query {
    pub fn parse(text: &[u8], syntax: Syntax<'_>) -> Result<Self> {
        let query = parser::Parser::new(text, syntax).whole_query()?;
        let names: Vec<_> = query.yielded().into_iter().filter_map(|(query, _)| query.yielded_as.as_ref()).collect();
        if names.len() > YIELDED_MAX {
            refuse!("A query yields at most {YIELDED_MAX} distances");
        }
        if let Some(repeated) = (0..names.len()).find(|position| names[..*position].contains(&names[*position])) {
            refuse!("Property `{}` specified more than once", shown(names[repeated]));
        }
        Ok(query)
    }

    /// The searches for vectors whose distances become fields of the hits, each with its radius.
    pub fn yielded(&self) -> Vec<(&VectorQuery, Option<f64>)> {
        let mut yielded: Vec<_> = self.nearest.iter().map(|nearest| (&nearest.query, None)).collect();
        self.root.visit_positive(&mut |node| {
            if let NodeKind::Near(query, radius) = &node.kind {
                yielded.push((query, Some(*radius)));
            }
        });
        yielded.retain(|(query, _)| query.yielded_as.is_some());
        yielded
    }
}
