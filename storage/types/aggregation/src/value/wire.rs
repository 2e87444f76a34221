//! Values on their way between nodes.
//!
//! A value is a flat sequence of pieces, each container before its contents. A derived form would nest, and a peer's
//! bytes could then overflow the reader's stack.

use std::fmt;

use serde::de::{self, SeqAccess, Visitor};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Text, Value};

/// More than the deepest JSON document inside the lists of the longest pipeline.
const DEPTH_MAX: usize = 400;

/// The order of the variants is part of the format.
#[derive(Serialize, Deserialize)]
enum Piece {
    Missing,
    Null,
    Number(f64),
    Text(Text),
    Array(usize),
    Map(usize),
    Matches,
}

fn for_each_piece(value: &Value, take: &mut dyn FnMut(Piece)) {
    match value {
        Value::Missing => take(Piece::Missing),
        Value::Null => take(Piece::Null),
        Value::Number(number) => take(Piece::Number(*number)),
        Value::Text(text) => take(Piece::Text(text.clone())),
        Value::Array(elements) => {
            take(Piece::Array(elements.len()));
            elements.iter().for_each(|element| for_each_piece(element, take));
        }
        Value::Map(members) => {
            take(Piece::Map(members.len()));
            for (name, value) in members.iter() {
                take(Piece::Text(name.clone()));
                for_each_piece(value, take);
            }
        }
        Value::Matches(matches) => {
            take(Piece::Matches);
            for_each_piece(&matches.first, take);
            for_each_piece(&matches.shown, take);
        }
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut count = 0;
        for_each_piece(self, &mut |_| count += 1);
        let mut pieces = serializer.serialize_seq(Some(count))?;
        let mut outcome = Ok(());
        for_each_piece(self, &mut |piece| {
            if outcome.is_ok() {
                outcome = pieces.serialize_element(&piece);
            }
        });
        outcome?;
        pieces.end()
    }
}

/// Containers grow with what is read, never by the length that they announce.
fn read_value<'de, A: SeqAccess<'de>>(pieces: &mut A, depth: usize) -> Result<Value, A::Error> {
    if depth > DEPTH_MAX {
        return Err(de::Error::custom("a value is nested too deeply"));
    }
    Ok(match pieces.next_element()?.ok_or_else(|| de::Error::custom("a value ends early"))? {
        Piece::Missing => Value::Missing,
        Piece::Null => Value::Null,
        Piece::Number(number) => Value::Number(number),
        Piece::Text(text) => Value::Text(text),
        Piece::Array(length) => {
            Value::Array((0..length).map(|_| read_value(pieces, depth + 1)).collect::<Result<_, _>>()?)
        }
        Piece::Map(length) => {
            Value::Map((0..length).map(|_| read_member(pieces, depth + 1)).collect::<Result<_, _>>()?)
        }
        Piece::Matches => Value::matches(read_value(pieces, depth + 1)?, read_value(pieces, depth + 1)?),
    })
}

fn read_member<'de, A: SeqAccess<'de>>(pieces: &mut A, depth: usize) -> Result<(Text, Value), A::Error> {
    let Some(Piece::Text(name)) = pieces.next_element()? else {
        return Err(de::Error::custom("a member has no name"));
    };
    Ok((name, read_value(pieces, depth)?))
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("the pieces of a value")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut pieces: A) -> Result<Value, A::Error> {
        let value = read_value(&mut pieces, 0)?;
        match pieces.next_element::<Piece>()? {
            None => Ok(value),
            Some(_) => Err(de::Error::custom("a value has too many pieces")),
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(ValueVisitor)
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self)
    }
}

struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = Text;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("bytes")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Text, E> {
        Ok(bytes.into())
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(TextVisitor)
    }
}
