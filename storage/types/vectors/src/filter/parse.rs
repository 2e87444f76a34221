//! Compiles the text of a filter to postfix steps, by Dijkstra's shunting yard.

use super::value::{Items, NUMBER_BYTES_MAX, Operator, Value};
use super::{Filter, Step};
use simurgh_protocol::CommandError;

const TEXT_BYTES_MAX: usize = 1 << 20;
/// The most parentheses and operators that are open at once.
const DEPTH_MAX: usize = 128;

/// Longer signs come before their prefixes.
const SIGNS: [(&[u8], Operator); 14] = [
    (b"||", Operator::Or),
    (b"&&", Operator::And),
    (b"==", Operator::Equal),
    (b"!=", Operator::NotEqual),
    (b"<=", Operator::LessOrEqual),
    (b">=", Operator::GreaterOrEqual),
    (b"**", Operator::Power),
    (b"<", Operator::Less),
    (b">", Operator::Greater),
    (b"+", Operator::Add),
    (b"-", Operator::Subtract),
    (b"*", Operator::Multiply),
    (b"/", Operator::Divide),
    (b"%", Operator::Remainder),
];

/// Why a text is no filter.
#[derive(Debug, PartialEq, Eq)]
pub enum FilterError<'a> {
    /// It cannot be read. The error shows this end of it.
    Syntax(&'a [u8]),
    /// It has more than 1 MiB.
    TooLong,
    /// It nests more than 128 levels.
    TooDeep,
}

impl From<FilterError<'_>> for CommandError {
    fn from(error: FilterError<'_>) -> Self {
        match error {
            FilterError::Syntax(near) => Self::repeats("ERR syntax error in FILTER expression near: ", near, ""),
            FilterError::TooLong => Self::Text("ERR the FILTER expression is longer than 1 MiB"),
            FilterError::TooDeep => Self::Text("ERR the FILTER expression nests more than 128 levels"),
        }
    }
}

/// What waits for its operands or for its closing parenthesis.
#[derive(Clone, Copy, PartialEq)]
enum Open {
    Parenthesis,
    Not,
    Operator(Operator),
}

struct Parser<'a> {
    text: &'a [u8],
    rest: &'a [u8],
    steps: Vec<Step<'a>>,
    open: Vec<Open>,
}

type Parsed<'a, T> = Result<T, FilterError<'a>>;

impl<'a> Filter<'a> {
    /// Compiles an expression.
    pub fn parse(text: &'a [u8]) -> Result<Self, FilterError<'a>> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(FilterError::TooLong);
        }
        let mut parser = Parser { text, rest: text, steps: Vec::new(), open: Vec::new() };
        loop {
            parser.operand()?;
            while parser.eat(b")") {
                parser.close_while(|_| true);
                parser.open.pop().ok_or(FilterError::Syntax(text))?;
            }
            if parser.rest.is_empty() {
                parser.close_while(|_| true);
                return if parser.open.is_empty() { Ok(Self { steps: parser.steps }) } else { Err(parser.misplaced()) };
            }
            let next = parser.operator()?;
            parser.close_while(|earlier| earlier.precedence() >= next.precedence() && next != Operator::Power);
            parser.push(Open::Operator(next))?;
        }
    }
}

