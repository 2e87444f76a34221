//! From text to a value. `serde_json` checks the syntax and the depth, and feeds the builder without a tree in between.

use super::redis_floats::as_redis_reads;
use crate::error::JsonError;
use crate::number::Number;
use crate::precision::Rounding;
use crate::value::{Builder, Kind, Node, Open, Value};
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use simurgh_extension::Author;
use std::borrow::Cow;
use std::fmt;

pub(crate) fn parse(text: &[u8]) -> Result<Node, JsonError> {
    parse_exactly(text, None)
}

/// As that server reads the value of a write.
pub(crate) fn parse_as(author: Author, text: &[u8]) -> Result<Node, JsonError> {
    parse_with_precision(author, text, None)
}

/// With a `precision`, every array of numbers is rounded to it.
pub(crate) fn parse_with_precision(
    author: Author,
    text: &[u8],
    precision: Option<Rounding>,
) -> Result<Node, JsonError> {
    let exact = parse_exactly(text, precision)?;
    match author.is_redis().then(|| as_redis_reads(text)) {
        Some(Cow::Owned(changed)) => parse_exactly(&changed, precision),
        Some(Cow::Borrowed(_)) | None => Ok(exact),
    }
}

fn parse_exactly(text: &[u8], precision: Option<Rounding>) -> Result<Node, JsonError> {
    let text = std::str::from_utf8(text).map_err(|_| JsonError::NotUtf8)?;
    let mut parser = Parser { builder: Builder::with_capacity(text.len().min(1 << 16) + 16), precision };
    let mut input = serde_json::Deserializer::from_str(text);
    match (&mut parser).deserialize(&mut input).and_then(|()| input.end()) {
        Ok(()) => Ok(parser.builder.finish()),
        Err(error) => Err(JsonError::Text(error.to_string())),
    }
}

/// The array or object at the front of `text`, and its length.
pub(crate) fn parse_prefix(text: &[u8]) -> Option<(Node, usize)> {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    let length = values.byte_offset();
    Some((parse(&text[..length]).ok()?, length))
}

struct Parser {
    builder: Builder,
    precision: Option<Rounding>,
}

impl Parser {
    #[inline]
    fn scalar<E>(&mut self, value: Value<'_>) -> Result<(), E> {
        self.builder.value(value);
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for &mut Parser {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<(), D::Error> {
        input.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Parser {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        self.scalar(Value::Null)
    }

    fn visit_bool<E>(self, flag: bool) -> Result<(), E> {
        self.scalar(Value::Boolean(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<(), E> {
        self.scalar(Value::Number(Number::Integer(number)))
    }

    fn visit_u64<E>(self, number: u64) -> Result<(), E> {
        self.scalar(Value::Number(Number::of_unsigned(number)))
    }

    fn visit_f64<E>(self, number: f64) -> Result<(), E> {
        self.scalar(Value::Number(Number::Float(number)))
    }

    fn visit_str<E>(self, string: &str) -> Result<(), E> {
        self.scalar(Value::String(string.as_bytes()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<(), A::Error> {
        let open = self.builder.open(Kind::Array);
        let mut count = 0;
        while elements.next_element_seed(&mut *self)?.is_some() {
            count += 1;
        }
        if let Some(precision) = self.precision {
            self.builder.round_numbers(open, count, precision).map_err(de::Error::custom)?;
        }
        self.builder.close(open, count);
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        let open = self.builder.open(Kind::Object);
        while members.next_key_seed(NameParser(&mut self.builder, open))?.is_some() {
            members.next_value_seed(&mut *self)?;
        }
        let count = self.builder.drop_repeated_names(open);
        self.builder.close(open, count);
        Ok(())
    }
}

struct NameParser<'a>(&'a mut Builder, Open);

impl<'de> DeserializeSeed<'de> for NameParser<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<(), D::Error> {
        input.deserialize_str(self)
    }
}

impl Visitor<'_> for NameParser<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a name")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<(), E> {
        if u32::try_from(name.len()).is_err() {
            return Err(E::custom("name too long"));
        }
        self.0.name(self.1, name.as_bytes());
        Ok(())
    }
}
