//! From tokens to a tree.

use std::collections::BTreeMap;

use super::functions::Function;
use super::lexer::{Lexer, Token};
use super::operator::Operator;
use super::{Expression, MATCHED_TERMS, Node, Parameters};
use crate::error::{Result, invalid, quote};
use crate::value::{Text, Value};

const LENGTH_MAX: usize = 64 << 10;
const DEPTH_MAX: usize = 64;

pub(super) fn parse(text: &[u8], parameters: Parameters<'_>) -> Result<Expression> {
    if text.len() > LENGTH_MAX {
        return Err(invalid!("The expression is longer than {LENGTH_MAX} bytes"));
    }
    let mut lexer = Lexer::new(text);
    let token = lexer.next_token()?;
    let mut parser = Parser { lexer, token, depth: 0, parameters, values: BTreeMap::new(), positions: BTreeMap::new() };
    let root = parser.expression(0)?;
    parser.expect(&Token::End)?;
    let mut properties = vec![Text::from(""); parser.positions.len()];
    for (name, position) in parser.positions {
        properties[position] = name;
    }
    Ok(Expression { root, properties })
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    /// The next token.
    token: Token<'a>,
    depth: usize,
    parameters: Parameters<'a>,
    /// The parameters so far, so that a large one is copied once however often it is named.
    values: BTreeMap<&'a [u8], Option<Text>>,
    /// The properties so far.
    positions: BTreeMap<Text, usize>,
}

impl<'a> Parser<'a> {
    fn advance(&mut self) -> Result<()> {
        self.token = self.lexer.next_token()?;
        Ok(())
    }

    fn skip(&mut self, token: &Token<'_>) -> Result<bool> {
        let is_next = self.token == *token;
        if is_next {
            self.advance()?;
        }
        Ok(is_next)
    }

    fn expect(&mut self, token: &Token<'_>) -> Result<()> {
        if self.skip(token)? { Ok(()) } else { Err(self.lexer.error()) }
    }

    /// Reads as far as the operators have at least the precedence `lowest`.
    fn expression(&mut self, lowest: u8) -> Result<Node> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(invalid!("The expression is nested more than {DEPTH_MAX} deep"));
        }
        let first = self.operand()?;
        let mut rest = Vec::new();
        while let Token::Operator(operator) = self.token
            && operator.precedence() >= lowest
        {
            self.advance()?;
            let groups_to_the_left = operator != Operator::Power;
            rest.push((operator, self.expression(operator.precedence() + u8::from(groups_to_the_left))?));
        }
        self.depth -= 1;
        Ok(if rest.is_empty() { first } else { Node::Chain(Box::new(first), rest) })
    }

    fn operand(&mut self) -> Result<Node> {
        let token = self.token.clone();
        let before = self.lexer.clone();
        self.advance()?;
        match token {
            Token::Number(number) => Ok(Node::Constant(Value::Number(number))),
            Token::Text(text) => Ok(Node::Constant(Value::Text(text))),
            Token::Property(name) => Ok(Node::Property(self.position(name))),
            Token::Parameter(name) => self.parameter(name),
            Token::Symbol(name) if self.token == Token::Open => self.call(name),
            Token::Symbol(name) => constant(name).map(Node::Constant),
            // As in Redis, `!@a == 1` negates the comparison.
            Token::Not => Ok(Node::Not(Box::new(self.expression(Operator::Equal.precedence())?))),
            Token::Operator(Operator::Subtract) => self.signed(-1.0),
            Token::Operator(Operator::Add) => self.signed(1.0),
            Token::Open => {
                let inner = self.expression(0)?;
                self.expect(&Token::Close)?;
                Ok(inner)
            }
            Token::Operator(_) | Token::Close | Token::Comma | Token::End => Err(before.error()),
        }
    }

    /// A sign binds more tightly than any operator: `-2^2` is 4, as in Redis.
    fn signed(&mut self, sign: f64) -> Result<Node> {
        let operand = self.expression(u8::MAX)?;
        Ok(Node::Chain(Box::new(operand), vec![(Operator::Multiply, Node::Constant(Value::Number(sign)))]))
    }

    fn position(&mut self, name: Text) -> usize {
        let next = self.positions.len();
        *self.positions.entry(name).or_insert(next)
    }

    fn parameter(&mut self, name: &'a [u8]) -> Result<Node> {
        let value = self.values.entry(name).or_insert_with(|| (self.parameters)(name)).clone();
        let text = value.ok_or_else(|| invalid!("No such parameter `{}`", quote(name)))?;
        Ok(Node::Constant(Value::Text(text)))
    }

    fn call(&mut self, name: &[u8]) -> Result<Node> {
        let mut arguments = self.arguments()?;
        if name.eq_ignore_ascii_case(b"case") {
            return arguments.try_into().map(Node::Case).map_err(|_| invalid!("Invalid arguments for function 'case'"));
        }
        let function = Function::find(name, arguments.len())?;
        match (function.name, arguments.as_slice()) {
            ("exists", &[Node::Property(position)]) => arguments[0] = Node::Optional(position),
            ("matched_terms", _) => arguments.insert(0, Node::Optional(self.position(MATCHED_TERMS.into()))),
            _ => {}
        }
        Ok(Node::Call(function, arguments))
    }

    fn arguments(&mut self) -> Result<Vec<Node>> {
        self.expect(&Token::Open)?;
        let mut arguments = Vec::new();
        while !self.skip(&Token::Close)? {
            if !arguments.is_empty() {
                self.expect(&Token::Comma)?;
            }
            arguments.push(self.expression(0)?);
        }
        Ok(arguments)
    }
}

fn constant(name: &[u8]) -> Result<Value> {
    match name {
        b"NULL" => Ok(Value::Null),
        b"inf" => Ok(Value::Number(f64::INFINITY)),
        _ => Err(invalid!("Unknown symbol '{}'", quote(name))),
    }
}
