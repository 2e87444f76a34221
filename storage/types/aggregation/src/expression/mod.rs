//! The expressions of APPLY, of FILTER, and of an index's own filter.

mod allowance;
mod functions;
mod geo;
mod lexer;
mod operator;
mod parser;
mod strings;
mod time;

use crate::error::{Result, invalid, quote};
use crate::value::{Text, Value};
pub(crate) use allowance::Allowance;
use functions::Function;
use operator::Operator;

/// The property that `matched_terms()` reads: an array of the query's terms that the document has.
pub const MATCHED_TERMS: &[u8] = b"matched_terms()";

/// Gives the value of `$name`, which is asked for without its `$`.
pub type Parameters<'a> = &'a dyn Fn(&[u8]) -> Option<Text>;

/// Gives the value of a property, by its position in [`Expression::properties`].
pub type Lookup<'a> = &'a dyn Fn(usize) -> Value;

/// A parsed expression.
#[derive(Debug, Clone)]
pub struct Expression {
    root: Node,
    properties: Vec<Text>,
}

#[derive(Debug, Clone)]
enum Node {
    Constant(Value),
    /// A property that must have a value.
    Property(usize),
    /// A property that may be missing.
    Optional(usize),
    Not(Box<Node>),
    /// Operators that are applied from left to right. A long `a || b || c` thus needs no deep recursion.
    Chain(Box<Node>, Vec<(Operator, Node)>),
    /// A condition and two branches, of which only one is evaluated.
    Case(Box<[Node; 3]>),
    Call(&'static Function, Vec<Node>),
}

impl Expression {
    /// Parses at most 64 KiB, nested at most 64 deep. Each `$name` becomes the text that `parameters` gives.
    pub fn parse(text: &[u8], parameters: Parameters<'_>) -> Result<Self> {
        parser::parse(text, parameters)
    }

    /// The properties that it reads, each once and without its `@`.
    #[must_use]
    pub fn properties(&self) -> &[Text] {
        &self.properties
    }

    /// Computes the value. Reading a [`Value::Missing`] is an error, except in `exists`.
    ///
    /// One call reads at most 256 MiB and makes at most 64 MiB.
    pub fn evaluate(&self, lookup: Lookup<'_>) -> Result<Value> {
        self.evaluate_within(lookup, &mut Allowance::default())
    }

    pub(crate) fn evaluate_within(&self, lookup: Lookup<'_>, allowance: &mut Allowance) -> Result<Value> {
        Evaluation { properties: &self.properties, lookup, allowance }.value(&self.root)
    }
}

struct Evaluation<'a> {
    properties: &'a [Text],
    lookup: Lookup<'a>,
    allowance: &'a mut Allowance,
}

impl Evaluation<'_> {
    fn value(&mut self, node: &Node) -> Result<Value> {
        let value = match node {
            Node::Constant(value) => value.clone(),
            Node::Property(position) => self.property(*position)?,
            Node::Optional(position) => (self.lookup)(*position),
            Node::Not(operand) => (!self.value(operand)?.is_true()).into(),
            Node::Chain(first, rest) => self.chain(first, rest)?,
            Node::Case(parts) => {
                let branch = if self.value(&parts[0])?.is_true() { &parts[1] } else { &parts[2] };
                self.value(branch)?
            }
            Node::Call(function, arguments) => self.call(function, arguments)?,
        };
        // Whatever takes the value may read all of it.
        self.allowance.read(value.heap_bytes())?;
        Ok(value)
    }

    fn property(&self, position: usize) -> Result<Value> {
        let value = (self.lookup)(position);
        if value.is_missing() {
            let name = quote(&self.properties[position]);
            return Err(invalid!("{name}: has no value, consider using EXISTS if applicable"));
        }
        Ok(value)
    }

    fn chain(&mut self, first: &Node, rest: &[(Operator, Node)]) -> Result<Value> {
        let mut left = self.value(first)?;
        for (operator, right) in rest {
            left = match operator.short_cut(&left) {
                Some(truth) => truth.into(),
                None => operator.apply(&left, &self.value(right)?)?,
            };
        }
        Ok(left)
    }

    fn call(&mut self, function: &Function, arguments: &[Node]) -> Result<Value> {
        let mut few: [Value; 4] = Default::default();
        let mut many = Vec::new();
        let values = few.get_mut(..arguments.len()).unwrap_or_else(|| {
            many.resize(arguments.len(), Value::Missing);
            &mut many
        });
        for (value, argument) in values.iter_mut().zip(arguments) {
            *value = self.value(argument)?;
        }
        function.call(values, self.allowance)
    }
}
