//! The functions in expressions. An argument of another type, or another number of arguments, gives Nothing.

use super::pattern::Extent;
use super::select::{MATCH_STEPS, Selection, from_start, search_steps};
use super::syntax::{Aggregate, Function, NumberFunction};
use super::terms::{Term, Terms};
use crate::error::JsonError;
use crate::number::{Arithmetic, Number};
use crate::value::{Node, Value};

impl<'a> Selection<'a, '_> {
    pub fn call(&mut self, function: Function, arguments: &[Terms<'a>]) -> Result<Terms<'a>, JsonError> {
        Ok(match (function, arguments) {
            (Function::Length, [terms]) => Terms::count(self.length(terms)?),
            (Function::Count, [terms]) => Terms::count(Some(terms.as_slice().len())),
            (Function::Value, [terms]) if terms.only().is_some() => Terms::One(terms.as_slice()[0].clone()),
            (Function::Keys, [objects]) => self.keys(objects)?,
            (Function::Match, [text, pattern]) => boolean(self.any_match(text, pattern, Extent::Whole)?),
            (Function::Search, [text, pattern]) => boolean(self.any_match(text, pattern, Extent::Anywhere)?),
            (Function::Concat, [_, ..]) => self.concat(arguments)?,
            (Function::First, [list]) => self.element(list, Some(Number::Integer(0)))?,
            (Function::Last, [list]) => self.element(list, Some(Number::Integer(-1)))?,
            (Function::Index, [list, index]) => self.element(list, index.only().and_then(Value::number))?,
            (Function::Append, [list, more @ ..]) if !more.is_empty() => self.append(list, more)?,
            (Function::OfNumber(function), [number]) => {
                Terms::number(number.only().and_then(Value::number).and_then(|number| function.apply(number)))
            }
            (Function::OfNumbers(aggregate), [list]) => {
                Terms::number(self.elements(list)?.and_then(|list| aggregate.apply(&list)))
            }
            _ => Terms::Nothing,
        })
    }

    /// The characters of a string, the items of a container, or the terms of a list.
    pub fn length(&mut self, terms: &Terms<'a>) -> Result<Option<usize>, JsonError> {
        let Terms::One(term) = terms else { return Ok(terms.element_count()) };
        let Value::String(string) = term.value() else { return Ok(term.value().container().map(|items| items.len())) };
        self.work.spend(string.len() / 32)?;
        Ok(Some(string.iter().filter(|byte| **byte & 0xc0 != 0x80).count()))
    }

    fn keys(&mut self, objects: &Terms<'a>) -> Result<Terms<'a>, JsonError> {
        let mut names = Vec::new();
        for (name, _) in objects.values().filter_map(Value::object).flat_map(|object| object.items()) {
            self.work.spend(MATCH_STEPS + name.len())?;
            self.work.check_matches(names.len() + 1)?;
            names.push(Term::Made(Node::of(Value::String(name))));
        }
        Ok(Terms::List(names))
    }

    fn concat(&mut self, arguments: &[Terms<'a>]) -> Result<Terms<'a>, JsonError> {
        let strings: Option<Vec<_>> = arguments.iter().map(|argument| argument.only()?.string()).collect();
        let Some(strings) = strings else { return Ok(Terms::Nothing) };
        self.work.spend(MATCH_STEPS + strings.iter().map(|string| string.len()).sum::<usize>())?;
        Ok(Terms::One(Term::Made(Node::of(Value::String(&strings.concat())))))
    }

    fn element(&mut self, list: &Terms<'a>, index: Option<Number>) -> Result<Terms<'a>, JsonError> {
        let position = index.zip(list.element_count()).map(|(index, count)| from_start(index.to_f64() as i64, count));
        let Some(Ok(position)) = position.map(usize::try_from) else { return Ok(Terms::Nothing) };
        if let Terms::One(Term::Found(Value::Array(array))) = list {
            self.work.spend(search_steps(*array))?;
            return Ok(Terms::found(array.get(position)));
        }
        Ok(self.elements(list)?.and_then(|list| list.into_iter().nth(position)).map_or(Terms::Nothing, Terms::One))
    }

    fn append(&mut self, list: &Terms<'a>, more: &[Terms<'a>]) -> Result<Terms<'a>, JsonError> {
        let Some(mut elements) = self.elements(list)? else { return Ok(Terms::Nothing) };
        for argument in more {
            elements.push(match argument.as_slice() {
                [] => return Ok(Terms::Nothing),
                [term] => term.clone(),
                _ => self.as_array(argument)?,
            });
        }
        Ok(Terms::List(elements))
    }

    fn as_array(&mut self, list: &Terms<'a>) -> Result<Term<'a>, JsonError> {
        self.work.spend(list.values().map(|value| MATCH_STEPS + value.weight()).sum())?;
        Ok(Term::Made(Node::array_of(&list.values().map(Node::of).collect::<Vec<_>>())))
    }
}

fn boolean(flag: bool) -> Terms<'static> {
    Terms::found(Some(Value::Boolean(flag)))
}

impl NumberFunction {
    fn apply(self, number: Number) -> Option<Number> {
        match (self, number) {
            (Self::Abs, _) if number.to_f64().is_sign_negative() => Self::Minus.apply(number),
            (Self::Minus, _) => Arithmetic::Multiply.apply(number, Number::Integer(-1)).ok(),
            (Self::Ceiling, Number::Float(number)) => Some(Number::Float(number.ceil())),
            (Self::Floor, Number::Float(number)) => Some(Number::Float(number.floor())),
            _ => Some(number),
        }
    }
}

impl Aggregate {
    fn apply(self, terms: &[Term<'_>]) -> Option<Number> {
        let numbers: Vec<f64> =
            terms.iter().map(|term| Some(term.value().number()?.to_f64())).collect::<Option<_>>()?;
        let reduce = |combine: fn(f64, f64) -> f64| numbers.iter().copied().reduce(combine);
        let sum = reduce(|sum, number| sum + number)?;
        let average = sum / numbers.len() as f64;
        let squares = numbers.iter().map(|number| (number - average) * (number - average));
        let result = match self {
            Self::Min => reduce(f64::min)?,
            Self::Max => reduce(f64::max)?,
            Self::Sum => sum,
            Self::Average => average,
            Self::Deviation => (squares.sum::<f64>() / numbers.len() as f64).sqrt(),
        };
        Number::finite(result).ok()
    }
}
