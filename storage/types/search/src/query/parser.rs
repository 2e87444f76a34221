//! The structure of a query, and its conditions on text.
//!
//! From dialect 2 on, `|` binds less than a blank, and `-`, `~` and `@field:` apply to one operand. In dialect 1, a row of plain
//! words is one operand, `|` binds more than a blank, `@field:` applies to a union, and `-` and `~` reach to the next such sign.

use super::lexer::{Kind, Lexer, Token};
use super::{FieldName, Misfit, NODES_MAX, Node, NodeKind, Origin, Query, Syntax};
use crate::arguments::float;
use crate::error::{Result, SearchError, refusal, refuse, shown};
use crate::schema::{ALL_TEXT, TextMask};
use crate::text::{Pattern, PatternKind, fold, split_words, unescape};

/// Matching recurses as deeply as a query is nested.
const DEPTH_MAX: usize = 200;
const LENGTH_MAX: usize = 4 << 20;
/// A parameter may be used many times, so the length of a query does not limit its values.
const VALUE_BYTES_MAX: usize = 32 << 20;
pub(super) const NEEDS_INDEXEMPTY: &str =
    "Use `INDEXEMPTY` in field creation in order to index and query for empty strings";

/// `None` stands for stop words.
pub(super) type Parsed = Result<Option<Node>>;

pub(super) struct Parser<'a> {
    pub syntax: Syntax<'a>,
    pub token: Token<'a>,
    lexer: Lexer<'a>,
    /// For errors: the last token that had a text, and the offset of the last token.
    last_text: &'a [u8],
    last_offset: usize,
    /// Where the last name of a field begins.
    field_offset: usize,
    /// The fields of the enclosing `@field:`.
    fields: Option<TextMask>,
    length: usize,
    depth: usize,
    nodes: usize,
    value_bytes: usize,
}

impl<'a> Parser<'a> {
    pub fn new(text: &'a [u8], syntax: Syntax<'a>) -> Self {
        let mut lexer = Lexer::new(&text[..text.len().min(LENGTH_MAX)], syntax.dialect);
        let (token, length) = (lexer.next(), text.len());
        Self {
            syntax,
            token,
            lexer,
            last_text: &[],
            last_offset: 0,
            field_offset: 0,
            fields: None,
            length,
            depth: 0,
            nodes: 0,
            value_bytes: 0,
        }
    }

    pub fn is_modern(&self) -> bool {
        self.syntax.dialect > 1
    }

