//! Evaluates expressions: conditions, relations and arithmetic.

use super::pattern::Extent;
use super::select::{MATCH_STEPS, Selection};
use super::syntax::{Expression, Function, Query, Relation};
use super::terms::{Term, Terms};
use crate::error::JsonError;
use crate::number::Arithmetic;
use crate::value::Value;
use simurgh_extension::Author;
use std::cmp::Ordering;

impl<'a> Selection<'a, '_> {
    /// Whether a filter keeps `current`. A query holds if it has a match, and any other value unless it is `false`.
    pub fn test(&mut self, expression: &'a Expression, current: Value<'a>) -> Result<bool, JsonError> {
        // RedisJSON 2.8.3 takes even `false` for a match.
        if matches!(expression, Expression::Literal(_)) && self.author.may_be_stack() {
            return Err(JsonError::UncertainResult);
        }
        let terms = self.evaluate(expression, current)?;
        let is_query = matches!(expression, Expression::FromRoot(_) | Expression::FromCurrent(_));
        Ok(terms.values().any(|value| is_query || !matches!(value, Value::Boolean(false))))
    }

    pub fn evaluate(&mut self, expression: &'a Expression, current: Value<'a>) -> Result<Terms<'a>, JsonError> {
        self.work.spend(1)?;
        let holds = match expression {
            Expression::Literal(node) => return Ok(Terms::One(Term::Found(node.value()))),
            Expression::FromRoot(query) => return self.query(query, self.root),
            Expression::FromCurrent(query) => return self.query(query, current),
            Expression::Call(function, arguments) => return self.evaluate_call(*function, arguments, current),
            Expression::Arithmetic(first, rest) => return self.calculate(first, rest, current),
            Expression::Relation(relation, sides) => {
                let left = self.evaluate(&sides[0], current)?;
                let right = self.evaluate(&sides[1], current)?;
                self.relate(*relation, &left, &right)?
            }
            Expression::Not(inner) => !self.test(inner, current)?,
            Expression::All(parts) => !self.has_outcome(false, parts, current)?,
            Expression::Any(parts) => self.has_outcome(true, parts, current)?,
        };
        Ok(Terms::One(Term::Found(Value::Boolean(holds))))
    }

    fn has_outcome(&mut self, outcome: bool, parts: &'a [Expression], current: Value<'a>) -> Result<bool, JsonError> {
        try_any(parts, |part| Ok(self.test(part, current)? == outcome))
    }

    fn query(&mut self, query: &'a Query, start: Value<'a>) -> Result<Terms<'a>, JsonError> {
        if query.is_singular {
            return self.follow(&query.segments, start).map(Terms::found);
        }
        self.collect(&query.segments, start).map(Terms::List)
    }

    fn evaluate_call(
        &mut self,
        function: Function,
        arguments: &'a [Expression],
        current: Value<'a>,
    ) -> Result<Terms<'a>, JsonError> {
        let arguments: Result<Vec<_>, _> = arguments.iter().map(|argument| self.evaluate(argument, current)).collect();
        self.call(function, &arguments?)
    }

    fn calculate(
        &mut self,
        first: &'a Expression,
        rest: &'a [(Arithmetic, Expression)],
        current: Value<'a>,
    ) -> Result<Terms<'a>, JsonError> {
        let mut result = self.evaluate(first, current)?.only().and_then(Value::number);
        for (operator, operand) in rest {
            let operand = self.evaluate(operand, current)?.only().and_then(Value::number);
            result = result.zip(operand).and_then(|(left, right)| operator.apply(left, right).ok());
        }
        Ok(Terms::number(result))
    }

    /// Between lists, a relation holds if it does for any pair. Nothing is unequal to everything.
    fn relate(&mut self, relation: Relation, left: &Terms<'a>, right: &Terms<'a>) -> Result<bool, JsonError> {
        let is_missing = left.as_slice().is_empty() || right.as_slice().is_empty();
        match relation {
            Relation::Equal => self.any_pair(left, right, &mut Self::equal),
            // Valkey compares only values of one type.
            Relation::NotEqual if self.author == Author::Valkey => self.any_in_order(left, right, Ordering::is_ne),
            Relation::NotEqual => {
                Ok(is_missing || self.any_pair(left, right, &mut |this, a, b| Ok(!this.equal(a, b)?))?)
            }
            Relation::Less => self.any_in_order(left, right, Ordering::is_lt),
            Relation::LessOrEqual => self.any_in_order(left, right, Ordering::is_le),
            Relation::Greater => self.any_in_order(left, right, Ordering::is_gt),
            Relation::GreaterOrEqual => self.any_in_order(left, right, Ordering::is_ge),
            Relation::Contains => self.any_match(left, right, Extent::Operator),
            Relation::In | Relation::NotIn => {
                let members = self.elements(right)?.map_or(Terms::Nothing, Terms::List);
                Ok(self.any_pair(left, &members, &mut Self::equal)? == (relation == Relation::In))
            }
            Relation::SubsetOf | Relation::AnyOf | Relation::NoneOf => self.relate_sets(relation, left, right),
            Relation::Size => {
                let wanted = right.only().and_then(Value::number).map(|number| number.to_f64().trunc());
                Ok(self.length(left)?.is_some_and(|length| Some(length as f64) == wanted))
            }
            Relation::Empty => {
                let length = self.length(left)?;
                Ok(
                    matches!((length, right.only()), (Some(length), Some(Value::Boolean(empty))) if empty == (length == 0)),
                )
            }
        }
    }

    fn relate_sets(&mut self, relation: Relation, left: &Terms<'a>, right: &Terms<'a>) -> Result<bool, JsonError> {
        let (Some(left), Some(right)) = (self.elements(left)?, self.elements(right)?) else { return Ok(false) };
        let mut shared = 0;
        for element in &left {
            shared += usize::from(try_any(&right, |other| self.equal(element.value(), other.value()))?);
        }
        Ok(if relation == Relation::SubsetOf {
            shared == left.len()
        } else {
            (shared > 0) == (relation == Relation::AnyOf)
        })
    }

    /// The elements of an array or a list. They are paid for before they are copied.
    pub fn elements(&mut self, terms: &Terms<'a>) -> Result<Option<Vec<Term<'a>>>, JsonError> {
        let count = terms.element_count().unwrap_or(0);
        self.work.check_matches(count)?;
        self.work.spend(count * MATCH_STEPS / 2)?;
        Ok(terms.elements())
    }

    pub fn any_match(&mut self, texts: &Terms<'a>, patterns: &Terms<'a>, extent: Extent) -> Result<bool, JsonError> {
        self.any_pair(texts, patterns, &mut |this, text, pattern| match text.string().zip(pattern.string()) {
            Some((text, pattern)) => this.patterns.is_match(pattern, extent, text, this.work),
            None => Ok(false),
        })
    }

    fn any_in_order(
        &mut self,
        left: &Terms<'a>,
        right: &Terms<'a>,
        holds: fn(Ordering) -> bool,
    ) -> Result<bool, JsonError> {
        self.any_pair(left, right, &mut |this, left, right| {
            this.work.spend(left.weight().min(right.weight()) / 64)?;
            Ok(order(left, right).is_some_and(holds))
        })
    }

    fn any_pair(&mut self, left: &Terms<'a>, right: &Terms<'a>, holds: PairTest<'_, Self>) -> Result<bool, JsonError> {
        try_any(left.values(), |left| {
            self.work.spend(right.as_slice().len())?;
            try_any(right.values(), |right| holds(self, left, right))
        })
    }

    fn equal(&mut self, left: Value<'_>, right: Value<'_>) -> Result<bool, JsonError> {
        let weight = left.weight().min(right.weight());
        self.work.spend(1 + if left.container().is_some() { weight } else { weight / 64 })?;
        Ok(left.equals(right, |left, right| left.compare(right).is_eq()))
    }
}

type PairTest<'f, S> = &'f mut dyn FnMut(&mut S, Value<'_>, Value<'_>) -> Result<bool, JsonError>;

fn try_any<T>(
    items: impl IntoIterator<Item = T>,
    mut holds: impl FnMut(T) -> Result<bool, JsonError>,
) -> Result<bool, JsonError> {
    for item in items {
        if holds(item)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Only scalars of one type have an order.
fn order(left: Value<'_>, right: Value<'_>) -> Option<Ordering> {
    match (left, right) {
        (Value::Null, Value::Null) => Some(Ordering::Equal),
        (Value::Boolean(left), Value::Boolean(right)) => Some(left.cmp(&right)),
        (Value::Number(left), Value::Number(right)) => Some(left.compare(right)),
        (Value::String(left), Value::String(right)) => Some(left.cmp(right)),
        _ => None,
    }
}
