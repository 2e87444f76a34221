//! Reads the segments and selectors of a path.

use super::syntax::{Expression, Filter, Query, Segment, Selector, Slice};
use crate::error::JsonError;

const PATH_BYTES_MAX: usize = 64 * 1024;
/// Of filters, parentheses, signs and calls around one another. It bounds the stack.
const NESTING_MAX: usize = 32;

#[derive(Clone)]
pub(super) struct Parser<'a> {
    pub text: &'a [u8],
    pub at: usize,
    pub nesting: usize,
    /// Whether `@` has a meaning.
    pub is_in_filter: bool,
}

impl<'a> Parser<'a> {
    pub fn new(text: &'a [u8]) -> Result<Self, JsonError> {
        if text.len() > PATH_BYTES_MAX {
            return Err(JsonError::PathTooLong);
        }
        std::str::from_utf8(text).map_err(|_| JsonError::NotUtf8)?;
        Ok(Self { text, at: 0, nesting: 0, is_in_filter: false })
    }

    pub fn whole_legacy_path(mut self) -> Result<Query, JsonError> {
        let first = match self.text {
            b"." => return Ok(Query::new(Vec::new())),
            [b'.', ..] => None,
            _ => Some(self.segment_after_dots(false)?),
        };
        let query = self.query(first)?;
        self.end(query)
    }

    pub fn whole_expression(mut self) -> Result<Expression, JsonError> {
        if self.text[0] == b'$' {
            // Almost every path is a plain query, which needs no search for operators.
            let mut plain = Self { at: 1, ..self };
            let query = plain.query(None)?;
            if plain.peek().is_none() {
                return Ok(Expression::FromRoot(query));
            }
        }
        let expression = self.sum()?;
        self.end(expression)
    }

    fn end<T>(mut self, parsed: T) -> Result<T, JsonError> {
        if self.peek().is_none() {
            Ok(parsed)
        } else {
            Err(self.expected("one of the following: ., [, the end of the path"))
        }
    }

    pub fn deepen(&mut self) -> Result<(), JsonError> {
        self.nesting += 1;
        if self.nesting > NESTING_MAX { Err(JsonError::PathTooDeep) } else { Ok(()) }
    }

    pub fn query(&mut self, first: Option<Segment>) -> Result<Query, JsonError> {
        let mut segments = Vec::from_iter(first);
        while matches!(self.peek(), Some(b'.' | b'[')) && !self.is_at_method() {
            let descends = self.eat("..");
            if !descends {
                self.eat(".");
            }
            segments.push(self.segment_after_dots(descends)?);
        }
        Ok(Query::new(segments))
    }

    /// Whether something like `.length(` is next.
    pub fn is_at_method(&self) -> bool {
        let Some(rest) = self.rest().strip_prefix(b".") else { return false };
        rest.iter().find(|byte| !byte.is_ascii_lowercase()) == Some(&b'(')
    }

    pub fn segment_after_dots(&mut self, descends: bool) -> Result<Segment, JsonError> {
        let selectors = if self.eat("[") { self.selectors()? } else { vec![self.bare_selector()?] };
        Ok(Segment { descends, selectors })
    }

    fn bare_selector(&mut self) -> Result<Selector, JsonError> {
        if self.eat("*") {
            return Ok(Selector::Wildcard);
        }
        match self.name() {
            [] => Err(self.expected("a name, * or [")),
            name => Ok(Selector::Name(name.to_vec())),
        }
    }

    fn selectors(&mut self) -> Result<Vec<Selector>, JsonError> {
        let mut selectors = vec![self.selector()?];
        while self.eat(",") {
            selectors.push(self.selector()?);
        }
        self.expect("]")?;
        Ok(selectors)
    }

    fn selector(&mut self) -> Result<Selector, JsonError> {
        match self.peek() {
            Some(b'"' | b'\'') => self.quoted().map(Selector::Name),
            _ if self.eat("*") => Ok(Selector::Wildcard),
            _ if self.eat("?") => self.filter(),
            _ => self.index_or_slice(),
        }
    }

    fn filter(&mut self) -> Result<Selector, JsonError> {
        let was_in_filter = std::mem::replace(&mut self.is_in_filter, true);
        let start = self.at;
        let condition = self.nested(Self::condition)?;
        self.is_in_filter = was_in_filter;
        Ok(Selector::Filter(Box::new(Filter { condition, text_bytes: self.at - start })))
    }

    fn index_or_slice(&mut self) -> Result<Selector, JsonError> {
        let start = self.integer()?;
        if !self.eat(":") {
            return start.map(Selector::Index).ok_or_else(|| self.expected("a quoted name, an index, a slice, * or ?"));
        }
        let end = self.integer()?;
        let step = if self.eat(":") { self.integer()? } else { None };
        Ok(Selector::Slice(Slice { start, end, step: step.unwrap_or(1) }))
    }
}
