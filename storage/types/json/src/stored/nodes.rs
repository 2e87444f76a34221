//! Version 0 of the stored form: each value is a piece with its kind, followed by the pieces of its contents.

use super::{Loading, depth_inside, float, utf8};
use crate::number::Number;
use crate::value::{Builder, Kind, Node, Value};
use simurgh_extension::LoadError::Invalid;
use simurgh_extension::PieceReader;

const NULL: u64 = 0x1;
const STRING: u64 = 0x2;
const FLOAT: u64 = 0x4;
const INTEGER: u64 = 0x8;
const BOOLEAN: u64 = 0x10;
const OBJECT: u64 = 0x20;
const ARRAY: u64 = 0x40;
const MEMBER: u64 = 0x80;

pub(super) fn read(pieces: &mut PieceReader<'_>) -> Loading<Node> {
    let mut builder = Builder::with_capacity(64);
    read_value(pieces, &mut builder, 0)?;
    Ok(builder.finish())
}

fn read_value(pieces: &mut PieceReader<'_>, builder: &mut Builder, depth: usize) -> Loading<()> {
    match pieces.unsigned()? {
        NULL => builder.value(Value::Null),
        STRING => builder.value(Value::String(utf8(&pieces.string()?)?)),
        FLOAT => builder.value(float(pieces.double()?)?),
        INTEGER => builder.value(Value::Number(Number::Integer(pieces.unsigned()?.cast_signed()))),
        BOOLEAN => builder.value(Value::Boolean(*pieces.string()? == *b"1")),
        OBJECT => read_container(pieces, builder, Kind::Object, depth_inside(depth)?)?,
        ARRAY => read_container(pieces, builder, Kind::Array, depth_inside(depth)?)?,
        _ => return Err(Invalid),
    }
    Ok(())
}

fn read_container(pieces: &mut PieceReader<'_>, builder: &mut Builder, kind: Kind, depth: usize) -> Loading<()> {
    let count = pieces.unsigned()?;
    let open = builder.open(kind);
    for _ in 0..count {
        if kind == Kind::Object {
            if pieces.unsigned()? != MEMBER {
                return Err(Invalid);
            }
            builder.name(open, utf8(&pieces.string()?)?);
        }
        read_value(pieces, builder, depth)?;
    }
    let count = if kind == Kind::Object { builder.drop_repeated_names(open) } else { count as usize };
    builder.close(open, count);
    Ok(())
}
