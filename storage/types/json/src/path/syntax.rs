//! The parts of a parsed path, and the names of its operators and functions.

use crate::number::Arithmetic;
use crate::value::Node;

#[derive(Debug)]
pub(crate) struct Query {
    pub(super) segments: Vec<Segment>,
    /// Each segment is one name or one index.
    pub(super) is_singular: bool,
}

impl Query {
    pub(super) fn new(segments: Vec<Segment>) -> Self {
        let is_singular = segments.iter().all(|segment| {
            !segment.descends && matches!(segment.selectors[..], [Selector::Name(_) | Selector::Index(_)])
        });
        Self { segments, is_singular }
    }
}

#[derive(Debug)]
pub(super) struct Segment {
    /// After `..`: the selectors also apply to every value further down.
    pub descends: bool,
    pub selectors: Vec<Selector>,
}

#[derive(Debug)]
pub(super) enum Selector {
    Name(Vec<u8>),
    /// A negative one counts from the end.
    Index(i64),
    Wildcard,
    Slice(Slice),
    Filter(Box<Filter>),
}

#[derive(Debug)]
pub(super) struct Filter {
    pub condition: Expression,
    pub text_bytes: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Slice {
    pub start: Option<i64>,
    pub end: Option<i64>,
    pub step: i64,
}

#[derive(Debug)]
pub(crate) enum Expression {
    Literal(Node),
    /// `$...`
    FromRoot(Query),
    /// `@...`
    FromCurrent(Query),
    Call(Function, Vec<Expression>),
    /// Operators of one precedence, from left to right.
    Arithmetic(Box<Expression>, Vec<(Arithmetic, Expression)>),
    Relation(Relation, Box<[Expression; 2]>),
    Not(Box<Expression>),
    All(Vec<Expression>),
    Any(Vec<Expression>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relation {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Contains,
    In,
    NotIn,
    SubsetOf,
    AnyOf,
    NoneOf,
    Size,
    Empty,
}

/// No entry begins with an earlier one.
pub(super) const RELATIONS: &[(&str, Relation)] = &[
    ("==", Relation::Equal),
    ("!=", Relation::NotEqual),
    ("<=", Relation::LessOrEqual),
    ("<", Relation::Less),
    (">=", Relation::GreaterOrEqual),
    (">", Relation::Greater),
    ("=~", Relation::Contains),
    ("in", Relation::In),
    ("nin", Relation::NotIn),
    ("subsetof", Relation::SubsetOf),
    ("anyof", Relation::AnyOf),
    ("noneof", Relation::NoneOf),
    ("sizeof", Relation::Size),
    ("size", Relation::Size),
    ("empty", Relation::Empty),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Function {
    Length,
    Count,
    Value,
    Keys,
    Match,
    Search,
    Concat,
    First,
    Last,
    Index,
    Append,
    OfNumber(NumberFunction),
    OfNumbers(Aggregate),
    /// It has no result.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NumberFunction {
    Plus,
    Minus,
    Abs,
    Ceiling,
    Floor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aggregate {
    Min,
    Max,
    Sum,
    Average,
    Deviation,
}

pub(super) const FUNCTIONS: &[(&str, Function)] = &[
    ("length", Function::Length),
    ("count", Function::Count),
    ("value", Function::Value),
    ("keys", Function::Keys),
    ("match", Function::Match),
    ("search", Function::Search),
    ("concat", Function::Concat),
    ("first", Function::First),
    ("last", Function::Last),
    ("index", Function::Index),
    ("append", Function::Append),
    ("abs", Function::OfNumber(NumberFunction::Abs)),
    ("ceiling", Function::OfNumber(NumberFunction::Ceiling)),
    ("floor", Function::OfNumber(NumberFunction::Floor)),
    ("min", Function::OfNumbers(Aggregate::Min)),
    ("max", Function::OfNumbers(Aggregate::Max)),
    ("sum", Function::OfNumbers(Aggregate::Sum)),
    ("avg", Function::OfNumbers(Aggregate::Average)),
    ("stddev", Function::OfNumbers(Aggregate::Deviation)),
];