impl<'a> Parser<'a> {
    /// For words that are in the wrong order, Redis shows the whole expression.
    fn misplaced(&self) -> FilterError<'a> {
        FilterError::Syntax(self.text)
    }

    fn unreadable(&self) -> FilterError<'a> {
        FilterError::Syntax(if self.rest.is_empty() { self.text } else { self.rest })
    }

    /// Skips blanks, and then `sign` if it follows.
    fn eat(&mut self, sign: &[u8]) -> bool {
        self.rest = self.rest.trim_ascii_start();
        self.rest.strip_prefix(sign).inspect(|rest| self.rest = rest).is_some()
    }

    fn take(&mut self, length: usize) -> &'a [u8] {
        self.rest.split_off(..length).unwrap_or_default()
    }

    fn take_while(&mut self, is_part: fn(&u8) -> bool) -> &'a [u8] {
        self.take(self.rest.iter().take_while(|byte| is_part(byte)).count())
    }

    fn push(&mut self, open: Open) -> Parsed<'a, ()> {
        self.open.push(open);
        if self.open.len() > DEPTH_MAX { Err(FilterError::TooDeep) } else { Ok(()) }
    }

    /// Emits the open operators that bind first, as far as the last open parenthesis.
    fn close_while(&mut self, binds_first: impl Fn(Operator) -> bool) {
        while let Some(open) = self.open.last() {
            match *open {
                Open::Not => self.steps.push(Step::Not),
                Open::Operator(operator) if binds_first(operator) => self.steps.push(Step::Apply(operator)),
                Open::Operator(_) | Open::Parenthesis => return,
            }
            self.open.pop();
        }
    }

    /// Reads an operand, with the parentheses and negations before it.
    fn operand(&mut self) -> Parsed<'a, ()> {
        let step = loop {
            if self.eat(b"(") {
                self.push(Open::Parenthesis)?;
            } else if self.eat(b"!") {
                self.push(Open::Not)?;
            } else if self.eat(b".") {
                break Step::Field(self.take_while(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(byte)));
            } else if self.eat(b"[") {
                break Step::Constant(self.list()?);
            } else if let Some(value) = self.number_or_text()? {
                break Step::Constant(value);
            } else {
                match self.take_while(u8::is_ascii_alphabetic) {
                    b"not" => self.push(Open::Not)?,
                    b"null" => break Step::Constant(Value::Null),
                    b"true" => break Step::Constant(true.into()),
                    b"false" => break Step::Constant(false.into()),
                    b"" | b"and" | b"or" | b"in" => return Err(self.misplaced()),
                    _ => return Err(self.unreadable()),
                }
            }
        };
        self.steps.push(step);
        Ok(())
    }

    fn operator(&mut self) -> Parsed<'a, Operator> {
        if let Some((_, operator)) = SIGNS.iter().find(|(sign, _)| self.eat(sign)) {
            return Ok(*operator);
        }
        match self.take_while(u8::is_ascii_alphabetic) {
            b"or" => Ok(Operator::Or),
            b"and" => Ok(Operator::And),
            b"in" => Ok(Operator::In),
            b"" if !self.take_while(|byte| b"&|=".contains(byte)).is_empty() => Err(self.unreadable()),
            b"" | b"not" | b"null" => Err(self.misplaced()),
            _ => Err(self.unreadable()),
        }
    }

    /// Reads numbers and strings up to the closing bracket.
    fn list(&mut self) -> Parsed<'a, Value<'a>> {
        let mut items = Vec::new();
        while !self.eat(b"]") {
            items.push(self.number_or_text()?.ok_or_else(|| self.unreadable())?);
            if !self.eat(b",") && !self.rest.starts_with(b"]") {
                return Err(self.unreadable());
            }
        }
        Ok(Value::List(Items::Owned(items)))
    }

    fn number_or_text(&mut self) -> Parsed<'a, Option<Value<'a>>> {
        match self.rest {
            [b'0'..=b'9', ..] | [b'-', b'0'..=b'9', ..] => self.number().map(Some),
            [quote @ (b'"' | b'\''), ..] => self.quoted(*quote).map(Some),
            _ => Ok(None),
        }
    }

    fn number(&mut self) -> Parsed<'a, Value<'a>> {
        let is_part = |pair: &&[u8]| matches!(pair, [_, b'0'..=b'9' | b'.' | b'e' | b'E'] | [b'e' | b'E', b'+' | b'-']);
        let digits = self.take((1 + self.rest.windows(2).take_while(is_part).count()).min(NUMBER_BYTES_MAX));
        let number = std::str::from_utf8(digits).ok().and_then(|digits| digits.parse().ok());
        number.map(Value::Number).ok_or_else(|| self.unreadable())
    }

    /// As in Redis, a backslash hides a quote but stays part of the string.
    fn quoted(&mut self, quote: u8) -> Parsed<'a, Value<'a>> {
        let mut end = 1;
        while *self.rest.get(end).ok_or_else(|| self.misplaced())? != quote {
            end += if self.rest[end] == b'\\' { 2 } else { 1 };
        }
        Ok(Value::Text(self.take(end + 1)[1..end].into()))
    }
}
