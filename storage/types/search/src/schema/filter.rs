//! The FILTER of FT.CREATE: an expression that a key must meet.

use super::{Definition, Source};
use crate::arguments::float;
use crate::content::Content;
use crate::error::Result;
use crate::values::of_json;
use simurgh_aggregation::{Expression, Value};

#[derive(Debug)]
pub(crate) struct Filter {
    pub text: Vec<u8>,
    expression: Expression,
    operands: Vec<Operand>,
}

#[derive(Debug)]
enum Operand {
    Key,
    Field { source: Source, is_numeric: bool },
}

impl Filter {
    pub fn parse(text: &[u8], definition: &Definition) -> Result<Self> {
        let expression = Expression::parse(text, &|_| None)?;
        let operands =
            expression.properties().iter().map(|name| Operand::named(name, definition)).collect::<Result<_>>()?;
        Ok(Self { text: text.to_vec(), expression, operands })
    }

    pub fn sources(&self) -> impl Iterator<Item = &Source> {
        self.operands
            .iter()
            .filter_map(|operand| if let Operand::Field { source, .. } = operand { Some(source) } else { None })
    }

    /// A key for which the expression fails, as for lack of a field, is left out.
    pub fn admits(&self, key: &[u8], content: &Content) -> Result<bool> {
        let values = self.operands.iter().map(|operand| operand.value(key, content)).collect::<Result<Vec<_>>>()?;
        Ok(self.expression.evaluate(&|position| values[position].clone()).is_ok_and(|value| value.is_true()))
    }
}

impl Operand {
    fn named(name: &[u8], definition: &Definition) -> Result<Self> {
        if name == b"__key" {
            return Ok(Self::Key);
        }
        let field = definition.field(name).map(|(_, field)| field);
        let source = Source::checked(field.map_or(name, |field| &field.source.text), definition.kind())?;
        Ok(Self::Field { source, is_numeric: field.is_some_and(|field| field.is_numeric()) })
    }

    fn value(&self, key: &[u8], content: &Content) -> Result<Value> {
        let Self::Field { source, is_numeric } = self else { return Ok(Value::text(key)) };
        let value = match content {
            Content::Json(document) => source.select(document)?.first().map(|value| of_json(*value)),
            Content::Hash(fields) => fields.get(&source.text).map(|field| {
                float(field.value).filter(|_| *is_numeric).map_or_else(|| Value::text(field.value), Value::Number)
            }),
        };
        Ok(value.unwrap_or_default())
    }
}
