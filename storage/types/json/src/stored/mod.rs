//! The stored form, which is Redis's `ReJSON-RL`. Version 3 is written: one string with the compact text.

mod cbor;
mod nodes;

use crate::document::Json;
use crate::number::Number;
use crate::text::{self, TextCursor};
use crate::value::{DEPTH_MAX, Value};
use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, PieceReader, PieceWriter, StoredForm, ValueInput, ValueOutput,
};
use simurgh_protocol::data_types;

/// The type of JSON documents.
pub static JSON: ExtensionType = ExtensionType {
    row: data_types::JSON,
    encoding: "raw",
    form: StoredForm::Module { written: 3, oldest: 0, newest: 4 },
    load,
};

/// A text up to this length is written at once, and may be compressed. It is below the length of a piece, so the choice does not
/// depend on how the document is cut into parts, and equal documents have equal digests.
const WHOLE_TEXT_MAX: usize = 16 * 1024;

type Loading<T> = Result<T, LoadError>;

/// Each parser bounds the depth, and allocates only for what it has read.
fn load(input: &mut dyn ValueInput, version: u16) -> Loading<Box<dyn Extension>> {
    let mut pieces = PieceReader(input);
    let root = match version {
        0 => nodes::read(&mut pieces)?,
        2 | 3 => text::parse(&pieces.string()?).map_err(|_| LoadError::Invalid)?,
        4 => cbor::parse(&pieces.string()?)?,
        _ => return Err(LoadError::Invalid),
    };
    // Version 2 may have two more strings, which are no part of the document.
    if version == 2 && pieces.unsigned()? > 0 {
        pieces.string()?;
        pieces.string()?;
    }
    Ok(Box::new(Json { root }))
}

fn depth_inside(depth: usize) -> Loading<usize> {
    if depth < DEPTH_MAX { Ok(depth + 1) } else { Err(LoadError::Invalid) }
}

fn utf8(bytes: &[u8]) -> Loading<&[u8]> {
    std::str::from_utf8(bytes).map(str::as_bytes).map_err(|_| LoadError::Invalid)
}

fn float(number: f64) -> Loading<Value<'static>> {
    Number::finite(number).map(Value::Number).map_err(|_| LoadError::Invalid)
}

/// A document that is being written. The length precedes the text, so a long text is made twice instead of being held.
pub(crate) struct FrozenJson {
    document: Json,
    cursor: TextCursor,
    pass: Pass,
}

enum Pass {
    /// With the length of the pieces so far.
    Measuring(usize),
    Writing,
}

impl FrozenJson {
    pub fn new(document: Json) -> Self {
        Self { document, cursor: TextCursor::default(), pass: Pass::Measuring(0) }
    }
}

impl Frozen for FrozenJson {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        let (piece, is_last) = self.cursor.next_piece(self.document.root());
        let Pass::Measuring(length) = &mut self.pass else {
            out.raw(&piece);
            return is_last;
        };
        *length += piece.len();
        if is_last && *length <= WHOLE_TEXT_MAX {
            PieceWriter(out).string(&piece);
            return true;
        }
        if is_last {
            PieceWriter(out).begin_string(*length);
            self.pass = Pass::Writing;
        }
        false
    }
}
