//! Version 4 of the stored form: the part of CBOR (RFC 8949) that Redis writes, with typed arrays (RFC 8746).

use super::{Loading, depth_inside, float, utf8};
use crate::number::Number;
use crate::precision::Precision;
use crate::value::{Builder, Kind, Node, Value};
use simurgh_extension::LoadError::Invalid;

const UNSIGNED: u8 = 0;
const NEGATIVE: u8 = 1;
const BYTES: u8 = 2;
const TEXT: u8 = 3;
const ARRAY: u8 = 4;
const MAP: u8 = 5;
const TAG: u8 = 6;

/// Nothing is allocated for a count, and each item takes input, so the input bounds the memory.
pub(super) fn parse(bytes: &[u8]) -> Loading<Node> {
    let mut reader = Reader { rest: bytes, builder: Builder::with_capacity(bytes.len().min(1 << 16)) };
    reader.value(0)?;
    if reader.rest.is_empty() { Ok(reader.builder.finish()) } else { Err(Invalid) }
}

struct Reader<'a> {
    rest: &'a [u8],
    builder: Builder,
}

impl<'a> Reader<'a> {
    fn take(&mut self, count: u64) -> Loading<&'a [u8]> {
        usize::try_from(count).ok().and_then(|count| self.rest.split_off(..count)).ok_or(Invalid)
    }

    /// The first byte of an item, and the number that it holds or announces.
    fn head(&mut self) -> Loading<(u8, u64)> {
        let first = self.take(1)?[0];
        let argument = match first & 31 {
            small @ 0..24 => small.into(),
            width @ 24..28 => self.take(1 << (width - 24))?.iter().fold(0, append_byte),
            _ => return Err(Invalid),
        };
        Ok((first, argument))
    }

    fn string(&mut self, major_type: u8) -> Loading<&'a [u8]> {
        let (first, length) = self.head()?;
        if first >> 5 == major_type { self.take(length) } else { Err(Invalid) }
    }

    fn value(&mut self, depth: usize) -> Loading<()> {
        let (first, argument) = self.head()?;
        let scalar = match (first >> 5, first) {
            (UNSIGNED, _) => Value::Number(Number::of_unsigned(argument)),
            (NEGATIVE, _) => Value::Number(Number::Integer(!i64::try_from(argument).map_err(|_| Invalid)?)),
            (TEXT, _) => Value::String(utf8(self.take(argument)?)?),
            (ARRAY, _) => return self.container(Kind::Array, argument, depth_inside(depth)?),
            (MAP, _) => return self.container(Kind::Object, argument, depth_inside(depth)?),
            (TAG, _) => return depth_inside(depth).and_then(|_| self.typed_array(argument)),
            (_, 0xf4) => Value::Boolean(false),
            (_, 0xf5) => Value::Boolean(true),
            (_, 0xf6) => Value::Null,
            (_, 0xf9) => float(Precision::Half.decode(argument))?,
            (_, 0xfa) => float(Precision::Single.decode(argument))?,
            (_, 0xfb) => float(Precision::Double.decode(argument))?,
            _ => return Err(Invalid),
        };
        self.builder.value(scalar);
        Ok(())
    }

    fn container(&mut self, kind: Kind, count: u64, depth: usize) -> Loading<()> {
        let open = self.builder.open(kind);
        for _ in 0..count {
            if kind == Kind::Object {
                let name = utf8(self.string(TEXT)?)?;
                self.builder.name(open, name);
            }
            self.value(depth)?;
        }
        let count = if kind == Kind::Object { self.builder.drop_repeated_names(open) } else { count as usize };
        self.builder.close(open, count);
        Ok(())
    }

    fn typed_array(&mut self, tag: u64) -> Loading<()> {
        let (element, width) = Element::tagged(tag).ok_or(Invalid)?;
        let bytes = self.string(BYTES)?;
        if !bytes.len().is_multiple_of(width) {
            return Err(Invalid);
        }
        let open = self.builder.open(Kind::Array);
        for number in bytes.chunks(width) {
            self.builder.value(element.read(number)?);
        }
        self.builder.close(open, bytes.len() / width);
        Ok(())
    }
}

#[derive(Clone, Copy)]
enum Element {
    Unsigned,
    Signed,
    Float(Precision),
}

impl Element {
    /// The elements of a little-endian array, and the bytes of each. The last tag is Redis's own.
    fn tagged(tag: u64) -> Option<(Self, usize)> {
        Some(match tag {
            64 | 69..=71 => (Self::Unsigned, 1 << (tag % 4)),
            72 | 77..=79 => (Self::Signed, 1 << (tag % 4)),
            84 => (Self::Float(Precision::Half), 2),
            85 => (Self::Float(Precision::Single), 4),
            86 => (Self::Float(Precision::Double), 8),
            65536 => (Self::Float(Precision::Brain), 2),
            _ => return None,
        })
    }

    fn read(self, bytes: &[u8]) -> Loading<Value<'static>> {
        let bits = bytes.iter().rev().fold(0, append_byte);
        let unused = 64 - 8 * bytes.len();
        match self {
            Self::Unsigned => Ok(Value::Number(Number::of_unsigned(bits))),
            Self::Signed => Ok(Value::Number(Number::Integer((bits << unused).cast_signed() >> unused))),
            Self::Float(precision) => float(precision.decode(bits)),
        }
    }
}

fn append_byte(number: u64, byte: &u8) -> u64 {
    number << 8 | u64::from(*byte)
}
