//! The results of expressions.

use crate::number::Number;
use crate::value::{Node, Value};

/// One value: of the document or the path, or one that a function has made.
#[derive(Clone)]
pub(crate) enum Term<'a> {
    Found(Value<'a>),
    Made(Node),
}

impl Term<'_> {
    pub fn value(&self) -> Value<'_> {
        match self {
            Self::Found(value) => *value,
            Self::Made(node) => node.value(),
        }
    }
}

pub(super) enum Terms<'a> {
    /// A singular query has no match, or an operation has no result.
    Nothing,
    One(Term<'a>),
    /// The matches of a query that may have several, or a list that a function has made.
    List(Vec<Term<'a>>),
}

impl<'a> Terms<'a> {
    pub fn found(value: Option<Value<'a>>) -> Self {
        value.map_or(Self::Nothing, |value| Self::One(Term::Found(value)))
    }

    pub fn number(number: Option<Number>) -> Self {
        Self::found(number.map(Value::Number))
    }

    pub fn count(count: Option<usize>) -> Self {
        Self::number(count.map(|count| Number::Integer(count as i64)))
    }

    pub fn as_slice(&self) -> &[Term<'a>] {
        match self {
            Self::Nothing => &[],
            Self::One(term) => std::slice::from_ref(term),
            Self::List(terms) => terms,
        }
    }

    pub fn values(&self) -> impl Iterator<Item = Value<'_>> {
        self.as_slice().iter().map(Term::value)
    }

    /// The value, if there is exactly one.
    pub fn only(&self) -> Option<Value<'_>> {
        if let [term] = self.as_slice() { Some(term.value()) } else { None }
    }

    pub fn into_list(self) -> Vec<Term<'a>> {
        if let Self::List(terms) = self { terms } else { self.as_slice().to_vec() }
    }

    /// The number of [`Terms::elements`].
    pub fn element_count(&self) -> Option<usize> {
        if let Self::List(terms) = self { Some(terms.len()) } else { Some(self.only()?.array()?.len()) }
    }

    /// The elements of an array, or the terms of a list.
    pub fn elements(&self) -> Option<Vec<Term<'a>>> {
        match self {
            Self::Nothing => None,
            Self::One(Term::Found(value)) => Some(value.array()?.values().map(Term::Found).collect()),
            Self::One(Term::Made(node)) => Some(node.value().array()?.values().map(Node::of).map(Term::Made).collect()),
            Self::List(terms) => Some(terms.clone()),
        }
    }
}