    pub fn advance(&mut self) -> Token<'a> {
        let token = std::mem::replace(&mut self.token, self.lexer.next());
        self.last_offset = token.offset;
        if token.kind == Kind::Field {
            self.field_offset = token.offset;
        }
        if has_text(token) {
            self.last_text = token.text;
        }
        token
    }

    /// The kind of the token so many places after the present one.
    pub fn ahead(&self, places: usize) -> Kind {
        let mut lexer = self.lexer;
        (0..places).fold(self.token.kind, |_, _| lexer.next().kind)
    }

    pub fn accept(&mut self, sign: u8) -> bool {
        let is_there = self.token.kind == Kind::Sign(sign);
        if is_there {
            self.advance();
        }
        is_there
    }

    pub fn expect(&mut self, kind: Kind) -> Result<&'a [u8]> {
        if self.token.kind == kind { Ok(self.advance().text) } else { Err(self.syntax_error()) }
    }

    pub fn syntax_error(&self) -> SearchError {
        let offset = if self.token.kind == Kind::End { self.last_offset } else { self.token.offset };
        let near = if has_text(self.token) { self.token.text } else { self.last_text };
        SearchError::Refused(format!("Syntax error at offset {offset} near {}", shown(near)).trim_end().to_owned())
    }

    /// The field that was named last, for a condition that needs the type `kind`.
    pub fn field(&self, name: &[u8], kind: &str) -> Result<FieldName> {
        let place = || format!("at offset {} near {}", self.field_offset, shown(name));
        match self.syntax.misfit(name, kind) {
            Some(Misfit::Unknown) => refuse!("Unknown field {}", place()),
            Some(Misfit::OtherType) => refuse!("Expected a {kind} field {}", place()),
            None => Ok(self.syntax.field(name, kind)),
        }
    }

    pub fn count_nodes(&mut self, count: usize) -> Result<()> {
        self.nodes += count;
        if self.nodes > NODES_MAX {
            refuse!("The query has more than {NODES_MAX} parts");
        }
        Ok(())
    }

    pub fn node(&mut self, kind: NodeKind) -> Result<Node> {
        self.count_nodes(1)?;
        Ok(Node { fields: self.mask(), ..Node::new(kind) })
    }

    pub fn mask(&self) -> TextMask {
        if self.syntax.definition.options.no_fields {
            ALL_TEXT
        } else {
            self.syntax.fields & self.fields.unwrap_or(ALL_TEXT)
        }
    }

    pub fn parameter(&mut self, name: &[u8]) -> Result<&'a [u8]> {
        let value = self.syntax.parameter(name)?;
        self.value_bytes += value.len();
        if self.value_bytes > VALUE_BYTES_MAX {
            refuse!("The parameters of the query add up to more than {VALUE_BYTES_MAX} bytes");
        }
        Ok(value)
    }

    /// Reads a word, a number or a parameter.
    pub fn value(&mut self) -> Result<Vec<u8>> {
        self.escaped_value().map(unescape)
    }

    fn escaped_value(&mut self) -> Result<&'a [u8]> {
        let token = self.token;
        let value = match token.kind {
            Kind::Word | Kind::Number => token.text,
            Kind::Parameter if self.is_modern() => self.parameter(token.text)?,
            Kind::Parameter
            | Kind::Field
            | Kind::Quoted
            | Kind::Pattern { .. }
            | Kind::Sign(_)
            | Kind::Arrow
            | Kind::Comparison
            | Kind::End => return Err(self.syntax_error()),
        };
        self.advance();
        Ok(value)
    }

    pub fn is_at_value(&self) -> bool {
        matches!(self.token.kind, Kind::Word | Kind::Number | Kind::Parameter)
    }

    pub fn whole_query(mut self) -> Result<Query> {
        if self.length > LENGTH_MAX {
            refuse!("The query is longer than {LENGTH_MAX} bytes");
        }
        let root = if self.token.kind == Kind::End { None } else { self.condition()? };
        let is_filtered = !matches!(root, Some(Node { kind: NodeKind::Everything, .. }));
        let nearest =
            if self.is_modern() && self.token.kind == Kind::Arrow { Some(self.nearest(is_filtered)?) } else { None };
        self.expect(Kind::End)?;
        // Stop words alone find nothing, but as a filter they leave nothing out.
        let empty = if nearest.is_some() { NodeKind::Everything } else { NodeKind::Nothing };
        Ok(Query { root: root.unwrap_or_else(|| Node::new(empty)), nearest })
    }

    /// A star can only stand alone.
    fn condition(&mut self) -> Parsed {
        let opened = (0..3).take_while(|places| self.is_modern() && self.ahead(*places) == Kind::Sign(b'(')).count();
        if self.ahead(opened) != Kind::Sign(b'*') {
            return self.expression();
        }
        for _ in 0..=opened {
            self.advance();
        }
        (0..opened).try_for_each(|_| self.expect(Kind::Sign(b')')).map(drop))?;
        Ok(Some(Node::new(NodeKind::Everything)))
    }

    fn expression(&mut self) -> Parsed {
        if self.is_modern() { self.union(Self::intersection) } else { self.intersection() }
    }

    fn union(&mut self, operand: fn(&mut Self) -> Parsed) -> Parsed {
        let mut operands = vec![operand(self)?];
        while self.token.kind == Kind::Sign(b'|') && !(self.fields.is_some() && self.ahead(1) == Kind::Field) {
            self.advance();
            operands.push(operand(self)?);
        }
        self.combine(operands, NodeKind::Or)
    }

    fn intersection(&mut self) -> Parsed {
        self.row(|_| true)
    }

    /// Operands side by side, for as long as `goes_on` allows.
    fn row(&mut self, goes_on: fn(Kind) -> bool) -> Parsed {
        let mut operands = Vec::new();
        while operands.is_empty() || (begins_operand(self.token.kind) && goes_on(self.token.kind)) {
            operands.push(if self.is_modern() { self.operand()? } else { self.union(Self::operand)? });
        }
        self.combine(operands, NodeKind::And)
    }

    /// As in Redis, a first operand of the same kind takes the others in.
    fn combine(&mut self, operands: Vec<Option<Node>>, kind: fn(Vec<Node>) -> NodeKind) -> Parsed {
        let mut operands: Vec<_> = operands.into_iter().flatten().collect();
        if operands.len() < 2 {
            return Ok(operands.pop());
        }
        let is_alike = std::mem::discriminant(&operands[0].kind) == std::mem::discriminant(&kind(Vec::new()));
        if is_alike
            && !operands[0].has_attributes()
            && operands[0].fields == self.mask()
            && let NodeKind::And(inner) | NodeKind::Or(inner) = &mut operands[0].kind
        {
            let mut inner = std::mem::take(inner);
            inner.extend(operands.drain(1..));
            operands = inner;
        }
        self.node(kind(operands)).map(Some)
    }

    fn operand(&mut self) -> Parsed {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            refuse!("The query is nested more than {DEPTH_MAX} deep");
        }
        let mut node = self.bare_operand()?;
        while self.token.kind == Kind::Arrow && self.ahead(1) == Kind::Sign(b'{') {
            self.apply_attributes(node.as_mut())?;
        }
        self.depth -= 1;
        Ok(node)
    }

    fn bare_operand(&mut self) -> Parsed {
        match self.token.kind {
            Kind::Sign(b'-') => self.signed(NodeKind::Not),
            Kind::Sign(b'~') => self.signed(NodeKind::Optional),
            Kind::Sign(b'(') => {
                self.advance();
                let inner = self.expression()?;
                self.expect(Kind::Sign(b')')).map(|_| inner)
            }
            Kind::Field if self.fields.is_none() || !self.is_modern() => self.after_field(),
            Kind::Word if self.is_at_ismissing() => self.missing().map(Some),
            Kind::Word | Kind::Number | Kind::Parameter => self.words(),
            Kind::Quoted => self.phrase(),
            Kind::Pattern { .. } => self.text_pattern().map(Some),
            Kind::Sign(b'%') => self.fuzzy().map(Some),
            Kind::Field | Kind::Sign(_) | Kind::Arrow | Kind::Comparison | Kind::End => Err(self.syntax_error()),
        }
    }

    fn signed(&mut self, kind: fn(Box<Node>) -> NodeKind) -> Parsed {
        self.advance();
        let is_unsigned = |kind| !matches!(kind, Kind::Sign(b'-' | b'~'));
        let inner = if self.is_modern() { self.operand()? } else { self.row(is_unsigned)? };
        inner.map(|inner| self.node(kind(Box::new(inner)))).transpose()
    }

    fn after_field(&mut self) -> Parsed {
        let name = unescape(self.advance().text);
        if self.token.kind == Kind::Comparison {
            return self.comparison(&name).map(Some);
        }
        let mut others = Vec::new();
        while self.accept(b'|') {
            self.count_nodes(1)?;
            others.push((self.token.offset, unescape(self.expect(Kind::Word)?)));
        }
        self.expect(Kind::Sign(b':'))?;
        if self.accept(b'{') {
            return self.tags(&name).map(Some);
        }
        if self.accept(b'[') {
            return self.bracketed(&name).map(Some);
        }
        let mut mask = 0;
        let mut other_type = None;
        for (offset, name) in std::iter::once((self.field_offset, name)).chain(others) {
            self.field_offset = offset;
            match self.field(&name, "TEXT") {
                Ok(field) => mask |= self.syntax.definition.text_mask(&field.text),
                Err(unknown) if self.syntax.definition.field(&name).is_none() => return Err(unknown),
                Err(error) => other_type = other_type.or(Some(error)),
            }
        }
        let outer = self.fields;
        self.fields = Some(mask & outer.unwrap_or(ALL_TEXT));
        let inner = if self.is_modern() { self.operand() } else { self.union(Self::operand) };
        self.fields = outer;
        // As in Redis, an error within the condition comes before the field's type.
        inner.and_then(|node| other_type.map_or(Ok(node), Err))
    }

    fn words(&mut self) -> Parsed {
        let mut words = vec![self.word()?];
        while !self.is_modern() && self.is_at_value() {
            words.push(self.word()?);
        }
        self.combine(words, NodeKind::And)
    }

    fn word(&mut self) -> Parsed {
        let token = self.token;
        let text = self.escaped_value()?;
        let term = fold(&unescape(text));
        if term.is_empty() {
            return self.empty_text().map(Some);
        }
        if token.kind == Kind::Word && self.is_stop_word(&term) {
            return Ok(None);
        }
        let is_number = token.kind == Kind::Number || (token.kind == Kind::Parameter && float(&term).is_some());
        let origin = if is_number && self.is_modern() { Origin::Verbatim } else { Origin::Word };
        let word = self.node(NodeKind::Term(term, origin))?;
        self.or_chinese_words(word, text)
    }

    pub fn is_stop_word(&self, term: &[u8]) -> bool {
        !self.syntax.keeps_stop_words && self.syntax.definition.stop_words.contains(term)
    }

    fn empty_text(&mut self) -> Result<Node> {
        let mask = self.mask();
        let mut fields = self.syntax.definition.text_fields().filter(|(_, text)| text.mask() & mask != 0);
        if self.fields.is_some() && mask != 0 && !fields.any(|(field, _)| field.indexes_empty) {
            refuse!("{NEEDS_INDEXEMPTY}");
        }
        self.node(NodeKind::Term(Vec::new(), Origin::Verbatim))
    }

    fn phrase(&mut self) -> Parsed {
        if self.token.text.is_empty() && !self.is_modern() {
            return Err(self.syntax_error());
        }
        let text = self.advance().text;
        if text.is_empty() { self.empty_text().map(Some) } else { self.phrase_of(text) }
    }

    fn phrase_of(&mut self, text: &[u8]) -> Parsed {
        let mut terms = Vec::new();
        for term in split_words(text, self.syntax.language) {
            if !self.is_stop_word(&term) {
                terms.push(self.node(NodeKind::Term(term, Origin::Verbatim))?);
            }
        }
        let is_plain = terms.len() <= usize::from(!self.is_modern());
        let phrase = if is_plain { terms.pop() } else { Some(self.node(NodeKind::Phrase(terms))?) };
        phrase.map(|phrase| self.or_chinese_phrase(phrase, text)).transpose()
    }

    /// Reads a pattern's kind, and its text with the escapes.
    pub fn escaped_pattern(&mut self) -> Result<(PatternKind, &'a [u8])> {
        let Token { kind: Kind::Pattern { kind, is_parameter }, text, .. } = self.token else {
            return Err(self.syntax_error());
        };
        if is_parameter && !self.is_modern() {
            return Err(self.syntax_error());
        }
        self.advance();
        Ok((kind, if is_parameter { self.parameter(text)? } else { text }))
    }

    fn text_pattern(&mut self) -> Result<Node> {
        let (kind, text) = self.escaped_pattern()?;
        let pattern = self.pattern(kind, text, fold)?;
        self.or_chinese_pattern(pattern, kind, text)
    }

    fn fuzzy(&mut self) -> Result<Node> {
        let distance = (0..3).take_while(|_| self.accept(b'%')).count();
        let text = self.escaped_value()?;
        (0..distance).try_for_each(|_| self.expect(Kind::Sign(b'%')).map(drop))?;
        let pattern = self.pattern(PatternKind::Fuzzy(distance), text, fold)?;
        self.or_chinese_pattern(pattern, PatternKind::Fuzzy(distance), text)
    }

    /// `normalize` gives a text the form that the field's terms have. A wildcard keeps its escapes, for `\*` and `\?`.
    pub fn pattern(&mut self, kind: PatternKind, text: &[u8], normalize: fn(&[u8]) -> Vec<u8>) -> Result<Node> {
        let text = if kind == PatternKind::Wildcard { normalize(text) } else { normalize(&unescape(text)) };
        let pattern = Pattern { kind, text };
        if pattern.text.len() > Pattern::LENGTH_MAX {
            return Err(refusal!("A pattern is limited to {} bytes", Pattern::LENGTH_MAX));
        }
        self.node(NodeKind::Pattern(pattern))
    }
}

fn has_text(token: Token<'_>) -> bool {
    !matches!(token.kind, Kind::Sign(_) | Kind::Arrow | Kind::Comparison | Kind::End)
}

fn begins_operand(kind: Kind) -> bool {
    matches!(kind, Kind::Sign(b'(' | b'-' | b'~' | b'%')) || has_text(Token { kind, text: &[], offset: 0 })
}
