//! Conditions on fields other than text: tags, numbers, circles, shapes and missing fields.

use super::lexer::Kind;
use super::parser::{NEEDS_INDEXEMPTY, Parser};
use super::{FieldName, Node, NodeKind, Origin, ShapeQuery};
use crate::arguments::{float, is};
use crate::error::{Result, refusal, refuse, shown};
use crate::geo::Circle;
use crate::schema::{ALL_TEXT, FieldKind};
use crate::text::{fold, unescape};
use simurgh_shapes::{Relation, Shape, Surface};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Bound {
    pub value: f64,
    pub is_exclusive: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct NumberRange {
    pub low: Bound,
    pub high: Bound,
}

/// Reads a number, which is exclusive after `(`.
pub(crate) fn parse_bound(text: &[u8]) -> Option<Bound> {
    let number = text.strip_prefix(b"(");
    Some(Bound { value: float(number.unwrap_or(text))?, is_exclusive: number.is_some() })
}

impl Parser<'_> {
    /// A condition that no list of text fields applies to.
    fn predicate(&mut self, kind: NodeKind) -> Result<Node> {
        Ok(Node { fields: ALL_TEXT, ..self.node(kind)? })
    }

    fn kind_of(&self, field: &FieldName) -> Option<FieldKind> {
        field.position.map(|position| self.syntax.definition.fields[position].kind)
    }

    /// Reads what follows `@name:{`.
    pub(super) fn tags(&mut self, name: &[u8]) -> Result<Node> {
        let field = self.field(name, "TAG")?;
        let keeps_case = matches!(self.kind_of(&field), Some(FieldKind::Tag { is_case_sensitive: true, .. }));
        let normalize = if keeps_case { <[u8]>::to_vec } else { fold };
        let mut tags = Vec::new();
        while tags.is_empty() || self.accept(b'|') {
            tags.push(Node { fields: ALL_TEXT, ..self.tag(&field, normalize)? });
        }
        self.expect(Kind::Sign(b'}'))?;
        self.predicate(NodeKind::Tags(field, tags))
    }

    fn tag(&mut self, field: &FieldName, normalize: fn(&[u8]) -> Vec<u8>) -> Result<Node> {
        if matches!(self.token.kind, Kind::Pattern { .. }) {
            let (kind, text) = self.escaped_pattern()?;
            return self.pattern(kind, text, normalize);
        }
        let tag = if self.token.kind == Kind::Quoted { unescape(self.advance().text) } else { self.tag_words()? };
        if tag.is_empty()
            && field.position.is_some_and(|position| !self.syntax.definition.fields[position].indexes_empty)
        {
            refuse!("{NEEDS_INDEXEMPTY}");
        }
        self.node(NodeKind::Term(normalize(&tag), Origin::Verbatim))
    }

    /// Several words are one tag, with single blanks between them.
    fn tag_words(&mut self) -> Result<Vec<u8>> {
        let mut tag = self.value()?;
        while self.is_at_value() {
            tag.push(b' ');
            tag.append(&mut self.value()?);
        }
        Ok(tag)
    }

    /// Reads what follows `@name:[`.
    pub(super) fn bracketed(&mut self, name: &[u8]) -> Result<Node> {
        let kind = match self.token {
            token if token.kind != Kind::Word || !self.is_modern() => self.range_or_circle(name)?,
            token if is(token.text, "VECTOR_RANGE") => self.vector_range(name)?,
            _ => self.shape(name)?,
        };
        self.expect(Kind::Sign(b']'))?;
        self.predicate(kind)
    }

    fn range_or_circle(&mut self, name: &[u8]) -> Result<NodeKind> {
        let low = self.bound()?;
        let is_single = self.is_modern() && !low.is_exclusive && self.token.kind == Kind::Sign(b']');
        let high = if is_single { low } else { self.bound()? };
        if matches!(self.token.kind, Kind::Sign(b']') | Kind::End) {
            return Ok(NodeKind::Numbers(self.field(name, "NUMERIC")?, NumberRange { low, high }));
        }
        let (radius, unit) = (self.number()?, self.value()?);
        Ok(NodeKind::Circle(self.field(name, "GEO")?, Circle::new(low.value, high.value, radius, &unit)?))
    }

    fn bound(&mut self) -> Result<Bound> {
        let is_exclusive = self.accept(b'(');
        Ok(Bound { value: self.number()?, is_exclusive })
    }

    /// Reads a number, or a parameter that may have a sign.
    pub(super) fn number(&mut self) -> Result<f64> {
        let sign = if !self.accept(b'+') && self.accept(b'-') { -1.0 } else { 1.0 };
        let token = self.token;
        if token.kind == Kind::Word {
            return Err(self.syntax_error());
        }
        let text = self.value()?;
        let invalid = || refusal!("Invalid numeric value ({}) for parameter `{}`", shown(&text), shown(token.text));
        Ok(sign * float(&text).ok_or_else(invalid)?)
    }

    /// Reads what follows `@name` in `@name >= 1`.
    pub(super) fn comparison(&mut self, name: &[u8]) -> Result<Node> {
        let operator = self.advance().text;
        let bound = Bound { value: self.number()?, is_exclusive: operator.len() == 1 };
        let open = |value| Bound { value, is_exclusive: false };
        let range = match operator[0] {
            b'<' => NumberRange { low: open(f64::NEG_INFINITY), high: bound },
            b'>' => NumberRange { low: bound, high: open(f64::INFINITY) },
            _ => NumberRange { low: bound, high: bound },
        };
        let node = self.predicate(NodeKind::Numbers(self.field(name, "NUMERIC")?, range))?;
        if operator == b"!=" { self.predicate(NodeKind::Not(Box::new(node))) } else { Ok(node) }
    }

    fn shape(&mut self, name: &[u8]) -> Result<NodeKind> {
        let word = self.advance();
        let offset = self.token.offset;
        let parameter = self.expect(Kind::Parameter)?;
        let Some(relation) = Relation::parse(word.text) else {
            refuse!("Syntax error: Expecting a geoshape predicate at offset {offset}");
        };
        let (field, text) = (self.field(name, "GEOSHAPE")?, self.parameter(parameter)?);
        let system = if let Some(FieldKind::Shape(system)) = self.kind_of(&field) { system } else { Surface::Flat };
        let shape = Shape::parse(text, system).map_err(|error| refusal!("Error querying geoshape index: {error}"))?;
        let shown = format!("{} {}", shown(word.text).to_ascii_uppercase(), shown(text));
        Ok(NodeKind::Shape(field, Box::new(ShapeQuery { relation, shape, shown })))
    }

    pub(super) fn is_at_ismissing(&self) -> bool {
        is(self.token.text, "ismissing")
            && self.is_modern()
            && self.ahead(1) == Kind::Sign(b'(')
            && self.ahead(2) == Kind::Field
    }

    pub(super) fn missing(&mut self) -> Result<Node> {
        self.advance();
        self.advance();
        let text = unescape(self.advance().text);
        self.expect(Kind::Sign(b')'))?;
        let field = self.syntax.definition.field(&text);
        self.field(&text, field.map_or("", |(_, field)| field.kind.name()))?;
        if field.is_some_and(|(_, field)| !field.indexes_missing) {
            refuse!("'ismissing' requires field '{}' to be defined with 'INDEXMISSING'", shown(&text));
        }
        self.predicate(NodeKind::Missing(FieldName { position: field.map(|(position, _)| position), text }))
    }
}
