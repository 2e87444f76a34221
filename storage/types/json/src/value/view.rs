//! Borrowed views of values. A reader does not see whether a value is packed.

use super::large::Large;
use super::packed::{Packed, PackedItems};
use super::tree::{Content, Tree};
use crate::number::Number;
use triomphe::Arc;

/// A value inside a document.
#[derive(Clone, Copy, Debug)]
pub enum Value<'a> {
    /// `null`.
    Null,
    /// `true` or `false`.
    Boolean(bool),
    /// A number.
    Number(Number),
    /// Valid UTF-8, without escapes.
    String(&'a [u8]),
    /// Its items have empty names.
    Array(Container<'a>),
    /// Its items are in the order in which they were added.
    Object(Container<'a>),
}

impl<'a> Value<'a> {
    /// The name that JSON.TYPE answers.
    #[must_use]
    pub fn type_name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean(_) => "boolean",
            Self::Number(Number::Float(_)) => "number",
            Self::Number(_) => "integer",
            Self::String(_) => "string",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        }
    }

    /// The items of an array or an object.
    #[must_use]
    pub fn container(self) -> Option<Container<'a>> {
        self.array().or(self.object())
    }

    /// The elements, if it is an array.
    #[must_use]
    pub fn array(self) -> Option<Container<'a>> {
        if let Self::Array(array) = self { Some(array) } else { None }
    }

    /// The members, if it is an object.
    #[must_use]
    pub fn object(self) -> Option<Container<'a>> {
        if let Self::Object(object) = self { Some(object) } else { None }
    }

    /// The bytes, if it is a string.
    #[must_use]
    pub fn string(self) -> Option<&'a [u8]> {
        if let Self::String(string) = self { Some(string) } else { None }
    }

    /// The number, if it is one.
    #[must_use]
    pub fn number(self) -> Option<Number> {
        if let Self::Number(number) = self { Some(number) } else { None }
    }

    /// About its length in packed form, by which sizes and work are limited. O(1).
    pub(crate) fn weight(self) -> usize {
        match self {
            Self::Null | Self::Boolean(_) | Self::Number(_) => 1,
            Self::String(string) => 1 + string.len(),
            Self::Array(container) | Self::Object(container) => container.weight(),
        }
    }

    /// How many arrays and objects lie around one another in it.
    pub(crate) fn depth(self) -> usize {
        self.container().map_or(0, |container| 1 + container.values().map(Self::depth).max().unwrap_or(0))
    }

    /// The value at a location that exists.
    pub(crate) fn at(self, location: &[usize]) -> Self {
        let step = |value: Self, position: &usize| value.container()?.get(*position);
        location.iter().try_fold(self, step).expect("a location stays valid until it is changed")
    }

    /// Compares all of two values. The order of members does not matter.
    pub(crate) fn equals(self, other: Value<'_>, same_number: fn(Number, Number) -> bool) -> bool {
        match (self, other) {
            (Self::Null, Value::Null) => true,
            (Self::Boolean(left), Value::Boolean(right)) => left == right,
            (Self::Number(left), Value::Number(right)) => same_number(left, right),
            (Self::String(left), Value::String(right)) => left == right,
            (Self::Array(left), Value::Array(right)) if left.len() == right.len() => {
                left.values().zip(right.values()).all(|(left, right)| left.equals(right, same_number))
            }
            (Self::Object(left), Value::Object(right)) if left.len() == right.len() => {
                left.items().zip(right.items()).all(|((name, member), (name_beside, beside))| {
                    let other =
                        if name == name_beside { Some(beside) } else { right.find(name).map(|(_, other)| other) };
                    other.is_some_and(|other| member.equals(other, same_number))
                })
            }
            _ => false,
        }
    }
}

/// The items of an array or an object.
#[derive(Clone, Copy, Debug)]
pub enum Container<'a> {
    #[doc(hidden)]
    Packed(Packed<'a>),
    #[doc(hidden)]
    Large(&'a Arc<Large>),
}

impl<'a> Container<'a> {
    /// The number of items.
    #[must_use]
    pub fn len(self) -> usize {
        match self {
            Self::Packed(packed) => packed.count(),
            Self::Large(large) => large.items().totals().items,
        }
    }

    /// Whether it has no items.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// The names and values, in order.
    #[must_use]
    pub fn items(self) -> Items<'a> {
        self.items_from(0)
    }

    /// The values, in order.
    pub fn values(self) -> impl Iterator<Item = Value<'a>> {
        self.items().map(|(_, value)| value)
    }

    /// The value at a position.
    #[must_use]
    pub fn get(self, position: usize) -> Option<Value<'a>> {
        self.items_from(position).next().map(|(_, value)| value)
    }

    pub(crate) fn items_from(self, position: usize) -> Items<'a> {
        match self {
            Self::Packed(packed) => Items { run: packed.items_from(position.min(packed.count())), rest: None },
            Self::Large(large) => Items::of_tree(large.items(), position),
        }
    }

    /// The position and the value of an object's member.
    pub(crate) fn find(self, name: &[u8]) -> Option<(usize, Value<'a>)> {
        match self {
            Self::Packed(packed) => packed.find(name),
            Self::Large(large) => large.find(name),
        }
    }

    fn weight(self) -> usize {
        match self {
            Self::Packed(packed) => packed.0.len(),
            Self::Large(large) => large.items().totals().weight,
        }
    }
}

/// An iterator over names and values.
#[derive(Clone, Debug)]
pub struct Items<'a> {
    run: PackedItems<'a>,
    /// The tree, and the position in it of the item after `run`.
    rest: Option<(&'a Tree, usize)>,
}

impl<'a> Items<'a> {
    pub(super) fn of_tree(tree: &'a Tree, position: usize) -> Self {
        Self { run: PackedItems::NONE, rest: Some((tree, position)) }
    }

    fn enter_next_part(&mut self) -> Option<(&'a [u8], Value<'a>)> {
        let (tree, position) = self.rest.as_mut()?;
        let (part, offset) = tree.part_at(*position)?;
        *position += part.count - offset;
        match &part.content {
            Content::Single { name, node } => Some((name, node.value())),
            Content::Run(run) => {
                self.run = Packed(run).items_from(offset);
                self.run.next()
            }
        }
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = (&'a [u8], Value<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.run.next().or_else(|| self.enter_next_part())
    }
}
