//! Reads the expressions in filters and projections. The functions are in the order of precedence, from `||` to an operand.

use super::parser::Parser;
use super::syntax::{Expression, FUNCTIONS, Function, NumberFunction, RELATIONS};
use crate::error::JsonError;
use crate::number::Arithmetic;
use crate::text;
use crate::value::{Node, Value};

type Parsed = Result<Expression, JsonError>;

impl Parser<'_> {
    pub fn nested(&mut self, parse: fn(&mut Self) -> Parsed) -> Parsed {
        self.deepen()?;
        let expression = parse(self)?;
        self.nesting -= 1;
        Ok(expression)
    }

    pub fn condition(&mut self) -> Parsed {
        self.list("||", Self::conjunction, Expression::Any)
    }

    fn conjunction(&mut self) -> Parsed {
        self.list("&&", Self::negation, Expression::All)
    }

    fn list(&mut self, sign: &str, parse: fn(&mut Self) -> Parsed, join: fn(Vec<Expression>) -> Expression) -> Parsed {
        let mut parts = vec![parse(self)?];
        while self.eat(sign) {
            parts.push(parse(self)?);
        }
        Ok(if parts.len() == 1 { parts.remove(0) } else { join(parts) })
    }

    fn negation(&mut self) -> Parsed {
        if self.eat("!") { Ok(Expression::Not(Box::new(self.nested(Self::negation)?))) } else { self.relation() }
    }

    fn relation(&mut self) -> Parsed {
        let left = self.sum()?;
        let Some((_, relation)) = RELATIONS.iter().find(|(sign, _)| self.eat(sign)) else { return Ok(left) };
        Ok(Expression::Relation(*relation, Box::new([left, self.sum()?])))
    }

    pub fn sum(&mut self) -> Parsed {
        self.chain(&[("+", Arithmetic::Add), ("-", Arithmetic::Subtract)], Self::product)
    }

    fn product(&mut self) -> Parsed {
        self.chain(
            &[("*", Arithmetic::Multiply), ("/", Arithmetic::Divide), ("%", Arithmetic::Remainder)],
            Self::signed,
        )
    }

    fn chain(&mut self, operators: &[(&str, Arithmetic)], parse: fn(&mut Self) -> Parsed) -> Parsed {
        let first = parse(self)?;
        let mut rest = Vec::new();
        while let Some((_, operator)) = operators.iter().find(|(sign, _)| self.eat(sign)) {
            rest.push((*operator, parse(self)?));
        }
        Ok(if rest.is_empty() { first } else { Expression::Arithmetic(Box::new(first), rest) })
    }

    fn signed(&mut self) -> Parsed {
        let sign = match self.peek() {
            Some(b'+') => NumberFunction::Plus,
            Some(b'-') if !self.rest().get(1).is_some_and(u8::is_ascii_digit) => NumberFunction::Minus,
            _ => return self.operand_with_methods(),
        };
        self.at += 1;
        Ok(Expression::Call(Function::OfNumber(sign), vec![self.nested(Self::signed)?]))
    }

    fn operand_with_methods(&mut self) -> Parsed {
        let nesting = self.nesting;
        let mut operand = self.operand()?;
        while self.is_at_method() {
            self.deepen()?;
            self.at += 1;
            operand = self.call(vec![operand])?;
        }
        self.nesting = nesting;
        let is_query = matches!(operand, Expression::FromRoot(_) | Expression::FromCurrent(_));
        Ok(if is_query && self.eat("~") { Expression::Call(Function::Keys, vec![operand]) } else { operand })
    }

    fn operand(&mut self) -> Parsed {
        if self.eat("$") {
            return self.query(None).map(Expression::FromRoot);
        }
        if self.is_in_filter && self.eat("@") {
            let has_name = self.rest().first().is_some_and(u8::is_ascii_alphabetic);
            let first = (has_name || self.is_at_wildcard()).then(|| self.segment_after_dots(false)).transpose()?;
            return self.query(first).map(Expression::FromCurrent);
        }
        if self.eat("(") {
            let inner = self.nested(Self::condition)?;
            return self.expect(")").map(|()| inner);
        }
        match self.literal()? {
            Some(literal) => Ok(Expression::Literal(literal)),
            None => self.call(Vec::new()),
        }
    }

    /// Tells `@* == 1` from the product in `@*2 == 1`.
    fn is_at_wildcard(&self) -> bool {
        let Some(rest) = self.rest().strip_prefix(b"*").map(<[u8]>::trim_ascii_start) else { return false };
        rest.first().is_some_and(|next| b".[])&|,".contains(next))
            || RELATIONS.iter().any(|(sign, _)| rest.starts_with(sign.as_bytes()))
    }

    fn literal(&mut self) -> Result<Option<Node>, JsonError> {
        Ok(Some(match self.peek() {
            Some(b'"' | b'\'') => Node::of(Value::String(&self.quoted()?)),
            Some(b'-' | b'0'..=b'9') => text::parse(self.number()).map_err(|_| self.expected("a number"))?,
            Some(b'[' | b'{') => self.container_literal()?,
            _ if self.eat("true") => Node::of(Value::Boolean(true)),
            _ if self.eat("false") => Node::of(Value::Boolean(false)),
            _ if self.eat("null") => Node::of(Value::Null),
            _ => return Ok(None),
        }))
    }

    /// JSON, or a list whose strings have single quotes.
    fn container_literal(&mut self) -> Result<Node, JsonError> {
        if let Some((literal, length)) = text::parse_prefix(self.rest()) {
            self.at += length;
            return Ok(literal);
        }
        self.expect("[")?;
        let mut elements = Vec::new();
        while elements.is_empty() || self.eat(",") {
            let scalar = if matches!(self.peek(), Some(b'[' | b'{')) { None } else { self.literal()? };
            elements.push(scalar.ok_or_else(|| self.expected("a literal"))?);
        }
        self.expect("]").map(|()| Node::array_of(&elements))
    }

    /// A function's name and its arguments, which are added to those of a method's receiver.
    fn call(&mut self, mut arguments: Vec<Expression>) -> Parsed {
        let unknown = self.expected("a path, a literal or a function");
        let name = self.take_while(|byte| byte.is_ascii_lowercase());
        let function = match FUNCTIONS.iter().find(|(known, _)| known.as_bytes() == name) {
            Some((_, function)) => function,
            // In a filter it stays an error, because a negation would make a write reach every item.
            None if !arguments.is_empty() && !self.is_in_filter => &Function::Unknown,
            None => return Err(unknown),
        };
        self.expect("(")?;
        let mut has_more = self.peek() != Some(b')');
        while has_more {
            arguments.push(self.nested(Self::condition)?);
            has_more = self.eat(",");
        }
        self.expect(")").map(|()| Expression::Call(*function, arguments))
    }
}
